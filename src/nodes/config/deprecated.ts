/**
 * Names that this module exported earlier. They still work; use the new ones.
 */
import { EventEmitter } from 'eventemitter3';
import type { RefusalLog } from '../../parts/peers';
import type { ConfigNodeEvents } from './config-node';

/** Members of ConfigNode under their earlier names. */
export abstract class DeprecatedConfigNode extends EventEmitter<ConfigNodeEvents> {
  abstract readonly refusals: RefusalLog;

  /** @deprecated Use `refusals`. */
  get strangers(): RefusalLog {
    return this.refusals;
  }
}
