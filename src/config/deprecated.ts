/**
 * Names that this module exported earlier. They still work; use the new ones.
 */
import { EventEmitter } from 'eventemitter3';
import type { ClusterStatus } from './api/cluster-status';
import type { ConfigNodeEvents } from './config-node';
import type { ForwardedRequest } from './control-host';
import type { ForkPoint } from './state/records';
import type { RefusalLog } from './peers/refusal-log';

/** @deprecated Use `ForwardedRequest`. */
export type PassedRequest = ForwardedRequest;
/** @deprecated Use `ForkPoint`. */
export type Parting = ForkPoint;
/** @deprecated Use `ClusterStatus`. */
export type Scene = ClusterStatus;

/** Members of ConfigNode under their earlier names. */
export abstract class DeprecatedConfigNode extends EventEmitter<ConfigNodeEvents> {
  abstract readonly refusals: RefusalLog;

  /** @deprecated Use `refusals`. */
  get strangers(): RefusalLog {
    return this.refusals;
  }
}
