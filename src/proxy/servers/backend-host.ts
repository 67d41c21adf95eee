/**
 * What a backend needs of its proxy.
 */
import type { World } from '../../base';
import type { Histogram } from '../../metrics';
import type { Turn } from '../../net';
import type { Backend } from './backend';
import type { Dial } from './link';
import type { ProxySettings } from '../settings';

export interface BackendHost {
  readonly durations?: Histogram | null;
  readonly world: World;
  readonly settings: ProxySettings;
  readonly turn: Turn;
  readonly dial: Dial;
  /** Announces activity in this turn; returns the time at which the turn began, monotonic ms. */
  beginTurn(): number;
  /** Whether commands may be sent at all. A proxy that follows config servers needs a lease for that. */
  readonly mayServe: boolean;
  /** Whether views come from config servers, so that a broken server may be replaced. */
  readonly isFollower: boolean;
  resumeParked(): void;
  backendClosed(backend: Backend): void;
}
