/**
 * ScriptPlace: the keys that a server of fixed groups has. No config server tells it, so a proxy does, before its scripts.
 */
import * as v from 'valibot';
import { isPlainObject, readJson, type Parsed } from '../../base';
import type { DatabaseEntry } from '../../slots';

export type ScriptPlace = Parsed<typeof PLACE>;
const PLACE = v.object({
  /** The first and the last slot of each range. Null if a program routes the keys, so that only declared ones are known to be here. */
  slots: v.nullable(v.array(v.tuple([v.number(), v.number()]))),
  rules: v.array(v.string()),
  // `DatabaseModes` checks the entries.
  databases: v.array(v.custom<DatabaseEntry>(isPlainObject)),
});

const CALLER_NAME = /^place:([\da-f]+)$/;

/** The error begins with the words of Redis Cluster. Some frameworks catch it, and then send the command themselves. */
export const NON_LOCAL_KEY = 'ERR Script attempted to access a non local key in a cluster node';

/** A line for SLOTCACHE CALLER. To an older data node this is a user with all rights, so it changes nothing there. */
export function callerLineOf(place: ScriptPlace): string {
  return `\nuser place:${Buffer.from(JSON.stringify(place)).toString('hex')} ~* &* +@all`;
}

/**
 * Returns null if this is not the name of a user in such a line.
 * @throws CacheError BAD_MESSAGE
 */
export function placeOfCaller(name: string): ScriptPlace | null {
  const hex = CALLER_NAME.exec(name)?.[1];
  return hex === undefined ? null : readJson(PLACE, Buffer.from(hex, 'hex').toString(), 'the place');
}
