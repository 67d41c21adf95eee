/**
 * Geo commands: coordinates as scores of sorted sets (see geo/geohash.ts). Searches are in search.ts.
 */
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { fixedWord } from '../../../storage';
import { ADD_IF_MISSING, ADD_IF_PRESENT, ADDED, UPDATED } from '../../sorted-set/sorted-set';
import type { geo } from '../commands';
import { hasCertainDigits } from '../decimal';
import { distanceBetween, ESTIMATE_ERROR, estimateDistance } from '../distance';
import { decode, encode, Place, TEXT_LENGTH, writeText } from '../geohash';
import { BY_MEMBER, BY_OPTIONS, BY_PLACE, place, readPlace, readUnit } from './arguments';
import { replyDistance, replyPlace, search } from './search';

const ZADD = fixedWord('ZADD');

/** Arguments for each member: longitude, latitude, name. */
const WORDS_PER_MEMBER = 3;

const otherPlace = new Place();
/** Buffer for a textual geohash. */
const text = new Uint8Array(TEXT_LENGTH);

export const geoHandlers: Handlers<typeof geo, Handler> = {
  GEOADD(call) {
    let flags = 0;
    let countsChanged = false;
    let first = 2;
    for (; first < call.argc; first++) {
      const option = call.arg(first);
      if (option.is('nx')) flags |= ADD_IF_MISSING;
      else if (option.is('xx')) flags |= ADD_IF_PRESENT;
      else if (option.is('ch')) countsChanged = true;
      else break;
    }
    const words = call.argc - first;
    if (words === 0 || words % WORDS_PER_MEMBER !== 0) return call.syntaxError();
    if (flags === (ADD_IF_MISSING | ADD_IF_PRESENT)) return call.syntaxError();
    for (let i = first; i < call.argc; i += WORDS_PER_MEMBER) if (!readPlace(call, i)) return;
    const set = call.writable(call.sortedSet, 1);
    if (set === null) return;
    if (set.exists || (flags & ADD_IF_PRESENT) === 0) set.expect(words / WORDS_PER_MEMBER);
    let added = 0;
    let updated = 0;
    for (let i = first; i < call.argc; i += WORDS_PER_MEMBER) {
      readPlace(call, i);
      const outcome = set.add(encode(place.longitude, place.latitude), call.arg(i + 2), flags);
      if (outcome === ADDED) added++;
      else if (outcome === UPDATED) updated++;
    }
    if (call.isPropagating && added + updated > 0) propagateScores(call, first);
    call.changed(added + updated, 'zadd');
    call.reply.integer(countsChanged ? added + updated : added);
  },

  GEODIST(call) {
    if (call.argc > 5) return call.syntaxError();
    const unit = call.argc === 5 ? readUnit(call, 4) : 1;
    if (Number.isNaN(unit)) return;
    const set = call.readable(call.sortedSet, 1);
    if (set === null) return;
    const score = set.scoreOf(call.arg(2));
    const otherScore = set.scoreOf(call.arg(3));
    if (Number.isNaN(score) || Number.isNaN(otherScore)) return call.reply.null();
    const from = decode(score, place);
    const to = decode(otherScore, otherPlace);
    const estimate = estimateDistance(from, to) / unit;
    if (hasCertainDigits(estimate, ESTIMATE_ERROR)) return replyDistance(call, estimate);
    replyDistance(call, distanceBetween(from.longitude, from.latitude, to.longitude, to.latitude) / unit);
  },

  GEOHASH(call) {
    forEachScore(call, (score) => {
      if (Number.isNaN(score)) return call.reply.null();
      writeText(decode(score, place), text);
      call.reply.bulkAt(text, 0, TEXT_LENGTH);
    });
  },

  GEOPOS(call) {
    forEachScore(call, (score) => {
      if (Number.isNaN(score)) call.reply.nullArray();
      else replyPlace(call, score);
    });
  },

  GEORADIUS: (call) => search(call, 1, BY_PLACE, true),
  GEORADIUSBYMEMBER: (call) => search(call, 1, BY_MEMBER, true),
  GEORADIUSBYMEMBER_RO: (call) => search(call, 1, BY_MEMBER, false),
  GEORADIUS_RO: (call) => search(call, 1, BY_PLACE, false),
  GEOSEARCH: (call) => search(call, 1, BY_OPTIONS, false),
  GEOSEARCHSTORE: (call) => search(call, 2, BY_OPTIONS, true),
};

/**
 * Propagates a GEOADD as a ZADD with scores; the members begin at argument `first`. Scores have 52 bits and are
 * therefore exact as text.
 */
function propagateScores(call: Call, first: number): void {
  const entry = call.propagate(first + ((call.argc - first) / WORDS_PER_MEMBER) * 2).fixed(ZADD);
  for (let i = 1; i < first; i++) entry.word(call.arg(i));
  for (let i = first; i < call.argc; i += WORDS_PER_MEMBER) {
    readPlace(call, i);
    entry.integer(encode(place.longitude, place.latitude)).word(call.arg(i + 2));
  }
}

/**
 * Replies an array to which `reply` writes one element for each named member. It gets the member's score, or NaN if
 * there is no such member.
 */
function forEachScore(call: Call, reply: (score: number) => void): void {
  const set = call.readable(call.sortedSet, 1);
  if (set === null) return;
  call.reply.array(call.argc - 2);
  for (let i = 2; i < call.argc; i++) reply(set.scoreOf(call.arg(i)));
}
