/**
 * ClientState: the properties and modes that a client has chosen with its commands. A Session has them.
 */
import { decodeUtf8 } from '../../../base';
import type { Admission, User } from '../../../parts/acl';
import { clientLine } from '../../../commands';
import { Subscriptions, type TopicKind, type Tracker } from '../../../parts/sessions';
import type { Transaction, Watch } from '../commands/transaction';
import type { ClientRole } from '../discovery/card';
import type { ProxyNode } from '../proxy-node';
import { CacheReader } from '../reads/local-cache';
import { ReplicaReader } from '../reads/replica-reader';
import { SHARED_PAIR, type Lane } from '../servers/lanes';
import { GroupSet } from './group-set';
import { ReplyQueue } from './reply-queue';
import type { Session } from './session';
import { CREDIT_KEYS } from '../../../parts/views';

/** `skip`: the next command gets no reply. `skipped`: that command has begun. */
export type ReplyMode = 'on' | 'off' | 'skip' | 'skipped';

export abstract class ClientState extends ReplyQueue {
  user: User = this.node.users.defaultUser;
  authenticated = false;
  /** @internal */
  admission: Admission | null = null;
  /** The user that the login of a gateway has just admitted, or null. It is undefined if no gateway has the session. */
  admittedUser?: User | null = undefined;
  database = 0;
  name = '';
  libraryName = '';
  libraryVersion = '';
  replyMode: ReplyMode = 'on';
  transaction: Transaction | null = null;
  watch: Watch | null = null;
  /** Its subscriptions; null if there are none. */
  subscriptions: Subscriptions | null = null;
  tracker: Tracker | null = null;
  /** It is null unless the client may read from replicas, or has chosen not to. */
  reader: ReplicaReader | null = null;
  /** It is null unless the local cache is on. */
  cacheReader: CacheReader | null = null;
  /** For WAIT: the groups that it has written to, and whether the master of one of them was lost since. */
  readonly writtenGroups = new GroupSet();
  mayHaveLostWrites = false;
  /** Commands in flight may have to be repeated, so the next one must wait for their replies. */
  needsBarrier = false;
  /** Lines of ACL LIST by which middleware limits the present script. Each begins with a line feed. */
  scriptLimits = '';
  /** @internal The client for which this session runs the commands that middleware adds. */
  actsFor: Session | null = null;
  /** @internal The keys of its DELs that no server has been told of; see servers/senders.ts. */
  private uncreditedKeys = 0;
  /** @internal Whether another proxy has opened it, to pass CLIENT LIST or CLIENT KILL on. */
  isSibling = false;
  /** The pair of lanes that its commands take. */
  pair = SHARED_PAIR;
  /** If it has connected to `zone-port`: whether it is in the zone of this proxy, or may be a guest from another one. */
  zoneStatus: 'local' | 'guest' | null = null;

  /** @param role that of the port to which the client has connected */
  constructor(
    node: ProxyNode,
    readonly role: ClientRole | null,
  ) {
    super(node);
  }

  noteZone(status: 'local' | 'guest'): void {
    this.zoneStatus = status;
  }

  get mode(): 'sentinel' | null {
    return this.role === 'sentinel' ? this.role : null;
  }

  get lane(): Lane {
    return this.pair + this.reply.protocol;
  }

  get isSubscriber(): boolean {
    return this.subscriptions !== null;
  }

  get isMonitor(): boolean {
    return this.node.tracing.monitors.has(this);
  }

  /** Whether no mode changes what happens to a command with a key. */
  get isPlain(): boolean {
    return (
      this.authenticated &&
      !this.needsBarrier &&
      this.transaction === null &&
      this.subscriptions === null &&
      this.tracker === null &&
      this.reader === null &&
      this.role === null &&
      this.replyMode === 'on'
    );
  }

  /** No reply may be outstanding. */
  setReplyMode(mode: ReplyMode): void {
    this.replyMode = mode;
    this.replyInto(mode === 'on' ? this.wire : this.node.discardedReplies);
  }

  /** The command whose reply is skipped has begun. Its reply may still come, so the output stays. */
  noteSkipped(): void {
    if (this.replyMode === 'skip') this.replyMode = 'skipped';
  }

  /** @internal */
  noteSibling(): void {
    this.isSibling = true;
  }

  /** @internal */
  actFor(client: Session): void {
    this.actsFor = client;
  }

  /** @internal Counts the keys of a DEL. Returns the count once it is worth a note to the servers, and else 0. */
  countDeleted(keys: number): number {
    const count = this.uncreditedKeys + keys;
    this.uncreditedKeys = count < CREDIT_KEYS ? count : 0;
    return count - this.uncreditedKeys;
  }

  admit(user: User | null): void {
    this.admittedUser = user;
  }

  select(database: number, user = this.user): void {
    this.database = database;
    this.user = user;
  }

  /** No command may be in flight, or later ones could overtake it. */
  moveTo(pair: number): void {
    this.pair = pair;
  }

  raiseBarrier(): void {
    this.needsBarrier = true;
  }

  /** The master of this group may have lost its last writes. */
  noteLoss(group: number): void {
    this.mayHaveLostWrites ||= this.writtenGroups.has(group);
  }

  ensureReader(this: Session): ReplicaReader {
    return (this.reader ??= new ReplicaReader(this));
  }

  ensureCacheReader(): CacheReader {
    return (this.cacheReader ??= new CacheReader());
  }

  subscribe(kind: TopicKind, name: string): void {
    (this.subscriptions ??= new Subscriptions())[kind].add(name);
  }

  unsubscribe(kind: TopicKind, name: string): void {
    this.subscriptions?.[kind].delete(name);
    if (this.subscriptions?.isEmpty === true) this.subscriptions = null;
  }

  beginTransaction(transaction: Transaction): void {
    this.transaction = transaction;
  }

  beginWatch(watch: Watch): void {
    this.watch = watch;
  }

  endTransaction(): void {
    this.transaction = null;
    this.watch?.end();
    this.watch = null;
  }
}

/** Returns a session's reply to CLIENT INFO. It has only Redis' fields, because go-redis refuses any other. */
export function clientInfoLine(session: Session, nowMs: number): string {
  const { connection } = session;
  return clientLine(session, {
    nowMs,
    flags: flagsOf(session),
    database: session.database,
    waitingCount: session.tickets.length,
    waitingBytes: session.keptBytes + connection.unsentBytes,
    redirect: session.tracker?.redirect ?? -1,
    user: decodeUtf8(session.user.name),
  });
}

function flagsOf(session: Session): string {
  const flags = {
    O: session.isMonitor,
    P: session.isSubscriber,
    x: session.transaction !== null,
    b: session.parkedCommand !== null || session.blocked !== null,
    t: session.tracker !== null,
    c: session.closing,
    U: session.connection.localAddress.startsWith('/'),
    r: session.reader?.policy === 'nearest',
  };
  return Object.entries(flags)
    .map(([letter, isSet]) => (isSet ? letter : ''))
    .join('');
}
