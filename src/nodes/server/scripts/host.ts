/**
 * ScriptHost: what scripts use of their node. A DataNode is one.
 */
import type { AccessControl, Users } from '../../../parts/acl';
import type { World } from '../../../base';
import type { Blocking } from '../../../parts/call';
import type { CommandSpec } from '../../../commands';
import type { Turn } from '../../../net';
import type { ReceivedCommand } from '../../../resp';
import type { Journal, Keyspace } from '../../../storage';
import type { BackgroundTasks } from '../background-tasks';
import type { Dismissals } from '../direct/dismissals';
import type { Gate } from '../gate';
import type { ScriptKeys } from '../moves/script-keys';
import type { Pauses } from '../pauses';
import type { Session } from '../session';
import type { ServerSettings } from '../settings';
import type { RenamedCommands } from '../settings/renamed-commands';
import type { Statistics } from '../statistics';
import type { Quotas } from '../quotas/quotas';
import type { Tracing } from '../tracing/tracing';
import type { Transaction } from '../transaction';
import type { Libraries } from './library-codes';

export interface ScriptHost {
  readonly world: World;
  readonly settings: ServerSettings;
  readonly keyspace: Keyspace;
  readonly journal: Journal;
  readonly statistics: Statistics;
  readonly tracing: Tracing;
  readonly access: AccessControl;
  readonly users: Users;
  readonly memory: { usedBytes(): number };
  readonly quotas: Pick<Quotas, 'guard'> | null;
  readonly moves: { readonly scriptKeys: ScriptKeys } | null;
  readonly directPort: { readonly dismissals: Pick<Dismissals, 'noteCommand'> } | null;
  readonly blocking: Blocking;
  readonly pauses: Pauses;
  readonly tasks: BackgroundTasks;
  readonly turn: Turn;
  /** When the first command of this turn began (monotonic ms). */
  readonly turnStartMs: number;
  readonly states: Gate;
  readonly gate: Gate | null;
  readonly quorum: { readonly keys: { addAll(offset: number): void } } | null;
  readonly persistence: { functions: Libraries };
  readonly replication: {
    readonly feeds: { readonly hasBacklog: boolean };
    readonly replicaRole: { setPaused(isPaused: boolean): void };
    updateStates(): void;
  };
  readonly dispatch: {
    readonly renames: RenamedCommands | null;
    executeForScript(session: Session, spec: CommandSpec, args: ReceivedCommand): void;
    runQueued(session: Session, transaction: Transaction): void;
    holdReply(session: Session, replyStart: number): void;
    holdUntil(session: Session, replyStart: number, offset: number): void;
  };
  beginBatch(): number;
  endBatch(): void;
}
