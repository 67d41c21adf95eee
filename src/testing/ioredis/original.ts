/**
 * The parts of the user's own ioredis, version 5 or 6.
 *
 * The name 'ioredis' and its main file are what a test replaces, so the parts are taken from their own files. They are
 * loaded by `require`, which an alias of Vite does not touch.
 */
import type { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import type * as IORedis from 'ioredis';
import { CacheError } from '../../base';
import type { RedisOptions } from './types';

/** The members of a client that the replacement uses. The declarations of ioredis call most of them private. */
export interface OriginalClient extends EventEmitter {
  options: RedisOptions;
  status: string;
  isCluster: boolean;
  readonly manuallyClosing?: boolean;
  connector: unknown;
  readonly condition?: { readonly select: number; readonly protocol?: number; readonly replyMapping?: string };
  readonly commandQueue: { readonly length: number };
  parseOptions(...args: unknown[]): void;
  connect(callback?: unknown): Promise<void>;
  disconnect(reconnect?: boolean): void;
  sendCommand(command: IORedis.Command, stream?: unknown): unknown;
  pipeline(...args: unknown[]): object;
  multi(...args: unknown[]): object;
  resetCommandQueue(): void;
  flushOfflineQueue(): void;
  silentEmit(event: string, argument: unknown): void;
}

const MAIN_CLASS = 'ioredis/built/Redis.js';
const load = createRequire(import.meta.url);
const loadBeside = findIoredis();

function findIoredis(): NodeJS.Require | null {
  try {
    return createRequire(load.resolve(MAIN_CLASS));
  } catch {
    return null;
  }
}

/** This stands for each class if there is no ioredis, so that every entry point of the package can be imported. */
function Missing(): never {
  throw new CacheError('BAD_SETTING', 'slotcache/testing/ioredis needs ioredis 5 or 6: run npm install ioredis');
}

function part(path: string, name = 'default'): never {
  return (loadBeside === null ? Missing : loadBeside(path)[name]) as never;
}

export const OriginalRedis: new (...args: unknown[]) => OriginalClient = part('./Redis.js');
export const DataHandler: new (client: OriginalClient, options: object) => unknown = part('./DataHandler.js');
export const readyHandler: (client: OriginalClient, flushOfflineQueue: () => void) => () => void = part(
  './redis/event_handler.js',
  'readyHandler',
);

export const Command: typeof IORedis.Command = part('./Command.js');
export type Command = IORedis.Command;
export const Pipeline: typeof IORedis.Pipeline = part('./Pipeline.js');
export type Pipeline = IORedis.Pipeline;
export const ScanStream: typeof IORedis.ScanStream = part('./ScanStream.js');
export type ScanStream = IORedis.ScanStream;
export const AbstractConnector: typeof IORedis.AbstractConnector = part('./connectors/AbstractConnector.js');
export const SentinelConnector: typeof IORedis.SentinelConnector = part('./connectors/SentinelConnector/index.js');
export const SentinelIterator: typeof IORedis.SentinelIterator = part(
  './connectors/SentinelConnector/SentinelIterator.js',
);
export const ReplyError: new (message: string) => Error = part('redis-errors', 'ReplyError');

type ErrorClass = new (...args: unknown[]) => Error;
// Each is undefined with a version of ioredis that lacks it.
export const CommandTimeoutDuringMaintenanceError: ErrorClass = part(
  './errors/index.js',
  'CommandTimeoutDuringMaintenanceError',
);
export const MaxRetriesPerRequestError: ErrorClass = part('./errors/index.js', 'MaxRetriesPerRequestError');
export const SocketTimeoutDuringMaintenanceError: ErrorClass = part(
  './errors/index.js',
  'SocketTimeoutDuringMaintenanceError',
);
export const WatchError: ErrorClass = part('./errors/index.js', 'WatchError');
