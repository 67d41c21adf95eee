/**
 * Notes: facts about the data that no command of Redis can express.
 *
 * In a stream of commands a note is `ECHO "slotcache:<name> <text>"`. So it keeps its place among the changes, and every
 * server that does not know it runs it without an effect. In an RDB file it is an auxiliary field of that name.
 */

/** Up to which view the leftovers of moves are removed from the data; see server/moves/leftovers.ts. */
export const SWEEP_MARK = 'slotcache:swept';
/** In which views clients have changed libraries without a proxy; see server/control/local-overrides.ts. */
export const CHANGES_MARK = 'slotcache:changed';
/** The master has a view in which its group does not keep all keys; see server/direct/direct-port.ts. */
export const VIEW_NOTE = 'slotcache:view';
/** The second in which the following writes were made; see aof/times.ts. */
export const TIME_NOTE = 'slotcache:time';
/** When a consumer of a stream was last active, and last seen: key, group and consumer in hexadecimal, and the time. */
export const CONSUMER_ACTIVE = 'slotcache:active';
export const CONSUMER_SEEN = 'slotcache:seen';
/**
 * While an older replica is connected, XCFGSET and XIDMPRECORD travel as `XACK key <this group> <command> <arguments>`.
 * In the same way, DUPLICATE says that XADD IDMP has recognised a message.
 * Every server ignores an XACK for a group that it lacks. Unlike ECHO it has a key, so it follows a slot that moves.
 */
export const STREAM_NOTE = 'slotcache:note';

export function noteOf(name: string, text: string): string[] {
  return ['ECHO', `${name} ${text}`];
}
