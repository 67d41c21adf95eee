/**
 * The replacement in the shape of the module ioredis: a class that has all other exports as its properties.
 */
import { CacheError } from '../../base';
import type { TestServer } from '../test-server';
import { defineFields, hostOf, MemoryCluster, MemoryRedis } from './clients';
import {
  AbstractConnector,
  Command,
  CommandTimeoutDuringMaintenanceError,
  MaxRetriesPerRequestError,
  Pipeline,
  ReplyError,
  ScanStream,
  SentinelConnector,
  SentinelIterator,
  SocketTimeoutDuringMaintenanceError,
  WatchError,
} from './original';
import type { ClusterClass, ClusterClient, RedisClass, RedisClient } from './types';

/** The cluster client of ioredis, connected to one server in this process. */
export const Cluster = MemoryCluster as unknown as ClusterClass;
export type Cluster = ClusterClient;

/**
 * The client of ioredis, connected to a server in this process. Clients with the same host and port share a server.
 * @example
 * const redis = new Redis({ data: { greeting: 'hello' } });
 */
export const Redis = defineFields(MemoryRedis, {
  default: MemoryRedis,
  Redis: MemoryRedis,
  AbstractConnector,
  Cluster,
  Command,
  CommandTimeoutDuringMaintenanceError,
  MaxRetriesPerRequestError,
  Pipeline,
  ReplyError,
  ScanStream,
  SentinelConnector,
  SentinelIterator,
  SocketTimeoutDuringMaintenanceError,
  WatchError,
  print,
  serverOf,
}) as unknown as RedisClass;
export type Redis = RedisClient;

/**
 * Returns the server behind a client, for its time, its faults and its snapshots.
 * @throws CacheError BAD_SETTING for a client of the real ioredis
 * @example
 * serverOf(redis).fail({ command: 'GET', times: 1 });
 */
export function serverOf(client: { readonly options: object }): TestServer {
  if (!('unsentEvents' in Object(client)))
    throw new CacheError('BAD_SETTING', 'serverOf() takes a client of slotcache/testing/ioredis; is ioredis mocked?');
  return hostOf(client).server;
}

/** A callback that logs the result of a command. */
export function print(error: Error | null | undefined, reply?: unknown): void {
  console.log(error ? `Error: ${String(error)}` : `Reply: ${String(reply)}`);
}
