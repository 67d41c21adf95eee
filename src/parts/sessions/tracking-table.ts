/**
 * TrackingTable: tells clients when keys change that they may have cached (CLIENT TRACKING).
 *
 * By default the node remembers who has read a key, and forgets it with the first invalidation. With BCAST it remembers
 * nothing, and sends all changed keys of a prefix at the end of the turn. As in Redis, the database of a key is
 * ignored.
 *
 * Near `memory-limit` the table *gives way*: it halves its size by invalidating its oldest keys, until memory is no longer tight.
 */
import {
  ascii,
  HEAP,
  NameMap,
  stringOfBytes,
  type Bytes,
  type MemoryAccount,
  type Setting,
  type Settings,
  type World,
} from '../../base';
import {
  argumentString,
  findKeys,
  KeyPositions,
  replyBulk,
  replyBulks,
  type CallSession,
  type CommandArguments,
  type CommandSpec,
} from '../../commands';
import type { Flushable, Turn } from '../../net';
import type { ReplyWriter } from '../../resp';
import { pushProtocolOf } from './fan-out';

/** The table is on the V8 heap, so its size is limited whatever `tracking-table-max-keys` says. */
const TABLE_BYTES_MAX = 128 * 1024 * 1024;
/** Of a small heap, it takes this part of what clients may fill. */
const TABLE_HEAP_PART = 0.25;
/** It does not give way below this size. */
const TABLE_BYTES_MIN = 512 * 1024;
/** With its garbage and its spare capacity, it takes this multiple of the bytes that are counted. */
const RESIDENT_FACTOR = 2;
const GROW_AGAIN_MS = 30_000;
const SHED_KEYS_PER_TURN = 2048;
const BYTES_PER_KEY = 60;
const BYTES_PER_READER = 20;
const BYTES_PER_SET = 150;
/** A change of a longer key invalidates everything. */
const KEY_BYTES_MAX = 1024 * 1024;
/** More keys are broadcast before the end of the turn. */
const PENDING_KEYS_MAX = 10_000;
const PENDING_BYTES_MAX = 4 * 1024 * 1024;
const NO_CLIENT = 0;

export interface TrackingClient extends CallSession {
  readonly user?: { readonly name: string; readonly seesAllKeys: boolean; seesKey(key: Uint8Array): boolean };
  tracker: Tracker | null;
  readonly transaction: object | null;
}

interface TableHost<Client> {
  readonly settings: Settings<{ 'tracking-table-max-keys': Setting<number> }>;
  readonly turn: Turn;
  readonly sessions: ReadonlyMap<number, Client>;
}

interface Broadcast<Client> {
  readonly clients: Set<Client>;
  /** The changed keys, each with the only client that has changed it, or NO_CLIENT. */
  readonly pending: Map<string, number>;
}

export abstract class TrackingTable<Client extends TrackingClient> implements Flushable {
  inTurn = false;
  readonly clients = new Set<Client>();
  /** The ids of the clients that have read each key. Some may have left since. */
  readonly readers: Map<string, number | Set<number>> = new NameMap();
  readerCount = 0;
  readonly broadcasts = new Map<string, Broadcast<Client>>();
  private tableBytes = 0;
  private tableBytesMax = tableBytesMax();
  private isGivingWay = false;
  /** Its size when it began to give way. */
  private bytesBefore = 0;
  private growAtMs = 0;
  private pendingBytes = 0;
  /** The clients whose last read was not remembered, and who have not been told yet. */
  private readonly unremembered = new WeakSet<Client>();
  private readonly keys = new KeyPositions();

  constructor(private readonly host: TableHost<Client>) {
    host.settings.onChange('tracking-table-max-keys', () => this.evict());
  }

  protected abstract clientsChanged(): void;
  protected abstract push(receiver: Client, write: (push: ReplyWriter) => void): void;

  /** Whether invalidations can be redirected to this client. */
  hasClient(id: number): boolean {
    return this.host.sessions.has(id);
  }

  /** Begins tracking, or changes its options. Prefixes can only be added. */
  start(session: Client, tracker: Tracker): void {
    session.tracker = tracker;
    this.tableBytesMax = Math.min(this.tableBytesMax, tableBytesMax());
    this.clients.add(session);
    for (const prefix of tracker.prefixes) {
      if (!this.broadcasts.has(prefix)) this.broadcasts.set(prefix, { clients: new Set(), pending: new NameMap() });
      this.broadcasts.get(prefix)!.clients.add(session);
    }
    this.clientsChanged();
  }

  stop(session: Client): void {
    if (!this.clients.delete(session)) return;
    for (const prefix of session.tracker!.prefixes) {
      const { clients } = this.broadcasts.get(prefix)!;
      clients.delete(session);
      if (clients.size === 0) this.broadcasts.delete(prefix);
    }
    session.tracker = null;
    if (this.clients.size === 0) this.clearTable();
    this.clientsChanged();
  }

  // ── reads ────────────────────────────────────────────────────────────────────────────────────────────────────

  beforeCommand({ tracker, transaction }: Client, spec: CommandSpec, isTopLevel: boolean): void {
    if (tracker === null || tracker.caching === 'none' || !isTopLevel || transaction !== null) return;
    if (tracker.caching === 'current') tracker.caching = 'none';
    else if (!spec.name.startsWith('CLIENT ')) tracker.caching = 'current';
  }

  afterRead(session: Client, spec: CommandSpec, args: CommandArguments): void {
    this.noteRead(session, spec, args);
    this.afterReply(session);
  }

  /** A client that has read more keys than the table can hold must drop all that it has cached. */
  afterReply(session: Client): void {
    if (session.tracker !== null && this.unremembered.delete(session)) this.send(session, null);
  }

  /** `afterReply` must follow as soon as an invalidation cannot overtake the reply. */
  noteRead(session: Client, spec: CommandSpec, args: CommandArguments): void {
    const { id, tracker } = session;
    if (tracker === null || tracker.mode === 'bcast') return;
    if (tracker.mode === (tracker.caching === 'none' ? 'optin' : 'optout')) return;
    const { readerCount } = this;
    const count = findKeys(spec, args, this.keys);
    let bytes = count * BYTES_PER_KEY;
    for (let i = 0; i < count; i++) bytes += args.ends[this.keys.positions[i]] - args.starts[this.keys.positions[i]];
    if (bytes > this.tableBytesMax / 4) return void this.unremembered.add(session);
    for (let i = count - 1; i >= 0; i--) {
      const at = this.keys.positions[i];
      if (args.ends[at] - args.starts[at] <= KEY_BYTES_MAX) this.remember(argumentString(args, at), id);
    }
    if (this.readerCount > readerCount) this.evict();
  }

  private remember(key: string, id: number): void {
    const before = this.readers.get(key);
    if (typeof before === 'object' ? before.has(id) : before === id) return;
    if (before !== undefined) this.tableBytes -= bytesOf(key, before);
    const after = before === undefined ? id : (typeof before === 'number' ? new Set([before]) : before).add(id);
    if (after !== before) this.readers.set(key, after);
    this.tableBytes += bytesOf(key, after);
    this.readerCount++;
  }

  /** Invalidates the oldest keys of a full table. A thousandth more, because finding the oldest is not O(1). */
  private evict(): void {
    const keysMax = this.host.settings.values['tracking-table-max-keys'] || Infinity;
    const fits = (part: number): boolean =>
      this.readers.size <= Math.ceil(keysMax * part) && this.tableBytes <= this.tableBytesMax * part;
    if (fits(1)) return;
    for (const key of this.readers.keys()) {
      if (fits(0.999)) return;
      this.tellReaders(key, NO_CLIENT);
    }
  }

  /** The memory that the table would give back. */
  get spareBytes(): number {
    return (
      RESIDENT_FACTOR * (this.isGivingWay ? this.bytesBefore : this.tableBytes > TABLE_BYTES_MIN ? this.tableBytes : 0)
    );
  }

  /** Must be called after each measurement of the account. That may be within a command, so the work comes later. */
  measured(account: MemoryAccount, { clock, timers }: World): void {
    if (this.isGivingWay || this.clients.size === 0) return;
    const nowMs = clock.monotonicMs();
    if (!account.isTight && nowMs < this.growAtMs) return;
    this.growAtMs = nowMs + GROW_AGAIN_MS;
    this.tableBytesMax = Math.min(
      tableBytesMax(),
      account.isTight ? Math.max(TABLE_BYTES_MIN, this.tableBytes) : 2 * this.tableBytesMax,
    );
    if (!account.isTight || this.spareBytes === 0) return;
    const goalBytes = Math.max(TABLE_BYTES_MIN, this.tableBytes / 2);
    const shed = (): void => {
      const stepBytes = (SHED_KEYS_PER_TURN * this.tableBytes) / (this.readerCount || 1);
      this.tableBytesMax = Math.max(goalBytes, this.tableBytes - stepBytes);
      this.evict();
      this.isGivingWay = this.tableBytes > goalBytes;
      if (this.isGivingWay) return timers.endOfTurn(shed);
      account.expectGarbage();
      account.invalidate();
    };
    this.bytesBefore = this.tableBytes;
    this.isGivingWay = true;
    timers.endOfTurn(shed);
  }

  private clearTable(): void {
    this.readers.clear();
    this.readerCount = this.tableBytes = 0;
  }

  // ── changes ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** @param writer the id of the client that changes the key */
  invalidate({ buffer, start, end }: Bytes, writer = NO_CLIENT): void {
    if (this.clients.size === 0) return;
    if (end - start > KEY_BYTES_MAX) return this.invalidateAll();
    const key = stringOfBytes(buffer, start, end);
    this.tellReaders(key, writer);
    for (const [prefix, { pending }] of this.broadcasts) {
      if (!key.startsWith(prefix)) continue;
      pending.set(key, (pending.get(key) ?? writer) === writer ? writer : NO_CLIENT);
      this.pendingBytes += BYTES_PER_KEY + key.length;
      if (pending.size > PENDING_KEYS_MAX || this.pendingBytes > PENDING_BYTES_MAX) this.flush();
      else this.host.turn.join(this);
    }
  }

  flush(): void {
    this.pendingBytes = 0;
    for (const { clients, pending } of this.broadcasts.values()) {
      if (pending.size === 0) continue;
      const all = [...pending.keys()].sort();
      for (const session of clients) {
        const { id, tracker, user } = session;
        const seen = user?.seesAllKeys === false ? all.filter((key) => user.seesKey(ascii(key))) : all;
        const keys = tracker!.isNoLoop ? seen.filter((key) => pending.get(key) !== id) : seen;
        if (keys.length > 0) this.send(session, keys);
      }
      pending.clear();
    }
  }

  invalidateAll(): void {
    this.clearTable();
    for (const session of this.clients) this.send(session, null);
  }

  protected tellReaders(key: string, writer = NO_CLIENT): void {
    const readers = this.readers.get(key);
    if (readers === undefined) return;
    this.readers.delete(key);
    this.tableBytes -= bytesOf(key, readers);
    this.readerCount -= typeof readers === 'number' ? 1 : readers.size;
    for (const id of typeof readers === 'number' ? [readers] : readers) {
      const session = this.host.sessions.get(id);
      if (session === undefined || session.tracker === null || session.tracker.mode === 'bcast') continue;
      if (id !== writer || !session.tracker.isNoLoop) this.send(session, [key]);
    }
  }

  /** @param keys null for all */
  private send(session: Client, keys: readonly string[] | null): void {
    const tracker = session.tracker!;
    const isResp3 = pushProtocolOf(session) === 3;
    if (tracker.redirect === NO_CLIENT && !isResp3) return;
    if (this.deliver(tracker.redirect || session.id, keys)) return;
    tracker.isRedirectBroken = true;
    if (!isResp3) return;
    this.push(session, (push) => {
      push.push(2);
      push.text('tracking-redir-broken');
      push.integer(tracker.redirect);
    });
  }

  /** Sends an invalidation. Returns false if there is no such client. */
  deliver(id: number, keys: readonly string[] | null): boolean {
    const receiver = this.host.sessions.get(id);
    if (receiver === undefined || receiver.closing) return false;
    const isResp3 = pushProtocolOf(receiver) === 3;
    // RESP2 has pushes only as messages to a subscriber.
    if (!isResp3 && receiver.isSubscriber !== true) return true;
    const words = isResp3 ? ['invalidate'] : ['message', '__redis__:invalidate'];
    this.push(receiver, (push) => {
      push.push(words.length + 1);
      for (const word of words) replyBulk(push, word);
      if (keys === null) push.null();
      else replyBulks(push, keys);
    });
    return true;
  }
}

/** The heap of a process with a memory limit is smaller, and that limit may change. */
function tableBytesMax(): number {
  return Math.min(TABLE_BYTES_MAX, HEAP.usableBytes * TABLE_HEAP_PART, HEAP.account?.marginBytes ?? Infinity);
}

function bytesOf(key: string, readers: number | Set<number>): number {
  return (
    BYTES_PER_KEY + key.length + (typeof readers === 'number' ? 0 : BYTES_PER_SET + readers.size * BYTES_PER_READER)
  );
}

/** The options of a client that has sent CLIENT TRACKING ON. */
export interface Tracker {
  readonly mode: 'default' | 'bcast' | 'optin' | 'optout';
  /** The client is not told about its own writes. */
  readonly isNoLoop: boolean;
  /** The id of the client that gets the invalidations; 0 for this one. */
  readonly redirect: number;
  /** The prefixes of the mode `bcast`, with one character per byte. */
  readonly prefixes: readonly string[];
  isRedirectBroken: boolean;
  /** The command or transaction to which the last CLIENT CACHING applies. */
  caching: 'none' | 'next' | 'current';
}
