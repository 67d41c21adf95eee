/**
 * readThrough: loads the strings that GET and MGET miss, and stores them.
 *
 * Several gateways and workers may serve one cluster, so they agree through the cluster. Whoever loads a key holds a
 * *lease*: a second key with a random token and a short expiry. The others wait until the value is there or the lease is gone.
 *
 * A loaded value may be older than a write that came during the load. SET NX keeps a newer value. A DEL of the missing key
 * leaves no trace, so every write also deletes the lease, and a value is stored only while its lease exists.
 */
import { randomUUID } from 'node:crypto';
import { CacheError, realTimers } from '../../../../base';
import { commands } from '../../../../commands';
import type { Reply } from '../../../../resp';
import type { Command, Middleware } from '../middleware';

type Send = Parameters<Middleware>[2];
type Loaded = string | number | Uint8Array | null | undefined;

export interface ReadThroughOptions {
  /** Returns the value of a key, whose name is decoded as UTF-8; null or undefined if there is none. */
  readonly load: (key: string, command: Command) => Loaded | Promise<Loaded>;
  /** The expiry of loaded values. Without it they have none. */
  readonly ttlMs?: number;
  /** Only keys that match are loaded. The default is all. */
  readonly keys?: RegExp;
}

const LEASE_SUFFIX = Buffer.from(':slotcache-loading');
const LEASE_MS = 3000;
const RENEW_EVERY_MS = 500;
const POLL_MS = 20;
const LOADS_PER_COMMAND_MAX = 64;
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
export function readThrough(options: ReadThroughOptions): Middleware {
  const { keys: pattern = /^/, load, ttlMs, ...others } = { ...options };
  const [unknown] = Object.keys(others);
  if (unknown !== undefined)
    throw new CacheError('BAD_SETTING', `readThrough() has no option '${unknown}', only: load, ttlMs, keys`);
  if (typeof load !== 'function' || (ttlMs !== undefined && !(Number.isSafeInteger(ttlMs) && ttlMs > 0)))
    throw new CacheError(
      'BAD_SETTING',
      'readThrough() takes { load } as a function, and ttlMs as a whole number above 0',
    );
  const isLoaded = (key: Buffer): boolean => key.toString().search(pattern) >= 0;
  const loads = new Map<string, Promise<Reply>>();
  return async (command, next, send) => {
    const { inTransaction, isWrite, keys, name } = command;
    if (isWrite) {
      const ending = Promise.all(keys.filter(isLoaded).map((key) => send('DEL', leaseOf(key)))).catch(ignore);
      if (REMOVES.has(name)) await ending;
    }
    const reply = await next(command);
    if (inTransaction || (name !== 'GET' && name !== 'MGET')) return reply;
    const values = name === 'GET' ? [reply] : (reply as Reply[]);
    const missing = [...keys.keys()].filter((i) => values[i] === null && isLoaded(keys[i]));
    const fill = async (i: number) => (values[i] = await new Miss(options, loads, command, keys[i], send).value());
    while (missing.length > 0) await Promise.all(missing.splice(0, LOADS_PER_COMMAND_MAX).map(fill));
    return name === 'GET' ? values[0] : values;
  };
}

/** One request for one missing key. */
class Miss {
  private readonly token = randomUUID();
  private readonly lease: Buffer;

  /** @param loads those that run in this gateway, by the tokens of their leases */
  constructor(
    private readonly options: ReadThroughOptions,
    private readonly loads: Map<string, Promise<Reply>>,
    private readonly command: Command,
    private readonly key: Buffer,
    private readonly send: Send,
  ) {
    this.lease = leaseOf(key);
  }

  async value(): Promise<Reply> {
    const { key, lease, send, token } = this;
    for (;;) {
      const taken = await send('SET', lease, token, 'NX', 'PX', LEASE_MS).catch(ignoreOutage);
      // A full or unreachable group cannot store anything, but the client can still have its value.
      if (taken === undefined) return this.load();
      const shared = taken === null ? this.loads.get(await this.holder()) : this.loadUnderLease();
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
      if ((await this.holder().catch(ignore)) === token) await send('DEL', lease).catch(ignore);
      end();
    });
    loads.set(token, loading);
    return loading;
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
    const value = await this.options.load(this.key.toString(), this.command);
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

function leaseOf(key: Buffer): Buffer {
  return Buffer.concat([key, LEASE_SUFFIX]);
}

/** A missing right is reported, because the gateway would otherwise never store anything, and nobody would notice. */
function ignoreOutage(error: Error): undefined {
  if ((error as CacheError).code !== 'REPLY' || error.message.startsWith('NOPERM')) throw error;
}

function ignore(): undefined {}
