/**
 * Searches for members in an area, whose results are replied or stored as a sorted set.
 *
 * An area is covered by at most nine ranges of scores (see geo/area.ts). Each range is read from the sorted set,
 * starting at its first member. Results are collected as numbers; their names are read from the set again when they
 * are replied or stored. The destination can be the set that is searched, so a result is complete before its
 * destination is changed.
 */
import { widen } from '../../../base';
import type { Call } from '../../../parts/call';
import { propagateStored, withDraft } from '../../sorted-set/handlers/replies';
import type { SortedSet } from '../../sorted-set/sorted-set';
import { degreesText, writeDistance } from '../decimal';
import { decode } from '../geohash';
import { ASCENDING, Matches, UNSORTED } from '../matches';
import { GeoQuery, place, readQuery } from './arguments';

const query = new GeoQuery();
const matches = new Matches();

/** Buffer for the text of a distance. */
const digits = widen(new Uint8Array(32));

/**
 * Executes a search in the sorted set whose key is argument `sourceAt`.
 *
 * @param syntax BY_PLACE, BY_MEMBER or BY_OPTIONS
 * @param mayStore whether the command can store its results
 */
export function search(call: Call, sourceAt: number, syntax: number, mayStore: boolean): void {
  const set = call.readable(call.sortedSet, sourceAt);
  if (set === null) return;
  try {
    if (!readQuery(call, set, syntax, sourceAt + 1, mayStore, query)) return;
    if (set.exists) findMatches(set);
    const { count, isAny } = query;
    // COUNT without ANY means the nearest members.
    const order = count > 0 && !isAny && query.order === UNSORTED ? ASCENDING : query.order;
    const chosen = matches.inOrder(order, count > 0 ? count : matches.count);
    if (query.storeAt === 0) replyMatches(call, set, chosen);
    else storeMatches(call, set, chosen);
  } finally {
    matches.clear();
    query.area.polygon = null;
  }
}

/** Collects the members in the area, cell by cell. */
function findMatches(set: SortedSet): void {
  const { area } = query;
  const limit = query.isAny ? query.count : Infinity;
  area.cover();
  for (let i = 0; i < area.count; i++) {
    if (!set.seekScore(area.minima[i])) continue;
    const max = area.maxima[i];
    do {
      const score = set.walkScore;
      if (score >= max) break;
      const distance = area.distanceOf(decode(score, place));
      if (distance < 0) continue;
      matches.add(set.position, score, distance);
      if (matches.count === limit) return;
    } while (set.next());
  }
}

function replyMatches(call: Call, set: SortedSet, chosen: Uint32Array): void {
  const { reply, value } = call;
  const { withDistance, withHash, withPlace } = query;
  const details = Number(withDistance) + Number(withHash) + Number(withPlace);
  reply.array(chosen.length);
  for (const i of chosen) {
    if (details > 0) reply.array(1 + details);
    set.position = matches.positions[i];
    reply.bulk(set.name(value));
    if (withDistance) replyDistance(call, matches.distances[i] / query.area.unit);
    if (withHash) replyHash(call, matches.scores[i]);
    if (withPlace) replyPlace(call, matches.scores[i]);
  }
}

/** Stores the members with their scores or distances; if there are none, deletes the destination. */
function storeMatches(call: Call, set: SortedSet, chosen: Uint32Array): void {
  const { storeAt, storesDistances, area } = query;
  const { length } = chosen;
  const { changes } = call.node;
  withDraft(call, (result) => {
    result.expect(length);
    for (const i of chosen) {
      set.position = matches.positions[i];
      const score = storesDistances ? matches.distances[i] / area.unit : matches.scores[i];
      result.add(score, set.name(call.value));
    }
    if (length > 0) {
      call.replacing(storeAt, result.type);
      call.sortedSetDraft.moveTo(call.database, call.arg(storeAt));
      call.changed(length, call.spec.name === 'GEOSEARCHSTORE' ? 'geosearchstore' : 'georadiusstore', storeAt);
    } else if (call.database.delete(call.arg(storeAt))) {
      call.changed(1, 'del', storeAt);
    }
  });
  if (area.polygon !== null && call.node.changes > changes) propagateStored(call, storeAt);
  call.reply.integer(length);
}

export function replyDistance(call: Call, distance: number): void {
  call.reply.bulkAt(digits, 0, writeDistance(distance, digits));
}

/** Replies the coordinates of a score as an array of longitude and latitude. */
export function replyPlace(call: Call, score: number): void {
  const { longitude, latitude } = decode(score, place);
  call.reply.array(2);
  call.reply.spelledDouble(degreesText(longitude));
  call.reply.spelledDouble(degreesText(latitude));
}

/** Replies a score as an integer. It is above 2^53 if a coordinate has its largest value. */
function replyHash(call: Call, score: number): void {
  const hash = Math.trunc(score);
  if (Number.isSafeInteger(hash)) call.reply.integer(hash);
  else call.reply.int64(BigInt(hash));
}
