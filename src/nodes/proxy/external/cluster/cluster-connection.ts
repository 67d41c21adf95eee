/**
 * ClusterConnection: a connection behind which a Redis Cluster looks like one server, so that the rest of the proxy needs to
 * know nothing of its slots. It reads the commands that the proxy writes, starts them when their order allows it, and
 * returns the replies in the order of the commands. Pushes pass at once.
 *
 * translator.ts decides what a command needs. lanes.ts sends those with keys, all-masters.ts those about all data, and
 * masters.ts has the real connections.
 */
import Denque from 'denque';
import { stringOfBytes, sum } from '../../../../base';
import { commands, resolve } from '../../../../commands';
import type { Connection, ConnectionHandler, Flushable } from '../../../../net';
import { BatchedCommand, COMMAND, CommandParser, NO_LIMITS, encodeCommand } from '../../../../resp';
import type { ProxyNode } from '../../proxy-node';
import type { Dial } from '../../servers/link';
import { CHECK_EVERY_MS } from '../../servers/patience';
import { errorTextOf, isError } from '../../servers/replies';
import type { ClusterMap } from './cluster-map';
import { commandFrom } from './jobs';
import { Lanes } from './lanes';
import { Masters, type MastersOwner } from './masters';
import { Translator, type Step } from './translator';

/** Further commands stay bytes, which take no room on the V8 heap. */
const STEPS_MAX = 4096;
/** Up to this size, replies are joined before they are passed on. */
const JOINED_BYTES_MAX = 1024 * 1024;

interface Entry {
  readonly step: Step;
  reply: Uint8Array | null;
}

export class ClusterConnection implements Connection, Flushable, MastersOwner {
  readonly remoteAddress = 'cluster:0';
  readonly localAddress = 'cluster:0';
  readonly isLocal = false;
  readonly unsentBytes = 0;
  inTurn = false;
  readonly masters: Masters;
  private readonly lanes: Lanes;
  private readonly translator: Translator;
  private readonly parser = new CommandParser(NO_LIMITS);
  /** The bytes that the parser has not got yet. */
  private readonly input = new Denque<Buffer>();
  /** A barrier that waits for earlier steps. */
  private waiting: Step | null = null;
  /** The steps whose replies have not been passed on. */
  private readonly admitted = new Denque<Entry>();
  /** The end of `admitted`, from the first step on that keeps messages from starting. */
  private readonly unsettled = new Denque<Entry>();
  private readonly output: Uint8Array[] = [];
  private readonly cancelChecks: () => void;
  private isPaused = false;
  private isClosed = false;

  constructor(
    private readonly node: ProxyNode,
    map: ClusterMap,
    dial: Dial,
    private readonly handler: ConnectionHandler,
  ) {
    this.masters = new Masters(node, map, dial, this);
    this.lanes = new Lanes(this.masters, () => this.wake());
    this.translator = new Translator(this.masters, this.lanes);
    this.cancelChecks = node.world.timers.every(CHECK_EVERY_MS, () => this.masters.check());
  }

  write(bytes: Uint8Array): boolean {
    this.input.push(Buffer.from(bytes));
    this.wake();
    return true;
  }

  private wake(): void {
    this.node.turn.join(this);
  }

  flush(): void {
    const { admitted, lanes } = this;
    if (this.isClosed || this.isPaused) return;
    this.node.beginTurn();
    while (admitted.peekFront()?.reply != null) this.output.push(admitted.shift()!.reply!);
    this.startSteps();
    lanes.flush();
    this.passOn();
    if (lanes.isFinishing && admitted.isEmpty()) this.close(null);
  }

  private startSteps(): void {
    const { admitted, lanes, unsettled } = this;
    while (!lanes.isFinishing && admitted.length < STEPS_MAX && admitted.peekBack()?.step.order !== 'barrier') {
      const step = this.waiting ?? this.readStep();
      this.waiting = step?.order === 'barrier' && !admitted.isEmpty() ? step : null;
      if (step === null || this.waiting !== null) break;
      const entry = { step, reply: null };
      admitted.push(entry);
      unsettled.push(entry);
      if (step.order !== 'message') this.start(entry);
    }
    while (!unsettled.isEmpty()) {
      const entry = unsettled.peekFront()!;
      if (entry.step.order === 'message') this.start(entry);
      else if (entry.reply === null) break;
      unsettled.shift();
    }
  }

  private readStep(): Step | null {
    const { input, parser } = this;
    while (parser.next() !== COMMAND) {
      const bytes = input.shift();
      if (bytes === undefined) return null;
      parser.feed(bytes, 0, bytes.length);
    }
    return this.translator.stepOf({ spec: resolve(commands, parser)!, args: BatchedCommand.copyOf(parser) });
  }

  private start(entry: Entry): void {
    entry.step.run((reply) => {
      entry.reply = reply;
      this.wake();
    });
  }

  private passOn(): void {
    const pieces = this.output.splice(0);
    const isJoined = pieces.length > 1 && sum(pieces, ({ length }) => length) <= JOINED_BYTES_MAX;
    for (const piece of isJoined ? [Buffer.concat(pieces)] : pieces)
      if (!this.isClosed) this.handler.received(piece, 0, piece.length);
  }

  push(message: Uint8Array): void {
    this.output.push(message);
    this.wake();
  }

  unsubscribed(channel: Buffer): void {
    if (!this.masters.shardChannels.has(stringOfBytes(channel))) return;
    this.translator.subscribeShard(commandFrom(encodeCommand(['SSUBSCRIBE', channel])), (reply) => {
      if (isError(reply)) this.close(new Error(errorTextOf(reply)));
    });
  }

  linksChanged(): void {
    this.lanes.resume();
  }

  pauseReading(): void {
    this.isPaused = true;
  }

  resumeReading(): void {
    this.isPaused = false;
    this.wake();
  }

  end(): void {
    this.finish();
  }

  finish(): void {
    this.lanes.isFinishing = true;
    this.masters.finish();
    this.wake();
  }

  destroy(): void {
    this.close(null);
  }

  close(error: Error | null): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.cancelChecks();
    this.masters.close();
    this.node.world.timers.endOfTurn(() => this.handler.closed(error));
  }
}
