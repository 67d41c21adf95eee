/**
 * readThrough: loads the strings that GET and MGET miss, and stores them.
 *
 * Several gateways and workers may serve one cluster, so they agree through the cluster. Whoever loads a key holds a
 * *lease*: a second key with a random token and a short expiry. The others wait until the value is there or the lease is gone.
 *
 * A loaded value may be older than a write that came during the load. SET NX keeps a newer value. A DEL of the missing key
 * leaves no trace, so every write also deletes the lease, and a value is stored only while its lease exists.
 * A remembered absence is a lease with the token ABSENT, so each write ends that too. Clients do not see the leases.
 */
import { randomUUID } from 'node:crypto';
import { CacheError, realTimers } from '../../../../base';
import { commands } from '../../../../commands';
import { isLease, leaseOf, withoutLeases } from '../../../../parts/tenants';
import type { Reply } from '../../../../resp';
import type { Command, Middleware } from '../middleware';

type Send = Parameters<Middleware>[2];
type Loaded = string | number | Uint8Array | null | undefined;

export interface ReadThroughOptions {
  /** Returns the value of a key, whose name is decoded as UTF-8; null or undefined if there is none. */
  readonly load: (key: string, command: Command) => Loaded | Promise<Loaded>;
  /** Replaces `load`, and loads the keys that one command misses in one call, up to 1,000 of them. It returns their values in the same order. */
  readonly loadMany?: (keys: string[], command: Command) => readonly Loaded[] | Promise<readonly Loaded[]>;
  /** For so long a key without a value is not loaded again. By default each miss loads it. */
  readonly missingTtlMs?: number;
  /** The expiry of loaded values. Without it they have none. */
  readonly ttlMs?: number;
  /** Only keys that match are loaded. The default is all. */
  readonly keys?: RegExp;
}

type Options = ReadThroughOptions | (Partial<ReadThroughOptions> & Required<Pick<ReadThroughOptions, 'loadMany'>>);

const ABSENT = 'absent';
const LEASE_MS = 3000;
const RENEW_EVERY_MS = 500;
const POLL_MS = 20;
const LOADS_PER_COMMAND_MAX = 64;
const BATCH_KEYS_MAX = 1000;
const RANDOM_KEY_TRIES = 16;
/** These commands can remove a key. Their leases must be gone before they run. */
const REMOVES = new Set(
  commands.all
    .filter(({ family, name }) => family === 'generic' || family === 'scripting' || /^(?:GET)?DEL/.test(name))
    .map(({ name }) => name),
);

/**
 * Middleware that loads a missing string once, however many clients ask for it, and never stores it over a newer write.
 * @example
 * readThrough({ load: (key) => `the value of ${key}`, ttlMs: 60_000 });
 */
export function readThrough(options: Options): Middleware {
  checkReadThrough(options);
  const { keys: pattern = /^/ } = options;
  const isLoaded = (key: Buffer): boolean => !isLease(key) && key.toString().search(pattern) >= 0;
  const loads = new Map<string, Promise<Reply>>();
  /** How many commands of each client wait for loads. */
  const loading = new WeakMap<Command['client'], number>();

  /** Replaces the misses among the values of a command. */
  async function fill(command: Command, values: Reply[], send: Send): Promise<Reply[]> {
    const { client, keys } = command;
    const missing = [...keys.keys()].filter((i) => values[i] === null && isLoaded(keys[i]));
    while (missing.length > 0) {
      const part = missing.splice(0, options.loadMany === undefined ? LOADS_PER_COMMAND_MAX : BATCH_KEYS_MAX);
      const batch = new Batch(options, command, part.length);
      loading.set(client, (loading.get(client) ?? 0) + 1);
      await Promise.all(
        part.map(async (i) => (values[i] = await new Miss(options, loads, batch, keys[i], send).value())),
      ).finally(() => loading.set(client, loading.get(client)! - 1));
    }
    return values;
  }

  return async (command, next, send) => {
    const { client, inTransaction, isWrite, keys, name } = command;
    if (isWrite) {
      const ending = Promise.all(keys.filter(isLoaded).map((key) => send('DEL', leaseOf(key)))).catch(ignore);
      if (REMOVES.has(name)) await ending;
    }
    if (name === 'PSUBSCRIBE' || (name === 'SUBSCRIBE' && command.args.some((each) => each.includes('__key'))))
      client.onPush(hideEvents);
    if (inTransaction || (name !== 'GET' && name !== 'MGET')) return hideLeases(name, await next(command), send);
    const listOf = (reply: Reply): Reply[] => (name === 'GET' ? [reply] : (reply as Reply[]));
    // Behind another load of its client, `next` may wait for its turn. The keys of this command are loaded meanwhile.
    const early = loading.get(client) && keys.some(isLoaded) ? send(name, ...keys).then(listOf) : null;
    const loaded = early?.then((found) => fill(command, [...found], send));
    loaded?.catch(ignore);
    const values = listOf(await next(command)).map((value, i) => (isLease(keys[i]) ? null : value));
    if (values.includes(null)) {
      const found = await early?.catch(ignore);
      const isCovered = values.every((value, i) => value !== null || found?.[i] === null);
      const filled = await (isCovered ? loaded! : fill(command, values, send));
      for (const i of values.keys()) values[i] ??= filled[i];
    }
    // A later write of this client must not overtake the storing of a loaded value.
    if (loaded !== undefined) await loaded.catch(ignore);
    return name === 'GET' ? values[0] : values;
  };
}

function checkReadThrough(options: Options): void {
  const { keys: _keys, load, loadMany, missingTtlMs, ttlMs, ...others } = { ...options };
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new CacheError(
      'BAD_SETTING',
      `readThrough() has no option '${unknown}', only: load, loadMany, ttlMs, missingTtlMs, keys`,
    );
  const areTimes = [ttlMs, missingTtlMs].every((ms) => ms === undefined || (Number.isSafeInteger(ms) && ms > 0));
  if (typeof (loadMany ?? load) !== 'function' || !areTimes)
    throw new CacheError(
      'BAD_SETTING',
      'readThrough() takes { load } or { loadMany } as a function, and ttlMs and missingTtlMs as whole numbers above 0',
    );
}

function hideLeases(name: string, reply: Reply, send: Send, triesLeft = RANDOM_KEY_TRIES): Reply | Promise<Reply> {
  if (name === 'KEYS' || name === 'SCAN') return withoutLeases(reply);
  if (name !== 'RANDOMKEY' || !isLease(reply)) return reply;
  return triesLeft === 0 ? null : send(name).then((other) => hideLeases(name, other, send, triesLeft - 1));
}

/** The loads of one command. `loadMany` is called when each of its misses has either asked for a load, or needs none for now. */
class Batch {
  private readonly decided = new Set<Miss>();
  private asked: { readonly key: string; readonly settle: (value: Promise<Loaded>) => void }[] = [];

  constructor(
    private readonly options: Options,
    private readonly command: Command,
    private readonly size: number,
  ) {}

  async load(miss: Miss, key: string): Promise<Loaded> {
    if (this.options.loadMany === undefined) return this.options.load!(key, this.command);
    return new Promise((settle) => {
      this.asked.push({ key, settle });
      this.goOnWithout(miss);
    });
  }

  goOnWithout(miss: Miss): void {
    const { asked, decided } = this;
    decided.add(miss);
    if (decided.size < this.size || asked.length === 0) return;
    this.asked = [];
    const values = this.loadMany(asked.map(({ key }) => key));
    for (const [i, { settle }] of asked.entries()) settle(values.then((all) => all[i]));
  }

  private async loadMany(keys: string[]): Promise<readonly Loaded[]> {
    const values = await this.options.loadMany!([...keys], this.command);
    if (Array.isArray(values) && values.length === keys.length) return values as Loaded[];
    throw new TypeError('loadMany() must return an array with one value or null for each key');
  }
}

/** One request for one missing key. */
class Miss {
  private readonly token = randomUUID();
  private readonly lease: Buffer;
  private isAbsent = false;

  /** @param loads those that run in this gateway, by the tokens of their leases */
  constructor(
    private readonly options: Options,
    private readonly loads: Map<string, Promise<Reply>>,
    private readonly batch: Batch,
    private readonly key: Buffer,
    private readonly send: Send,
  ) {
    this.lease = leaseOf(key);
  }

  value(): Promise<Reply> {
    return this.find().finally(() => this.batch.goOnWithout(this));
  }

  private async find(): Promise<Reply> {
    const { key, lease, send, token } = this;
    for (;;) {
      const taken = await send('SET', lease, token, 'NX', 'PX', LEASE_MS).catch(ignoreOutage);
      // A full or unreachable group cannot store anything, but the client can still have its value.
      if (taken === undefined) return this.load();
      const holder = taken === null ? await this.holder() : token;
      if (holder === ABSENT) return null;
      // Two batches could otherwise wait for each other.
      if (holder !== token) this.batch.goOnWithout(this);
      const shared = holder === token ? this.loadUnderLease() : this.loads.get(holder);
      // Middleware may change its reply in place, so each client gets a copy.
      if (shared !== undefined) return shared.then((value) => (Buffer.isBuffer(value) ? Buffer.from(value) : value));
      await new Promise<void>((resolve) => realTimers.after(POLL_MS, resolve));
      const stored = await send('GET', key).catch(ignoreOutage);
      if (stored != null) return stored;
    }
  }

  private loadUnderLease(): Promise<Reply> {
    const { lease, loads, send, token } = this;
    const end = (): void => {
      stopRenewing();
      loads.delete(token);
    };
    // `send` fails when the command has timed out, so the lease of a load that hangs expires.
    const stopRenewing = realTimers.every(
      RENEW_EVERY_MS,
      () => void send('PEXPIRE', lease, LEASE_MS).catch(ignoreOutage).catch(end),
    );
    const loading = this.loadAndStore().finally(async () => {
      stopRenewing();
      if ((await this.holder().catch(ignore)) === token) await this.endLease().catch(ignore);
      end();
    });
    loads.set(token, loading);
    return loading;
  }

  private async endLease(): Promise<void> {
    const { isAbsent, lease, options, send, token } = this;
    if (isAbsent && options.missingTtlMs !== undefined) {
      // A write may have ended this lease since the check, and another miss may have taken a new one.
      const before = await send('SET', lease, ABSENT, 'XX', 'GET', 'PX', options.missingTtlMs).catch(ignore);
      if (Buffer.isBuffer(before) && before.toString() === token) return;
    }
    await send('DEL', lease);
  }

  private async loadAndStore(): Promise<Reply> {
    const { key, options, send, token } = this;
    // The last holder may have stored the value just now. A key of another type is missing only for MGET.
    const stored = await send('GET', key).catch((error: Error) =>
      error.message.startsWith('WRONGTYPE') ? false : ignoreOutage(error),
    );
    if (stored != null) return stored || null;
    const value = await this.load();
    if (value === null || (await this.holder()) !== token) return value;
    const expiry = options.ttlMs === undefined ? [] : ['PX', options.ttlMs];
    const answer = await send('SET', key, value, 'NX', ...expiry).catch(ignoreOutage);
    // The two keys may be in different groups, so a DEL can come between the check and the SET.
    if (answer !== null && (await this.holder()) !== token) await this.takeBack(value);
    return value;
  }

  /** Servers before Redis 8.4 cannot compare and delete in one step. */
  private async takeBack(value: Buffer): Promise<void> {
    const { key, send } = this;
    if ((await send('DELEX', key, 'IFEQ', value).catch(ignore)) !== undefined) return;
    const stored = await send('GET', key).catch(ignore);
    if (Buffer.isBuffer(stored) && stored.equals(value)) await send('DEL', key);
  }

  private async load(): Promise<Buffer | null> {
    const value = await this.batch.load(this, this.key.toString());
    this.isAbsent = value == null;
    if (value == null) return null;
    if (typeof value === 'string' || typeof value === 'number') return Buffer.from(String(value));
    if (ArrayBuffer.isView(value)) return Buffer.from(value);
    throw new TypeError('load() must return a string, a number, a Buffer or null; an object needs JSON.stringify');
  }

  private async holder(): Promise<string> {
    const token = await this.send('GET', this.lease).catch(ignoreOutage);
    return (token as Buffer | null | undefined)?.toString() ?? '';
  }
}

/** The name of the key ends the channel of a keyspace event, or is its message. */
function hideEvents(push: readonly Reply[]): readonly Reply[] | null {
  const [channel, message] = push.slice(-2);
  const isEvent = Buffer.isBuffer(channel) && Buffer.isBuffer(message) && channel.toString('latin1', 0, 5) === '__key';
  return isEvent && (isLease(channel) || isLease(message)) ? null : push;
}

/** A missing right is reported, because the gateway would otherwise never store anything, and nobody would notice. */
function ignoreOutage(error: Error): undefined {
  if ((error as CacheError).code !== 'REPLY' || error.message.startsWith('NOPERM')) throw error;
}

function ignore(): undefined {}
