/**
 * ClientState: the properties and modes that a client has chosen with its commands. A Session has them.
 */
import type { User } from '../acl';
import type { ConnectionHandler } from '../net';
import type { Subscriptions, Tracker } from '../sessions';
import type { Transaction } from './transaction';
import type { Watcher } from './watch';

export class ClientState {
  name = '';
  libraryName = '';
  libraryVersion = '';
  noEvict = false;
  noTouch = false;
  /** The commands queued since MULTI; null outside a transaction. */
  transaction: Transaction | null = null;
  /** The keys of WATCH; null if there was no WATCH since the last EXEC, DISCARD or UNWATCH. */
  watcher: Watcher | null = null;
  /** Null if there are none. */
  subscriptions: Subscriptions | null = null;
  tracker: Tracker | null = null;
  isMonitor = false;
  /** Gets all further bytes, because slots arrive over this connection; see Importer. */
  diverted: ConnectionHandler['received'] | null = null;

  constructor(public user: User) {}

  get isSubscriber(): boolean {
    return this.subscriptions !== null;
  }
}
