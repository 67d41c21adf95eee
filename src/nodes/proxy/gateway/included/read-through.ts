/**
 * readThrough: loads the strings that GET and MGET miss, and stores them.
 *
 * Several gateways and workers may serve one cluster, so they agree through leases in it (parts/loading). Clients do not see those.
 */
import { CacheError } from '../../../../base';
import { commands } from '../../../../commands';
import { isLease, leaseOf, Miss, withoutLeases, type Loader } from '../../../../parts/loading';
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
  /** Only keys that match are loaded, with or without the prefix of their tenant. The default is all. */
  readonly keys?: RegExp;
}

type Options = ReadThroughOptions | (Partial<ReadThroughOptions> & Required<Pick<ReadThroughOptions, 'loadMany'>>);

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
  const isLoaded = (key: Buffer, { prefix }: Command): boolean => {
    const name = key.toString();
    return (
      !isLease(key) &&
      (name.search(pattern) >= 0 || (prefix !== undefined && name.slice(prefix.length).search(pattern) >= 0))
    );
  };
  const loads = new Map<string, Promise<Reply | undefined>>();
  /** How many commands of each client wait for loads. */
  const loading = new WeakMap<Command['client'], number>();

  /**
   * Replaces the misses among the values of a command. It sends as the gateway, because a user who may read a key need not be
   * allowed to store it, or to see its lease.
   */
  async function fill(command: Command, values: Reply[], send: Send): Promise<Reply[]> {
    const { client, keys } = command;
    const missing = [...keys.keys()].filter((i) => values[i] === null && isLoaded(keys[i], command));
    const rules = { ...options, isOverdue: () => send.exchange?.hasTimedOut === true };
    while (missing.length > 0) {
      const part = missing.splice(0, options.loadMany === undefined ? LOADS_PER_COMMAND_MAX : BATCH_KEYS_MAX);
      const batch = new Batch(options, command, part.length);
      loading.set(client, (loading.get(client) ?? 0) + 1);
      await Promise.all(
        part.map(async (i) => (values[i] = await new Miss(rules, loads, batch, keys[i], send.asGateway).value())),
      ).finally(() => loading.set(client, loading.get(client)! - 1));
    }
    return values;
  }

  return async (command, next, send) => {
    const { client, inTransaction, isWrite, keys, name } = command;
    if (isWrite) {
      const ending = Promise.all(
        keys.filter((key) => isLoaded(key, command)).map((key) => send.asGateway('DEL', leaseOf(key))),
      ).catch(() => undefined);
      if (REMOVES.has(name)) await ending;
    }
    if (name === 'PSUBSCRIBE' || (name === 'SUBSCRIBE' && command.args.some((each) => each.includes('__key'))))
      client.onPush(hideEvents);
    if (inTransaction || (name !== 'GET' && name !== 'MGET')) return hideLeases(name, await next(command), send);
    const listOf = (reply: Reply): Reply[] => (name === 'GET' ? [reply] : (reply as Reply[]));
    // Behind another load of its client, `next` may wait for its turn. The keys of this command are loaded meanwhile.
    const early =
      loading.get(client) && keys.some((key) => isLoaded(key, command)) ? send(name, ...keys).then(listOf) : null;
    const loaded = early?.then((found) => fill(command, [...found], send));
    loaded?.catch(() => undefined);
    const values = listOf(await next(command)).map((value, i) => (isLease(keys[i]) ? null : value));
    if (values.includes(null)) {
      const found = await early?.catch(() => undefined);
      const isCovered = values.every((value, i) => value !== null || found?.[i] === null);
      const filled = await (isCovered ? loaded! : fill(command, values, send));
      for (const i of values.keys()) values[i] ??= filled[i];
    }
    // A later write of this client must not overtake the storing of a loaded value.
    if (loaded !== undefined) await loaded.catch(() => undefined);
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
class Batch implements Loader {
  private readonly decided = new Set<Miss>();
  private asked: { readonly key: string; readonly settle: (value: Promise<Loaded>) => void }[] = [];

  constructor(
    private readonly options: Options,
    private readonly command: Command,
    private readonly size: number,
  ) {}

  async load(miss: Miss, key: Buffer): Promise<Buffer | null> {
    const value = await this.ask(miss, key.toString());
    if (value == null) return null;
    if (typeof value === 'string' || typeof value === 'number') return Buffer.from(String(value));
    if (ArrayBuffer.isView(value)) return Buffer.from(value);
    throw new TypeError('load() must return a string, a number, a Buffer or null; an object needs JSON.stringify');
  }

  private async ask(miss: Miss, key: string): Promise<Loaded> {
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

/** The name of the key ends the channel of a keyspace event, or is its message. */
function hideEvents(push: readonly Reply[]): readonly Reply[] | null {
  const [channel, message] = push.slice(-2);
  const isEvent = Buffer.isBuffer(channel) && Buffer.isBuffer(message) && channel.toString('latin1', 0, 5) === '__key';
  return isEvent && (isLease(channel) || isLease(message)) ? null : push;
}
