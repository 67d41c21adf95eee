/**
 * Platform: the parts of cache-admin that all others use.
 */
import type { World } from '../../base';
import type { Agents } from './hosts/agents';
import type { AdminSettings } from './settings';
import type { Store } from './store';

export interface Platform {
  readonly world: World;
  readonly settings: AdminSettings['values'];
  readonly store: Store;
  readonly agents: Agents;
  /** Aborts when the admin stops. */
  readonly stopping: AbortSignal;
}
