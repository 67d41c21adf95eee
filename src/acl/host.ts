/**
 * What users and their checks need of a node and of its clients.
 */
import type { Setting, Settings, World } from '../base';
import type { CallSession, CommandCall } from '../commands';
import type { AccessControl } from './access-control';
import type { Denial } from './selector';
import { ACCESS_SETTINGS } from './settings';
import type { User } from './user';
import type { Users } from './users';

export interface AclSession extends CallSession {
  user: User;
  readonly transaction: object | null;
  readonly subscriptions: Readonly<Record<'channel' | 'pattern' | 'shard', ReadonlySet<string>>> | null;
}

export interface AclHost {
  readonly world: World;
  readonly settings: Settings<typeof ACCESS_SETTINGS & Record<'requirepass' | 'dir', Setting<string>>>;
  readonly sessions: ReadonlyMap<number, AclSession>;
  readonly statistics: { readonly denials: Record<Denial['reason'], number> };
  readonly users: Users;
  readonly access: AccessControl;
}

export type AclHandler = (call: CommandCall & { readonly node: AclHost; readonly session: AclSession }) => void;
