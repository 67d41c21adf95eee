/**
 * SessionHost: what a session uses of its node. A DataNode is one.
 *
 * The interface keeps Session independent of the rest of the node, and lets a Replayer run the commands of a file or of
 * a master through the same class.
 */
import type { Users } from '../../parts/acl';
import type { Output, World } from '../../base';
import type { Blocking, Parked } from '../../parts/call';
import type { CommandSpec } from '../../commands';
import type { Turn } from '../../net';
import type { Feeds, ReplicaFeed } from '../../parts/replication';
import type { ClientMemory } from '../../parts/sessions';
import type { CommandBatch, ProtocolLimits, ReceivedCommand } from '../../resp';
import type { Keyspace } from '../../storage';
import type { Throttle } from './memory/throttle';
import type { ReplyGate } from './replies/reply-gate';
import type { Session } from './session';
import type { ServerSettings } from './settings';
import type { Statistics } from './statistics';
import type { Watches } from './watch';

/** Runs the commands of sessions; see Dispatch. */
interface CommandRunner {
  resolve(session: Session, args: ReceivedCommand): CommandSpec | null;
  execute(session: Session, spec: CommandSpec, args: ReceivedCommand): void;
  reject(session: Session, spec: CommandSpec, error: string): void;
  retry(session: Session, parked: Parked): void;
  timedOut(session: Session, parked: Parked, replyStart: number): void;
}

export interface SessionHost {
  readonly world: World;
  readonly users: Pick<Users, 'clientLimits' | 'defaultUser'>;
  readonly settings: ServerSettings;
  readonly memory: { readonly clients: ClientMemory };
  readonly throttle: Pick<Throttle, 'holds' | 'isActive'>;
  readonly limits: ProtocolLimits;
  readonly keyspace: Keyspace;
  readonly statistics: Statistics;
  readonly pushes: { flush(): void };
  readonly clusterClients: { readonly messages: { sessionEnding(session: Session): void } } | null;
  readonly journal: { readonly isPending: boolean };
  /** The number of changes to the data. */
  readonly changes: number;
  readonly turn: Turn;
  readonly dispatch: CommandRunner;
  readonly blocking: Blocking;
  readonly watches: Watches;
  readonly replyGate: ReplyGate;
  readonly heldTakes: { clientLeft(session: Session): void; connectionEnds(session: Session): void };
  readonly replication: { readonly feeds: Feeds; readonly syncs: { disconnected(feed: ReplicaFeed): void } };
  /** The commands that were parsed together and are running now. */
  readonly batch: CommandBatch;
  /** Sessions with a command that CLIENT PAUSE, or another pause, holds back. */
  readonly paused: Set<Session>;
  /** Receives the replies that CLIENT REPLY turned off. */
  readonly discardedReplies: Output;
  /** Called before the commands of one read run. Returns the monotonic time. */
  beginBatch(): number;
  endBatch(): void;
  isPausedFor(session: Session, spec: CommandSpec, args: ReceivedCommand): boolean;
  resumeLater(session: Session): void;
  checkOutputLimit(session: Session): void;
  requiresPassword(): boolean;
  endPushes(session: Session): void;
  sessionClosed(session: Session): void;
}
