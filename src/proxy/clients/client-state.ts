/**
 * ClientState: the properties and modes that a client has chosen with its commands. A Session has them.
 */
import type { User } from '../../acl';
import type { Subscriptions, Tracker } from '../../sessions';
import type { Transaction } from '../commands/transaction';
import type { Watch } from '../commands/watch';
import type { CacheReader } from '../reads/local-cache';
import type { ReplicaReader } from '../reads/replica-reader';
import { ReplyQueue } from './reply-queue';

/** `skip`: the next command gets no reply. `skipped`: that command has begun. */
export type ReplyMode = 'on' | 'off' | 'skip' | 'skipped';

export abstract class ClientState extends ReplyQueue {
  user: User = this.node.users.defaultUser;
  authenticated = false;
  database = 0;
  name = '';
  libraryName = '';
  libraryVersion = '';
  replyMode: ReplyMode = 'on';
  transaction: Transaction | null = null;
  watch: Watch | null = null;
  /** Null if there are none. */
  subscriptions: Subscriptions | null = null;
  tracker: Tracker | null = null;
  isMonitor = false;
  /** Null unless the client may read from replicas, or has chosen not to. */
  reader: ReplicaReader | null = null;
  /** Null unless the local cache is on. */
  cacheReader: CacheReader | null = null;
  /**
   * For WAIT, as masks of `Backend.groupBit`: the groups that it has written to, and those of them that have failed
   * over since.
   */
  writtenGroups = 0;
  lostGroups = 0;

  get isSubscriber(): boolean {
    return this.subscriptions !== null;
  }

  /** Whether no mode changes what happens to a command with a key. */
  get isPlain(): boolean {
    return (
      this.authenticated &&
      this.transaction === null &&
      this.subscriptions === null &&
      this.tracker === null &&
      this.reader === null &&
      this.replyMode === 'on'
    );
  }

  /** No reply may be outstanding. */
  setReplyMode(mode: ReplyMode): void {
    this.replyMode = mode;
    this.reply.out = this.out = mode === 'on' ? this.wire : this.node.discardedReplies;
  }

  endTransaction(): void {
    this.transaction = null;
    this.watch?.end();
    this.watch = null;
  }
}
