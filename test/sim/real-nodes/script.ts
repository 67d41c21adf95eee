/**
 * A simulated client is a generator, which runs over one connection. Unlike an async function, it needs no promises.
 */
import type { Connection } from '../../../src/net';
import { decodeReply, encodeCommand, REPLY, ReplyError, ReplyParser, type Reply } from '../../../src/resp';
import type { Host } from '../virtual-network';
import { HOST } from './process';

const SELECT_AGAIN_MS = 150;
const NO_REPLY = 'no reply';

export type Words = readonly (string | number)[];
/**
 * It yields a pipeline of commands and gets their replies, or yields a time to wait. If the connection is lost, it gets
 * the error CLOSED for each missing reply, and ends at its next `yield`.
 */
export type Script = Generator<readonly Words[] | number, void, Reply[]>;

export interface ScriptOptions {
  /**
   * After so long without a connection or a reply, the client gives up. As with a real socket, its peer then sees only the
   * end of the input, and gets a reset when it sends something.
   */
  readonly patienceMs?: number;
  /** The reason is null if the script has come to its end. */
  readonly ended?: (reason: string | null) => void;
}

export function runScript(host: Host, port: number, script: Script, { ended, patienceMs }: ScriptOptions = {}): void {
  const { timers } = host.machine;
  const parser = new ReplyParser();
  let connection: Connection | null = null;
  let replies: Reply[] = [];
  let owed = 0;
  let isOver = false;
  let cancel: (() => void) | null = null;
  const end = (reason: string | null): void => {
    if (isOver) return;
    isOver = true;
    cancel?.();
    if (reason === NO_REPLY) connection?.finish();
    else connection?.destroy();
    if (owed > 0) script.next([...replies, ...Array<Reply>(owed).fill(new ReplyError(`CLOSED ${reason}`))]);
    ended?.(reason);
  };
  const beginWaiting = (): void => {
    cancel = patienceMs === undefined ? null : timers.after(patienceMs, () => end(NO_REPLY));
  };
  const advance = (): void => {
    cancel?.();
    const { done, value } = script.next(replies);
    replies = [];
    if (done === true) return end(null);
    if (typeof value === 'number') return void (cancel = timers.after(value, advance));
    owed = value.length;
    beginWaiting();
    connection!.write(Buffer.concat(value.map((words) => encodeCommand(words))));
  };
  const received = (buffer: Uint8Array, start: number, stop: number): void => {
    if (isOver) return connection!.destroy();
    parser.feed(buffer, start, stop);
    while (!isOver && parser.next() === REPLY) {
      replies.push(decodeReply(parser.buffer, parser.start, parser.end));
      owed--;
      if (owed === 0) advance();
    }
  };
  beginWaiting();
  host.connect({ host: HOST, port }, { received, closed: () => end('a closed connection') }, (opened) => {
    connection = opened;
    if (isOver) opened.destroy();
    else advance();
  });
}

/** Sends one pipeline over a connection of its own. `done` is not called if the connection is refused. */
export function send(host: Host, port: number, commands: readonly Words[], done?: (replies: Reply[]) => void): void {
  function* script(): Script {
    const replies = yield commands;
    done?.(replies);
  }
  runScript(host, port, script());
}

/** Repeats SELECT until it succeeds. */
export function* select(database: number): Script {
  if (database === 0) return;
  while ((yield [['SELECT', database]])[0] !== 'OK') yield SELECT_AGAIN_MS;
}
