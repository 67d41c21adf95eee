/**
 * Calls the middleware of a gateway for one command, each from the `next` of the one before it.
 */
import { ignore } from '../../../base';
import type { CommandArgument, Reply } from '../../../resp';
import type { Caller, Message } from './message';
import type { Command, Middleware } from './middleware';

/** Where commands go after the last middleware. */
export interface ChainEnd {
  readonly hasTimedOut: boolean;
  /** Takes the command of the client. */
  pass(message: Message): Promise<Reply>;
  /** Takes a command that a middleware has added. */
  send(message: Message): Promise<Reply>;
}

export class Chain {
  constructor(
    private readonly middleware: readonly Middleware[],
    private readonly caller: Caller,
    private readonly end: ChainEnd,
    private readonly isAdded = false,
  ) {}

  /** Middleware need not wait for the result, so its rejection never counts as unhandled. */
  run(position: number, message: Message, command?: Command): Promise<Reply> {
    const result = this.step(position, message, command);
    result.catch(ignore);
    return result;
  }

  private step(position: number, message: Message, command?: Command): Promise<Reply> {
    if (position < this.middleware.length && message.name !== null)
      return this.call(position, message, command ?? message.describe(this.caller));
    return this.isAdded ? this.end.send(message) : this.end.pass(message);
  }

  /** Runs a command that the middleware at this position has added. */
  private add(position: number, message: Message): Promise<Reply> {
    return new Chain(this.middleware, { ...this.caller, inTransaction: false }, this.end, true).run(
      position + 1,
      message,
    );
  }

  private async call(position: number, message: Message, command: Command): Promise<Reply> {
    let passed: Promise<Reply> | undefined;
    const send = (...words: CommandArgument[]): Promise<Reply> => this.add(position, message.successor(words));
    send.asGateway = (...words: CommandArgument[]): Promise<Reply> =>
      this.add(position, message.successor(words, { ...message.limits, isOfGateway: true }));
    send.exchange = this.end;
    const reply = await this.middleware[position](
      command,
      (change = command) => {
        if (passed !== undefined) throw new Error('next() was called twice; further commands take send()');
        if (change === command) passed = this.run(position + 1, message, command);
        else passed = this.run(position + 1, message.changed(command, change));
        return passed;
      },
      send,
    );
    if (reply instanceof Error) throw reply;
    if (reply !== undefined) return reply;
    if (passed === undefined) throw new Error('a middleware has neither called next() nor returned a reply');
    return passed;
  }
}
