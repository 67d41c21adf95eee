/**
 * The types of the replacement: those of the installed ioredis, with what ioredis-mock adds to them.
 */
import type * as IORedis from 'ioredis';

interface AddedOptions {
  /** These keys are stored at once, in the database of the client and with its `keyPrefix`. */
  data?: Readonly<Record<string, unknown>>;
  /** This sets `notify-keyspace-events` of the server. */
  notifyKeyspaceEvents?: string;
}

export type RedisOptions = IORedis.RedisOptions & AddedOptions;
export type ClusterOptions = IORedis.ClusterOptions & AddedOptions & { redisOptions?: AddedOptions };

/** The keys of a client's database, without waiting. A value has the form that the option `data` takes. */
export interface ClientData {
  get(key: string): unknown;
  set(key: string, value: unknown): void;
  has(key: string): boolean;
  delete(key: string): void;
  /** Returns the keys that have the client's prefix, with that prefix. */
  keys(): string[];
  clear(): void;
}

interface AddedMembers {
  readonly data: ClientData;
  readonly connected: boolean;
}

export type RedisClient = { duplicate(override?: RedisOptions): RedisClient } & IORedis.default & AddedMembers;
export type ClusterClient = {
  duplicate(nodes?: IORedis.ClusterNode[], override?: ClusterOptions): ClusterClient;
} & IORedis.Cluster &
  AddedMembers;

type RedisArguments =
  | [address?: number | string | RedisOptions]
  | [address: number | string | undefined, options: RedisOptions]
  | [port: number, host: string, options?: RedisOptions];

export interface RedisClass {
  new (...args: RedisArguments): RedisClient;
  readonly prototype: RedisClient;
  readonly Cluster: ClusterClass;
  readonly Command: typeof IORedis.Command;
  createClient(...args: RedisArguments): RedisClient;
}

export interface ClusterClass {
  new (startupNodes: readonly IORedis.ClusterNode[], options?: ClusterOptions): ClusterClient;
  readonly prototype: ClusterClient;
}
