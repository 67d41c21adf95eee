/**
 * Geo commands: store coordinates as scores of a sorted set, and search for members nearby.
 *
 * Geo data is not a type of its own. A score holds 52 bits in which those of longitude and latitude alternate, so
 * nearby points have similar scores. ZRANGE, ZREM and similar commands work as usual. GEOADD is journaled as a
 * ZADD, so only the node that received the command computes the scores.
 *
 * GEORADIUS stores to the key that the last STORE or STOREDIST names. Its key specs, as Redis reports them, find
 * the first one of each. Therefore `keysBy` finds its keys, and the key that it finds is the one that is written.
 */
import { Bytes } from '../../base';
import { family } from '../../commands/declaration';
import type { CommandArguments, KeyPositions } from '../../commands/keys';

const UPPERCASE_UNITS = { '7.0.0': 'Units in capitals.' };
const ANY = { '6.2.0': '`ANY`.' };

const UNIT = '<M | KM | FT | MI>';
const CENTER = '<FROMMEMBER member | FROMLONLAT longitude latitude>';
const AREA = `<BYRADIUS radius ${UNIT} | BYBOX width height ${UNIT}>`;
const SHAPE = `<${CENTER} ${AREA} | BYPOLYGON num-vertices (longitude latitude)...>`;
const DETAILS = '[WITHCOORD] [WITHDIST] [WITHHASH]';
const SELECTION = '[COUNT count [ANY]] [ASC | DESC]';

const SEARCH_COST = 'O(N+log(M)), N = members in the square around the area, M = members of the sorted set';

export const geo = family('geo', {
  GEOADD: {
    usage: 'key [NX | XX] [CH] (longitude latitude member)...',
    flags: 'write denyoom',
    keys: 'rw update',
    reply: 'integer',
    does: 'Sets the coordinates of members; returns how many members are new, or with CH how many changed.',
    since: '3.2.0',
    cost: 'O(N*log(M)), N = members named, M = members of the sorted set',
    history: { '6.2.0': '`CH`, `NX` and `XX`.' },
    effect: 'rewritten',
  },
  GEODIST: {
    usage: 'key member1 member2 [M | KM | FT | MI]',
    flags: 'readonly',
    keys: 'ro access',
    reply: 'bulk | null',
    does: 'Returns the distance between two members; the default unit is meters.',
    since: '3.2.0',
    cost: 'O(1)',
  },
  GEOHASH: {
    usage: 'key [member]...',
    flags: 'readonly',
    keys: 'ro access',
    reply: '(bulk | null)[]',
    does: 'Returns the coordinates of members as geohashes of 11 characters.',
    since: '3.2.0',
    cost: 'O(N), N = members named',
  },
  GEOPOS: {
    usage: 'key [member]...',
    flags: 'readonly',
    keys: 'ro access',
    reply: '(double[] | null)[]',
    does: 'Returns the longitude and latitude of members.',
    since: '3.2.0',
    cost: 'O(N), N = members named',
  },
  GEORADIUS: {
    usage:
      `key longitude latitude radius ${UNIT} ${DETAILS} ${SELECTION} ` + '[STORE storekey | STOREDIST storedistkey]',
    flags: 'write denyoom',
    keys: 'ro access; ow update; ow update',
    keysBy: (args, into) => findRadiusKeys(args, 6, into),
    tellsKeyPlaces: true,
    reply: 'any[] | integer',
    does: 'Finds the members within a radius of a point; returns them, or stores them with their scores or distances.',
    since: '3.2.0',
    cost: SEARCH_COST,
    history: { ...ANY, ...UPPERCASE_UNITS },
    deprecated: { since: '6.2.0', instead: '`GEOSEARCH` and `GEOSEARCHSTORE` with `BYRADIUS`' },
  },
  GEORADIUSBYMEMBER: {
    usage: `key member radius ${UNIT} ${DETAILS} ${SELECTION} [STORE storekey | STOREDIST storedistkey]`,
    flags: 'write denyoom',
    keys: 'ro access; ow update; ow update',
    keysBy: (args, into) => findRadiusKeys(args, 5, into),
    tellsKeyPlaces: true,
    reply: 'any[] | integer',
    does: 'Finds the members within a radius of a member; returns them, or stores them with their scores or distances.',
    since: '3.2.0',
    cost: SEARCH_COST,
    history: UPPERCASE_UNITS,
    deprecated: { since: '6.2.0', instead: '`GEOSEARCH` and `GEOSEARCHSTORE` with `BYRADIUS` and `FROMMEMBER`' },
  },
  GEORADIUSBYMEMBER_RO: {
    usage: `key member radius ${UNIT} ${DETAILS} ${SELECTION}`,
    flags: 'readonly',
    keys: 'ro access',
    reply: 'any[]',
    does: 'Returns the members within a radius of a member.',
    since: '3.2.10',
    cost: SEARCH_COST,
    deprecated: { since: '6.2.0', instead: '`GEOSEARCH` with `BYRADIUS` and `FROMMEMBER`' },
  },
  GEORADIUS_RO: {
    usage: `key longitude latitude radius ${UNIT} ${DETAILS} ${SELECTION}`,
    flags: 'readonly',
    keys: 'ro access',
    reply: 'any[]',
    does: 'Returns the members within a radius of a point.',
    since: '3.2.10',
    cost: SEARCH_COST,
    history: ANY,
    deprecated: { since: '6.2.0', instead: '`GEOSEARCH` with `BYRADIUS`' },
  },
  GEOSEARCH: {
    usage: `key ${SHAPE} [ASC | DESC] [COUNT count [ANY]] ${DETAILS}`,
    flags: 'readonly',
    keys: 'ro access',
    reply: 'any[]',
    does: 'Returns the members in a circle or box around a point or a member, or in a polygon.',
    since: '6.2.0',
    cost: SEARCH_COST,
    history: UPPERCASE_UNITS,
    types: { 'num-vertices': 'integer' },
    arity: -7,
  },
  GEOSEARCHSTORE: {
    usage: `destination source ${SHAPE} [ASC | DESC] [COUNT count [ANY]] [STOREDIST]`,
    flags: 'write denyoom',
    keys: 'ow update; ro access',
    reply: 'integer',
    does: 'Stores the members in a circle, box or polygon, with their scores or distances.',
    since: '6.2.0',
    cost: SEARCH_COST,
    history: UPPERCASE_UNITS,
    effect: 'rewritten',
    types: { 'num-vertices': 'integer' },
    arity: -8,
  },
});

/** Indexes of key specs: the key that is searched, the one after STORE, and the one after STOREDIST. */
const SEARCHED = 0;
const STORED = 1;
const STORED_DISTANCES = 2;

const option = new Bytes();

/** Finds the key that is searched and the one to store to. */
function findRadiusKeys(args: CommandArguments, optionsFrom: number, into: KeyPositions): number {
  into.add(1, SEARCHED);
  let storeAt = 0;
  let spec = STORED;
  for (let i = optionsFrom; i + 1 < args.argc; i++) {
    option.set(args.buffer, args.starts[i], args.ends[i]);
    if (option.is('count')) i++;
    if (!option.is('store') && !option.is('storedist')) continue;
    spec = option.is('store') ? STORED : STORED_DISTANCES;
    storeAt = ++i;
  }
  if (storeAt !== 0) into.add(storeAt, spec);
  return into.count;
}
