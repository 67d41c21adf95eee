/**
 * createCache: a data node without a port, behind synchronous methods.
 *
 * Every call is a command on the usual path, so eviction, expiry, WATCH and snapshots behave as in a server. A program may
 * call in a loop that never returns to the event loop. So the calls also do the work for which a server has timers.
 */
import {
  ASYNC_DISPOSE,
  CacheError,
  NO_STORE_OF_KEYV_6,
  checkOptions,
  demand,
  escapeGlob,
  realClock,
  realTimers,
  realWorld,
} from '../../../base';
import { commands, FLAG_DENYOOM, FLAG_RUNS_SCRIPT, type CommandSpec } from '../../../commands';
import { NO_CONNECTION } from '../../../net';
import {
  checkWords,
  decodeReply,
  ReplyError,
  replyTypes,
  type CommandArgument,
  type DecodeOptions,
  type ReceivedCommand,
  type Reply,
} from '../../../resp';
import type { EvictionPolicy } from '../../../storage';
import { DataNode } from '../data-node';
import { Session } from '../session';
import { serverSettings } from '../settings';
import { CacheFiles } from './files';
import { WordsCommand } from './words-command';

export interface CacheOptions {
  /** The most bytes of keys and values, as a number or such as `'64mb'`. Without it nothing is evicted. */
  readonly maxmemory?: number | string;
  /** Which keys are evicted. The default is `allkeys-s3fifo`. */
  readonly policy?: EvictionPolicy;
  /** The expiry of values that `set` stores without one. By default they stay until they are evicted. */
  readonly ttlMs?: number;
  /** Whether values are compressed always or never. By default they are when they near `maxmemory`, as with `value-compression auto`. */
  readonly compression?: boolean;
}

/** A number is the form in which Keyv gives an expiry. */
type Expiry = number | { readonly ttlMs?: number | undefined };

/** A cache in this process. Its methods throw a ReplyError where a server would reply with an error. */
export interface Cache extends AsyncDisposable {
  /** The number of keys. Expired keys count until they are removed, which takes a moment. */
  readonly size: number;
  /** What counts towards `maxmemory`. */
  readonly usedBytes: number;
  get(key: CommandArgument): string | undefined;
  getBuffer(key: CommandArgument): Buffer | undefined;
  getMany(keys: readonly CommandArgument[]): (string | undefined)[];
  has(key: CommandArgument): boolean;
  /** Stores a value, and evicts other keys if necessary. `expiry` is `{ ttlMs }`, or that number. */
  set(key: CommandArgument, value: CommandArgument, expiry?: Expiry): void;
  /** Returns whether the key has existed. */
  delete(key: CommandArgument): boolean;
  /** Deletes all keys, or those that begin with a prefix. */
  clear(prefix?: string): void;
  /** Lists all keys, or those that begin with a prefix. If the cache changes meanwhile, a key may come twice. */
  keys(prefix?: string): Iterable<string>;
  /** Counts since the cache was created. */
  stats(): { readonly hits: number; readonly misses: number; readonly evictions: number };
  /** Runs any command on data, including scripts and MULTI. A blocking command does not wait. */
  command(...words: readonly CommandArgument[]): Reply;
  /** Like `command`, but strings come as Buffers, so that any bytes stay as they are. */
  commandBuffer(...words: readonly CommandArgument[]): Reply;
  /** Writes an RDB file in the background, and replaces the former one when it is complete. @throws CacheError FILE_FAILED (rejects) */
  save(path: string): Promise<void>;
  /**
   * Replaces all keys by those of an RDB file, as far as they fit. Returns false if there is no such file.
   * @throws CacheError BAD_RDB, FILE_FAILED; the cache is then unchanged
   */
  load(path: string): boolean;
  /** Frees the memory, after the saves that have begun. A cache that nothing refers to is also freed without it. */
  close(): Promise<void>;
}

/** These have no reply or a later one, or would make the cache a server. */
const NEEDS_SERVER =
  /SUBSCRIBE$|^(?:MONITOR|P?SYNC|REPL.*|SLAVEOF|FAILOVER|MIGRATE|QUIT|SHUTDOWN|SAVE|BG.*|(?:CLIENT|ACL|SLOTCACHE) .*)$/;
const IS_REFUSED = commands.all.map(({ name }) => NEEDS_SERVER.test(name));
const BINARY = { binary: true };
const TEXT = {};
const SCAN_COUNT = 1000;

/**
 * Creates a cache whose data lie outside the JavaScript heap. It opens no port, and does not keep the process alive.
 * @throws CacheError BAD_SETTING
 * @example
 * const cache = createCache({ maxmemory: '64mb' });
 * cache.set('greeting', 'hello', { ttlMs: 60_000 });
 */
export function createCache(options: CacheOptions = {}): Cache {
  checkOptions('createCache()', options, ['maxmemory', 'policy', 'ttlMs', 'compression']);
  const { compression = 'auto', maxmemory = 0, policy = 'allkeys-s3fifo', ttlMs } = options;
  demand(
    ttlMs === undefined || (Number.isFinite(ttlMs) && ttlMs > 0),
    'ttlMs must be a number of milliseconds above 0',
  );
  const settings = serverSettings();
  settings.assign({ port: 0, save: [], maxmemory, 'maxmemory-policy': policy, 'value-compression': compression });
  const node = new DataNode(realWorld(), settings);
  node.hitEstimator.postpone(settings.values.maxmemory / 4);
  tend(new WeakRef(node));
  return new EmbeddedCache(node, ttlMs);
}

/** Does the periodic work while nobody calls. The node's own timers would keep it from being collected. */
function tend(reference: WeakRef<DataNode>): void {
  const work = reference.deref()?.periodicWork;
  if (work === undefined) return;
  work.catchUp(realClock.monotonicMs());
  realTimers.after(work.pauseMsMax, () => tend(reference));
}

/** Its replies stay in its output, where the caller takes them. */
class CacheSession extends Session {
  override flush(): void {}
}

class EmbeddedCache implements Cache {
  private readonly session: Session;
  private readonly files: CacheFiles;
  private readonly words = new WordsCommand();
  private closed: Promise<void> | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly ttlMs: number | undefined,
  ) {
    this.session = new CacheSession(0, node, NO_CONNECTION);
    this.files = new CacheFiles(node);
  }

  get size(): number {
    return this.session.database.size;
  }

  get usedBytes(): number {
    return this.node.memory.usedBytes();
  }

  /** Keyv 6 would give it objects, which it cannot store. */
  get capabilities(): object {
    return NO_STORE_OF_KEYV_6;
  }

  get(key: CommandArgument): string | undefined {
    return (this.runNow(['GET', key], TEXT) as string | null) ?? undefined;
  }

  getBuffer(key: CommandArgument): Buffer | undefined {
    return (this.runNow(['GET', key], BINARY) as Buffer | null) ?? undefined;
  }

  getMany(keys: readonly CommandArgument[]): (string | undefined)[] {
    return keys.map((key) => this.get(key));
  }

  has(key: CommandArgument): boolean {
    return this.runNow(['EXISTS', key], TEXT) === 1;
  }

  set(key: CommandArgument, value: CommandArgument, expiry?: Expiry): void {
    if (expiry !== undefined && typeof expiry !== 'number') checkOptions('set()', expiry, ['ttlMs']);
    const ttlMs = typeof expiry === 'number' ? expiry : (expiry?.ttlMs ?? this.ttlMs);
    this.runNow(ttlMs === undefined ? ['SET', key, value] : ['SET', key, value, 'PX', Math.ceil(ttlMs)], null);
  }

  delete(key: CommandArgument): boolean {
    return this.runNow(['DEL', key], TEXT) === 1;
  }

  command(...words: readonly CommandArgument[]): Reply {
    return this.run(words, TEXT);
  }

  commandBuffer(...words: readonly CommandArgument[]): Reply {
    return this.run(words, BINARY);
  }

  clear(prefix = ''): void {
    if (prefix === '') this.runNow(['FLUSHDB'], null);
    else for (const key of this.scan(prefix, BINARY)) this.delete(key as Buffer);
  }

  keys(prefix = ''): Iterable<string> {
    return this.scan(prefix, TEXT) as Iterable<string>;
  }

  stats(): ReturnType<Cache['stats']> {
    const { keyspace, statistics } = this.node;
    return {
      hits: statistics.keyspaceHits,
      misses: statistics.keyspaceMisses,
      evictions: keyspace.eviction.evictedKeys,
    };
  }

  async save(path: string): Promise<void> {
    this.checkOpen();
    return this.files.save(path);
  }

  load(path: string): boolean {
    this.checkOpen();
    return this.files.load(path);
  }

  close(): Promise<void> {
    return (this.closed ??= this.files.idle.then(() => {
      this.node.keyspace.flushAll();
      return this.node.stop();
    }));
  }

  [ASYNC_DISPOSE](): Promise<void> {
    return this.close();
  }

  private *scan(prefix: string, options: DecodeOptions): Iterable<Reply> {
    let cursor = '0';
    do {
      const words = ['SCAN', cursor, 'MATCH', `${escapeGlob(prefix)}*`, 'COUNT', SCAN_COUNT];
      const [next, keys] = this.runNow(words, options) as [Buffer | string, Reply[]];
      cursor = String(next);
      yield* keys;
    } while (cursor !== '0');
  }

  private checkOpen(): void {
    if (this.closed !== null) throw new CacheError('CLOSED', 'the cache is closed');
  }

  /** The typed methods would take QUEUED for a value. */
  private runNow(words: readonly CommandArgument[], options: DecodeOptions | null): Reply {
    if (this.session.transaction !== null) throw new ReplyError('ERR between MULTI and EXEC, only command() works');
    return this.run(words, options);
  }

  /** @param options null if the reply matters only as an error */
  private run(words: readonly CommandArgument[], options: DecodeOptions | null): Reply {
    const { node, session } = this;
    const { out } = session;
    this.checkOpen();
    const args = this.words.encode(checkWords(words));
    node.periodicWork.catchUp(node.beginBatch());
    const spec = node.dispatch.resolve(session, args);
    if (spec !== null) this.execute(spec, args);
    this.words.release();
    const { length } = out;
    const bytes = length === out.position ? out.buffer : out.take();
    const isWanted = options !== null || bytes[0] === replyTypes.ERROR;
    // The bytes stay valid until the next command, and a reply that cannot be decoded must not stay in front of it.
    out.position = 0;
    const reply = isWanted ? decodeReply(bytes, 0, length, options ?? TEXT) : null;
    out.clear();
    if (reply instanceof ReplyError) throw reply;
    return reply;
  }

  private execute(spec: CommandSpec, args: ReceivedCommand): void {
    const { node, session } = this;
    if (IS_REFUSED[spec.id])
      return node.dispatch.reject(session, spec, `ERR ${spec.name} needs a server; see startServer()`);
    const mayGrow = (spec.flags & (FLAG_DENYOOM | FLAG_RUNS_SCRIPT)) !== 0;
    if (mayGrow && !this.makeRoom(args.commandEnd))
      return node.dispatch.reject(session, spec, "OOM this command alone is larger than 'maxmemory'");
    node.dispatch.execute(session, spec, args);
    if (session.parked !== null) session.unblock(null);
    node.suspension.runToEnd();
  }

  /** Evicts ahead of a write, because the new key could be the victim afterwards. Returns false if it can never fit. */
  private makeRoom(bytes: number): boolean {
    const { keyspace, settings } = this.node;
    const restBytes = (settings.values.maxmemory || Infinity) - bytes;
    if (restBytes < 0) return false;
    keyspace.eviction.makeRoom(restBytes, neverTimeUp);
    return true;
  }
}

function neverTimeUp(): boolean {
  return false;
}
