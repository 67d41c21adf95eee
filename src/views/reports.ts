/**
 * What data nodes, proxies and the leader of the config servers tell each other about moving slots. Reports are JSON.
 */

/** In a proxy's lease renewal while its view has a move: it can hold slots back. Older proxies do not say it. */
export const HOLDS_SLOTS = 'holds-slots';

/** For WAIT, a proxy sets and deletes this key in any group. So a data node takes it even if its slot has moved. */
export const WAIT_KEY = '__slotcache:wait';

/**
 * `waiting`: for the view or the target. `prepared`: for `mayCopy`. `sealed`: the target has everything up to the hold.
 * The last three end the attempt: `broken` may succeed the next time, `overrun` with fewer slots, `refused` never.
 */
export const EXPORT_PHASES = [
  'waiting',
  'prepared',
  'copying',
  'following',
  'sealed',
  'broken',
  'overrun',
  'refused',
] as const;

/** The reply to SLOTCACHE EXPORT and SLOTCACHE SEAL. */
export interface ExportReport {
  readonly phase: (typeof EXPORT_PHASES)[number];
  readonly keys: number;
  readonly keysTotal: number;
  readonly bytes: number;
  /** Not sent yet, or not acknowledged. */
  readonly lagBytes: number;
  /** How long the target and its replicas took to confirm the last changes; -1 before the first time. */
  readonly lagMs: number;
  /** Why it waits or has failed; else ''. */
  readonly problem: string;
}

/** The reply to SLOTCACHE LEFTOVERS. */
export interface LeftoversReport {
  /** The slots that have no keys any more; '' for none. */
  readonly cleared: string;
  /** Keys that are still to be removed; -1 if unknown. */
  readonly keys: number;
  readonly problem: string;
}
