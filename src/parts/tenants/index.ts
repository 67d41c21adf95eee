/**
 * tenants: how commands and replies change for a client whose keys and channels have a prefix. A gateway applies this to
 * the commands of the client, and a data node to the calls of its scripts.
 */
export {
  IDLE,
  interrupted,
  LIMIT_NAMES,
  limitIn,
  ONLY_COUNTED,
  overLimit,
  REMOVED,
  ScriptLimit,
  scriptPause,
  scriptPauseIn,
  type LimitName,
} from './limits';
export { confine, hasOnlyKeys, isHarmless, replyChangeOf, SWEEPS } from './rules';
export { NODE_REDIS_PATTERN, SENTINEL_CHANNELS, Tenant } from './tenant';
