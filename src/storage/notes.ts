/**
 * Notes: facts about the data that no command of Redis can express.
 *
 * In a stream of commands a note is `ECHO "slotcache:<name> <text>"`. So it keeps its place among the changes, and every
 * server that does not know it runs it without an effect. In an RDB file it is an auxiliary field of that name.
 */

/** Up to which view the leftovers of moves are removed from the data; see server/moves/leftovers.ts. */
export const SWEEP_MARK = 'slotcache:swept';
/** When a consumer of a stream was last active: key, group and consumer in hexadecimal, and the time. */
export const CONSUMER_ACTIVE = 'slotcache:active';

export function noteOf(name: string, text: string): string[] {
  return ['ECHO', `${name} ${text}`];
}
