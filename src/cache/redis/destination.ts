/**
 * Destination: the server of one project for `openRedis`, its relay and `slotcache run`. It leads each new connection to the present
 * master, and logs it in.
 */
import type { SharedCacheOptions } from '../options';
import type { Place } from '../place';
import { LocalDestination } from './local-destination';
import type { Passage } from './passage';
import { RemoteDestination } from './remote-destination';

export interface Destination {
  /** The database of the project. */
  readonly database: number;
  /** The user and the password at the server; null if it needs none. */
  readonly login: readonly [user: string, password: string] | null;
  /** Rejects for a mistake in the setup. */
  open(): Promise<void>;
  /** Rejects if no server can be reached. */
  connect(passage: Passage): Promise<void>;
  close(): void;
}

/** It can be sent to another thread. */
export interface DestinationOptions extends Place {
  readonly tls?: SharedCacheOptions['tls'];
  /** The database that another thread has claimed for the project. */
  readonly claimed?: number | undefined;
}

/** @throws CacheError BAD_SETTING, FILE_FAILED */
export function destinationOf(options: DestinationOptions): LocalDestination | RemoteDestination {
  return options.url === undefined ? new LocalDestination(options) : new RemoteDestination(options.url, options);
}
