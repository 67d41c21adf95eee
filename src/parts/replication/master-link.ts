/**
 * MasterLink: keeps a replica connected to its master. After a failure it tries again each second.
 *
 *   connect → connecting → handshake → sync (a snapshot is received) → connected (the stream is received)
 *                                    ↘ connected, if the replica can continue from its offset
 *
 * Each connection is a LinkAttempt, which divides the received bytes; this class handles time. A connection ends
 * after `timeoutSeconds` of silence in any state. Once connected, REPLCONF ACK is sent each second. Before that,
 * while a snapshot is awaited, an empty line shows the master that the replica is alive. The data go to the *user* of
 * the link (server/replication), which can hold the link while it is busy.
 *
 * The link has no timers: its owner calls `tick` several times a second. The log lines are Redis'.
 */
import { ascii, assert, CacheError, Output, type World } from '../../base';
import { addressText, type Address } from '../../net';
import { ReplyWriter } from '../../resp';
import { Handshake, type HandshakeEnd, type Introduction } from './handshake';
import { LinkAttempt, type Connect } from './link-attempt';
import type { ReadPacer } from './read-pacer';
import type { Transfer } from './transfer';

/** The state as in ROLE and INFO. */
export type LinkState = 'connect' | 'connecting' | 'handshake' | 'sync' | 'connected';

/** The user of the link. Buffers are valid until the method returns. */
export interface LinkUser {
  /** Returns what to tell the master. Called once per attempt. */
  introduce(): Introduction;
  /** Seconds of silence after which the connection is closed. */
  timeoutSeconds(): number;
  /** The master will send a snapshot, possibly after a while. It is the state at this position. */
  promised(id: string, offset: number): void;
  /** The master refused, possibly only for now. Another attempt follows. */
  refused(reason: string): void;
  /** The snapshot begins; `totalBytes` is null if the length is unknown. Its pieces follow, then `whole`. */
  arriving(totalBytes: number | null): void;
  piece(buffer: Uint8Array, start: number, end: number): void;
  /** The snapshot is complete. The stream follows after the user has called `synchronized` and `release`. */
  whole(): void;
  /** The stream continues from the replica's offset. If `id` is not null, it is the new ID of the stream. */
  resumed(id: string | null): void;
  stream(buffer: Uint8Array, start: number, end: number): void;
  /** Returns the values of REPLCONF ACK: the offset that has been applied, and if there is a file, the offset on disk. */
  acknowledgement(): readonly number[];
  /** The connection is closed. Another attempt follows unless the link was stopped. */
  lost(): void;
  /** `state` has changed. */
  changed(): void;
}

const RETRY_AFTER_MS = 1000;
const QUICK_RETRIES = 3;
/** These errors come from a process that has not been the master so far. */
const NOT_AT_WORK = /-(?:LOADING|NOMASTERLINK|WRONGNODE)\b/;
/** This is a little less than a second, so that a tick after one second is never too early for it. */
const SEND_EVERY_MS = 990;
const BEFORE_OFFSETS = [ascii('$8\r\nREPLCONF\r\n$3\r\nACK\r\n'), ascii('$4\r\nFACK\r\n')];
const LINE_END: Uint8Array = ascii('\n');

/** What the log says after a timeout. */
const TIMEOUTS: Readonly<Record<LinkState, string>> = {
  connect: '',
  connecting: 'Timeout connecting to the MASTER...',
  handshake: 'Timeout connecting to the MASTER...',
  sync:
    'Timeout receiving bulk data from MASTER... If the problem persists try to set the ' +
    "'repl-timeout' parameter in redis.conf to a larger value.",
  connected: 'MASTER timeout: no data nor PING received...',
};

export class MasterLink {
  state: LinkState = 'connect';
  /** When something was last received, and since when the link is not connected (monotonic ms). */
  lastIoMs: number;
  downSinceMs: number;
  /** Whether it has ever been connected. */
  wasConnected = false;
  /** Whether it has been connected since the last snapshot began, which may have replaced the data. */
  hasCopy = false;
  /** Whether the master answers PSYNC with empty lines, because it cannot begin the snapshot yet. */
  isKeptWaiting = false;
  /** Whether the master has promised to send CAUGHT_UP over this connection. Its user resets this then. */
  awaitsEnd = false;
  /** Why the last attempt has failed; '' once the master has accepted one. */
  failure = '';
  /** The snapshot that is being received; null for none. */
  transfer: Transfer | null = null;
  /** Bytes received over all connections. */
  receivedBytes = 0;
  /** Without it, the stream is always read at once. */
  pacer: ReadPacer | null = null;

  private address: Address | null = null;
  private attempt: LinkAttempt | null = null;
  private nextTryMs = 0;
  private readonly writer = new ReplyWriter(new Output());
  private nextSendMs = 0;
  private isPaused = false;
  private handshake: Handshake | null = null;
  /** Whether a master at work has not let the stream continue since it last did. */
  private wasTurnedAway = false;
  private quickRetries = 0;

  /** @param connect returns the function that opens connections, called for each attempt; may throw a CacheError */
  constructor(
    private readonly world: World,
    private readonly user: LinkUser,
    private readonly connect: () => Connect,
  ) {
    this.lastIoMs = this.downSinceMs = world.clock.monotonicMs();
  }

  /** Connects to this master from now on. Closes the link to another one. */
  start(address: Address): void {
    this.stop();
    this.address = address;
    this.failure = '';
    this.downSinceMs = this.world.clock.monotonicMs();
    this.open(address);
  }

  /** Closes the link and does not reconnect. */
  stop(): void {
    this.address = null;
    this.drop();
  }

  /** Closes the connection for this reason, and tries again after some time, by default in a second. */
  fail(reason: string, retryAfterMs = RETRY_AFTER_MS): void {
    if (this.attempt === null) return;
    this.world.log('warning', reason);
    this.failure = reason;
    this.nextTryMs = this.world.clock.monotonicMs() + retryAfterMs;
    this.drop();
  }

  /** The next few attempts follow each other without the usual second between them. */
  hurry(): void {
    this.quickRetries = QUICK_RETRIES;
  }

  /** Whether the master was found at work since the stream last arrived, so that it may have written more. */
  get isLeftBehind(): boolean {
    const awaitsSnapshot =
      this.state === 'handshake' && this.handshake!.command[0] === 'PSYNC' && this.handshake!.end === null;
    return this.wasTurnedAway || awaitsSnapshot;
  }

  /** Must be called several times a second. */
  tick(): void {
    const { address, attempt, state, user, world } = this;
    if (address === null) return;
    const nowMs = world.clock.monotonicMs();
    if (attempt === null) {
      if (nowMs + (this.quickRetries > 0 ? RETRY_AFTER_MS : 0) < this.nextTryMs || this.isPaused) return;
      this.quickRetries = Math.max(0, this.quickRetries - 1);
      world.log('notice', `Reconnecting to MASTER ${addressText(address)}`);
      this.open(address);
    } else if (!attempt.isHeld && !this.isPaused && nowMs - this.lastIoMs > user.timeoutSeconds() * 1000) {
      this.fail(TIMEOUTS[state]);
    } else if (nowMs >= this.nextSendMs) {
      if (state === 'sync') {
        this.writer.raw(LINE_END);
        this.send();
      }
      if (state === 'connected') this.acknowledge();
    }
  }

  /** Acknowledges the current offset now, if connected. */
  acknowledge(): void {
    if (this.state !== 'connected') return;
    const { writer } = this;
    const offsets = this.user.acknowledgement();
    writer.array(2 * offsets.length + 1);
    for (let i = 0; i < offsets.length; i++) {
      writer.raw(BEFORE_OFFSETS[i]);
      writer.bulkInteger(offsets[i]);
    }
    this.send();
  }

  /** The snapshot is loaded. The stream follows when the link is not on hold any more. */
  synchronized(): void {
    this.transfer = null;
    this.enter('connected');
    this.acknowledge();
  }

  get isHeld(): boolean {
    return this.attempt?.isHeld === true;
  }

  /** Stops reading until `release`. */
  hold(): void {
    this.attempt?.hold();
  }

  release(): void {
    this.attempt?.release();
  }

  /** Reads the stream again at once, if the pacer has left it in the socket. */
  endRest(): void {
    this.attempt?.endRest();
  }

  /** Like `hold` and `release`, but independent of them. A paused link does not reconnect either. */
  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused;
    this.attempt?.setPaused(isPaused);
  }

  // ── one connection ───────────────────────────────────────────────────────────────────────────────────────────

  private open(address: Address): void {
    const { user, world } = this;
    const handshake = new Handshake(user.introduce());
    this.handshake = handshake;
    // The pacer judges whole reads, and not their pieces.
    let readBytes = 0;
    this.attempt = new LinkAttempt(handshake, {
      opened: () => {
        world.log('notice', 'Non blocking connect for SYNC fired the event.');
        this.enter('handshake');
      },
      received: (bytes) => {
        this.lastIoMs = world.clock.monotonicMs();
        this.receivedBytes += bytes;
        readBytes = bytes;
        this.isKeptWaiting = this.state === 'handshake' && handshake.command[0] === 'PSYNC';
      },
      handshakeEnded: (end) => this.agreed(end),
      announced: (transfer, line) => this.announced(transfer, line),
      piece: (buffer, from, to) => user.piece(buffer, from, to),
      whole: () => user.whole(),
      stream: (buffer, from, to) => {
        assert(this.state === 'connected', 'the stream waits for the snapshot that it follows');
        user.stream(buffer, from, to);
        const restMs = readBytes > 0 ? (this.pacer?.restMsAfter(readBytes, this.lastIoMs) ?? 0) : 0;
        if (restMs > 0) this.attempt?.rest(world.timers, restMs);
        readBytes = 0;
      },
      protocolError: (reason) => this.fail(reason),
      closed: (error) => this.closed(error),
    });
    this.lastIoMs = world.clock.monotonicMs();
    this.enter('connecting');
    world.log('notice', 'MASTER <-> REPLICA sync started');
    try {
      this.attempt.open(this.connect(), address);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.fail(`Unable to connect to MASTER: ${error.message}`);
    }
  }

  private drop(): void {
    const { attempt } = this;
    if (attempt === null) return;
    this.attempt = null;
    this.transfer = null;
    attempt.close();
    this.enter('connect');
    this.user.lost();
  }

  private enter(state: LinkState): void {
    if (this.state === 'connected' && !this.awaitsEnd) this.downSinceMs = this.world.clock.monotonicMs();
    this.wasTurnedAway = state === 'sync' || (state !== 'connected' && this.isLeftBehind);
    this.wasConnected ||= state === 'connected';
    this.hasCopy = state === 'connected' || (this.hasCopy && state !== 'sync');
    if (state === 'sync' || state === 'connected') this.failure = '';
    this.state = state;
    this.isKeptWaiting = false;
    this.user.changed();
  }

  private send(): void {
    this.nextSendMs = this.world.clock.monotonicMs() + SEND_EVERY_MS;
    this.attempt!.send(this.writer.out);
  }

  private closed(error: Error | null): void {
    if (this.state === 'connecting') this.fail(`Error condition on socket for SYNC: ${error?.message ?? 'closed'}`);
    else if (this.state === 'connected') this.fail('Connection with master lost.');
    else this.fail(`The master has closed the connection.${error === null ? '' : ` ${error.message}`}`);
  }

  private agreed(end: HandshakeEnd): void {
    const { user, world } = this;
    this.awaitsEnd = 'tellsEnd' in end;
    switch (end.kind) {
      case 'full':
        world.log('notice', `Full resync from master: ${end.id}:${end.offset}`);
        this.enter('sync');
        user.promised(end.id, end.offset);
        return;
      case 'partial':
        world.log('notice', 'Successful partial resynchronization with master.');
        user.resumed(end.id);
        if (this.attempt === null) return;
        world.log('notice', 'MASTER <-> REPLICA sync: Master accepted a Partial Resynchronization.');
        this.enter('connected');
        this.acknowledge();
        return;
      default:
        this.wasTurnedAway ||= !NOT_AT_WORK.test(end.reason);
        this.fail(end.reason);
        user.refused(end.reason);
    }
  }

  private announced(transfer: Transfer | null, line: string): void {
    if (transfer === null) {
      this.fail(
        line.startsWith('-')
          ? `MASTER aborted replication with an error: ${line.slice(1)}`
          : `Bad protocol from MASTER, the first byte is not '$' (we received '${line}'), are you sure the host and port are right?`,
      );
      return;
    }
    const { totalBytes } = transfer;
    const what = totalBytes === null ? 'streamed RDB from master with EOF' : `${totalBytes} bytes from master`;
    this.world.log('notice', `MASTER <-> REPLICA sync: receiving ${what}`);
    this.transfer = transfer;
    this.user.arriving(totalBytes);
  }
}
