/**
 * Migration: sends the keys of one MIGRATE to another server, with RESTORE.
 *
 * Redis stands still until the target has answered. That would cost a managed master its lease, so here only the writes of
 * clients are paused, and reads, replication and leases continue. The keys are watched as well, because the pause does not
 * hold the master of a writable replica or an embedding program. Nothing is deleted here: migrate.ts does that afterwards.
 */
import { Bytes, CacheError, MIB } from '../../../../base';
import type { Parked } from '../../../../parts/call';
import { errorReplyFor } from '../../../../commands';
import { DecodedRequests, type Address, type ConnectionHandler } from '../../../../net';
import type { CommandArgument } from '../../../../resp';
import { NO_EXPIRY, type Dumps } from '../../../../storage';
import type { DataNode } from '../../data-node';
import { Watcher } from '../../watch';

const NOT_CONNECTED = 'IOERR error or timeout connecting to the client';
const NO_ANSWER = 'IOERR error or timeout reading to target instance';
const KEYS_AT_ONCE = 256;
const BYTES_AT_ONCE = MIB;
const ERROR_LENGTH_MAX = 512;
/** The replies to one batch are short lines. A target that sends more is not a Redis. */
const REPLY_BYTES_MAX = MIB;

export interface MigrationRequest {
  readonly target: Address;
  /** The commands before the first key: AUTH, if there is a password, and SELECT. */
  readonly greeting: readonly CommandArgument[][];
  /** How long the transfer may make no progress. */
  readonly timeoutMs: number;
  readonly copies: boolean;
  readonly replaces: boolean;
  /** The keys are the arguments from `keysStart` up to but not including `keysEnd`. */
  readonly keysStart: number;
  readonly keysEnd: number;
}

export class Migration extends DecodedRequests implements ConnectionHandler {
  /** The reply for the first thing that has failed. */
  error: string | null = null;
  /** By position among the arguments, 1 if the target has stored the key. */
  readonly stored: Uint8Array;
  readonly watcher = new Watcher();
  private next: number;
  private replyBytes = 0;
  private isReleased = false;
  private cancelTimer: (() => void) | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly dumps: Dumps,
    private readonly parked: Parked,
    readonly request: MigrationRequest,
  ) {
    super(() => undefined);
    this.stored = new Uint8Array(request.keysEnd);
    this.next = request.keysStart;
  }

  begin(): void {
    this.node.setWritePause(this, true);
    this.restartTimer();
    try {
      this.node.replication.replicaRole.connect(this.request.target, this, (connection) => {
        if (this.attach(connection)) this.greet();
      });
    } catch {
      this.closed();
    }
  }

  /** Must be called when the command has ended, for whatever reason. */
  release(): void {
    this.isReleased = true;
    this.finish();
    this.node.watches.forget(this.watcher);
    this.node.setWritePause(this, false);
  }

  override received(buffer: Uint8Array, start: number, end: number): void {
    this.replyBytes += end - start;
    if (this.replyBytes > REPLY_BYTES_MAX) this.closed();
    else super.received(buffer, start, end);
  }

  closed(): void {
    if (this.isClosed) return;
    this.error = this.connection === null ? NOT_CONNECTED : NO_ANSWER;
    this.finish();
  }

  /** The replies are awaited, because after a refused SELECT the keys would go into another database. */
  private greet(): void {
    for (const words of this.request.greeting) this.ask(words, (isAccepted) => isAccepted || this.finish());
    this.flush();
  }

  private sendBatch(): void {
    if (this.isClosed) return;
    const { keyspace, settings, watches } = this.node;
    const { args, session } = this.parked;
    const { keysEnd, replaces } = this.request;
    const { rdbcompression, 'rdb-version': version } = settings.values;
    this.replyBytes = 0;
    for (let bytes = 0; this.next < keysEnd && this.owed < KEYS_AT_ONCE && bytes < BYTES_AT_ONCE; this.next++) {
      const at = this.next;
      const key = new Bytes(args.buffer, args.starts[at], args.ends[at]);
      const record = session.database.peek(key);
      if (record === 0) continue;
      const expiryMs = keyspace.records.expiry(record);
      const ttlMs =
        expiryMs === NO_EXPIRY ? 0 : Math.min(Math.max(1, expiryMs - keyspace.nowMs), Number.MAX_SAFE_INTEGER);
      const payload = this.dumps.dump(session.database, record, rdbcompression, version);
      bytes += key.length + payload.length;
      watches.watch(this.watcher, session.database, key);
      this.ask(['RESTORE', key.copy(), ttlMs, payload, ...(replaces ? ['REPLACE'] : [])], (isAccepted) => {
        this.stored[at] = Number(isAccepted);
      });
    }
    if (this.owed === 0) return this.finish();
    this.flush();
    this.restartTimer();
  }

  /** The next batch follows the last reply. */
  private ask(words: readonly CommandArgument[], answered: (isAccepted: boolean) => void): void {
    this.append(words, (reply) => {
      if (this.isClosed) return;
      if (reply !== 'OK') {
        const text = reply instanceof CacheError ? reply.message.slice(0, ERROR_LENGTH_MAX) : 'the reply is not OK';
        this.error ??= `ERR Target instance replied with error: ${text.replace(/[^ -~]/g, '?')}`;
      }
      answered(reply === 'OK');
      if (this.owed > 0) return this.restartTimer();
      this.cancelTimer?.();
      this.later(() => this.trySendBatch());
    });
  }

  private trySendBatch(): void {
    try {
      this.sendBatch();
    } catch (error) {
      const reply = errorReplyFor(error);
      if (reply === null) throw error;
      this.error = reply;
      this.finish();
    }
  }

  private restartTimer(): void {
    this.cancelTimer?.();
    if (this.isClosed) return;
    const unsentBytes = this.connection?.unsentBytes ?? 0;
    this.cancelTimer = this.node.world.timers.after(this.request.timeoutMs, () => {
      if ((this.connection?.unsentBytes ?? 0) < unsentBytes) this.restartTimer();
      else this.closed();
    });
  }

  /** Runs the command again. The paused writes continue only after it, at the end of the turn. */
  private finish(): void {
    if (this.isClosed) return;
    this.cancelTimer?.();
    this.close();
    this.later(() => {
      this.node.setWritePause(this, false);
      this.parked.session.retry(this.parked);
      this.node.blocking.serve();
    });
  }

  private later(task: () => void): void {
    const { node } = this;
    const run = (): void => {
      if (this.isReleased) return;
      node.beginBatch();
      task();
      node.endBatch();
    };
    node.world.timers.endOfTurn(() => node.tasks.outsideScripts(run));
  }
}
