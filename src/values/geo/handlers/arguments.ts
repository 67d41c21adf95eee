/**
 * Arguments of geo commands: coordinates, lengths with units, and the options of a search.
 *
 * There are three syntaxes for a search: GEORADIUS (coordinates and radius first), GEORADIUSBYMEMBER (member and
 * radius first) and GEOSEARCH (both as options, in any order). All are parsed into the same GeoQuery object. Checks
 * and errors have Redis' order: first the type of the key, then argument by argument. If an option is given twice,
 * the last one counts.
 */
import { parseDouble, type Bytes } from '../../../base';
import { NOT_A_FLOAT, type Call } from '../../../parts/call';
import type { SortedSet } from '../../sorted-set/sorted-set';
import { Area } from '../area';
import { quotedDegrees } from '../decimal';
import { decode, isEncodable, Place } from '../geohash';
import { ASCENDING, DESCENDING, UNSORTED } from '../matches';
import { Polygon } from '../polygon';
import { SYNTAX_ERROR } from '../../../commands';

const UNSUPPORTED_UNIT = 'ERR unsupported unit provided. please use M, KM, FT, MI';
const RADIUS_IS_NOT_NUMERIC = 'ERR need numeric radius';
const RADIUS_IS_NEGATIVE = 'ERR radius cannot be negative';
const WIDTH_IS_NOT_NUMERIC = 'ERR need numeric width';
const HEIGHT_IS_NOT_NUMERIC = 'ERR need numeric height';
const BOX_IS_NEGATIVE = 'ERR height or width cannot be negative';
const CORNERS_ARE_NOT_NUMERIC = 'ERR invalid number of vertices';
const TOO_FEW_CORNERS = 'ERR GEOSEARCH BYPOLYGON must have at least 3 vertices';
const NO_SUCH_PLACE = 'ERR could not decode requested zset member';
const COUNT_IS_NOT_ABOVE_0 = 'ERR COUNT must be > 0';
const ANY_NEEDS_COUNT = 'ERR the ANY argument requires COUNT argument';

/** The syntax of a search: coordinates and radius first, member and radius first, or all as options. */
export const BY_PLACE = 0;
export const BY_MEMBER = 1;
export const BY_OPTIONS = 2;

/** Position of the first option after the coordinates or member, radius and unit. */
const OPTIONS_AFTER_PLACE = 6;
const OPTIONS_AFTER_MEMBER = 5;

/** The parameters of a search, and what to do with the results. */
export class GeoQuery {
  readonly area = new Area();
  withDistance = false;
  withHash = false;
  withPlace = false;
  /** The most members to return; 0 for all. */
  count = 0;
  /** COUNT … ANY: the first members found, which need not be the nearest. */
  isAny = false;
  order = UNSORTED;
  /** Position of the key to store to; 0 if the results are replied. */
  storeAt = 0;
  storesDistances = false;

  clear(): void {
    this.withDistance = this.withHash = this.withPlace = false;
    this.count = 0;
    this.isAny = false;
    this.order = UNSORTED;
    this.storeAt = 0;
    this.storesDistances = false;
  }

  /** Whether members are replied with distance, hash or coordinates. */
  get hasDetails(): boolean {
    return this.withDistance || this.withHash || this.withPlace;
  }
}

/** The coordinates that were read last. */
export const place = new Place();

/** Reads longitude and latitude from arguments i and i + 1 into `place`; false after the error reply. */
export function readPlace(call: Call, i: number): boolean {
  place.longitude = parseDouble(call.arg(i));
  place.latitude = Number.isNaN(place.longitude) ? NaN : parseDouble(call.arg(i + 1));
  if (Number.isNaN(place.latitude)) call.reply.error(NOT_A_FLOAT);
  else if (isEncodable(place.longitude, place.latitude)) return true;
  else call.reply.error(placeOutOfRange(quotedDegrees(place.longitude), quotedDegrees(place.latitude)));
  return false;
}

/** The number of meters in the unit in argument i; NaN after the error reply. */
export function readUnit(call: Call, i: number): number {
  const unit = call.arg(i);
  if (unit.is('m')) return 1;
  if (unit.is('km')) return 1000;
  if (unit.is('ft')) return 0.3048;
  if (unit.is('mi')) return 1609.34;
  return call.failWith(NaN, UNSUPPORTED_UNIT);
}

/** Argument i as a double; NaN after the error reply. */
function readLength(call: Call, i: number, error: string): number {
  const length = parseDouble(call.arg(i));
  if (Number.isNaN(length)) call.reply.error(error);
  return length;
}

/** Reads radius and unit from argument i on; false after the error reply. */
function readCircle(call: Call, i: number, area: Area): boolean {
  const radius = readLength(call, i, RADIUS_IS_NOT_NUMERIC);
  if (Number.isNaN(radius)) return false;
  if (radius < 0) return call.fail(RADIUS_IS_NEGATIVE);
  const unit = readUnit(call, i + 1);
  area.setCircle(radius, unit);
  return !Number.isNaN(unit);
}

/** Reads width, height and unit from argument i on; false after the error reply. */
function readBox(call: Call, i: number, area: Area): boolean {
  const width = readLength(call, i, WIDTH_IS_NOT_NUMERIC);
  if (Number.isNaN(width)) return false;
  const height = readLength(call, i + 1, HEIGHT_IS_NOT_NUMERIC);
  if (Number.isNaN(height)) return false;
  if (width < 0 || height < 0) return call.fail(BOX_IS_NEGATIVE);
  const unit = readUnit(call, i + 2);
  area.setBox(width, height, unit);
  return !Number.isNaN(unit);
}

/** Reads the number of corners in argument i, and the corners. Returns their number, or 0 after the error reply. */
function readPolygon(call: Call, i: number, area: Area): number {
  const count = call.int32(i, CORNERS_ARE_NOT_NUMERIC, CORNERS_ARE_NOT_NUMERIC);
  if (Number.isNaN(count)) return 0;
  if (count < 3 || i + 2 * count >= call.argc) return call.failWith(0, TOO_FEW_CORNERS);
  const longitudes = new Float64Array(count);
  const latitudes = new Float64Array(count);
  for (let corner = 0; corner < count; corner++) {
    if (!readPlace(call, i + 1 + 2 * corner)) return 0;
    longitudes[corner] = place.longitude;
    latitudes[corner] = place.latitude;
  }
  area.setPolygon(new Polygon(longitudes, latitudes));
  return count;
}

/** Makes the member in argument i the center; false after the error reply. */
function centerOnMember(call: Call, set: SortedSet, i: number, area: Area): boolean {
  const score = set.scoreOf(call.arg(i));
  if (Number.isNaN(score)) return call.fail(NO_SUCH_PLACE);
  area.setCenter(decode(score, place));
  return true;
}

/**
 * Parses a search; false after the error reply. If the sorted set does not exist, the center member is not looked
 * up.
 *
 * @param optionsFrom position of the first option if the syntax is BY_OPTIONS
 * @param mayStore whether STORE and STOREDIST name a key; with BY_OPTIONS, whether STOREDIST is an option without a
 * key
 */
export function readQuery(
  call: Call,
  set: SortedSet,
  syntax: number,
  optionsFrom: number,
  mayStore: boolean,
  query: GeoQuery,
): boolean {
  const { area } = query;
  query.clear();
  if (syntax === BY_PLACE) {
    if (!readPlace(call, 2)) return false;
    area.setCenter(place);
    return readCircle(call, 4, area) && readOptions(call, set, OPTIONS_AFTER_PLACE, false, mayStore, query);
  }
  if (syntax === BY_MEMBER) {
    // If the set does not exist, Redis does not check the radius either.
    if (set.exists && !(centerOnMember(call, set, 2, area) && readCircle(call, 3, area))) return false;
    return readOptions(call, set, OPTIONS_AFTER_MEMBER, false, mayStore, query);
  }
  if (mayStore) query.storeAt = 1;
  return readOptions(call, set, optionsFrom, true, mayStore, query);
}

function readOptions(
  call: Call,
  set: SortedSet,
  first: number,
  isSearch: boolean,
  mayStore: boolean,
  query: GeoQuery,
): boolean {
  const { area } = query;
  let hasMember = false;
  let hasPlace = false;
  let hasCircle = false;
  let hasBox = false;
  for (let i = first; i < call.argc; i++) {
    const option = call.arg(i);
    /** Number of arguments after this one. */
    const following = call.argc - 1 - i;
    const takesShape = isSearch && area.polygon === null;
    const takesPolygon = isSearch && !hasMember && !hasPlace && !hasCircle && !hasBox;
    if (readFlag(option, query)) continue;
    if (option.is('count') && following >= 1) {
      query.count = call.clampedInteger(++i);
      if (Number.isNaN(query.count)) return false;
      if (query.count <= 0) return call.fail(COUNT_IS_NOT_ABOVE_0);
    } else if (mayStore && isSearch && option.is('storedist')) {
      query.storesDistances = true;
    } else if (mayStore && !isSearch && following >= 1 && (option.is('store') || option.is('storedist'))) {
      query.storesDistances = option.is('storedist');
      query.storeAt = ++i;
    } else if (takesShape && option.is('frommember') && following >= 1 && !hasPlace) {
      hasMember = true;
      i++;
      if (set.exists && !centerOnMember(call, set, i, area)) return false;
    } else if (takesShape && option.is('fromlonlat') && following >= 2 && !hasMember) {
      hasPlace = true;
      if (!readPlace(call, i + 1)) return false;
      area.setCenter(place);
      i += 2;
    } else if (takesShape && option.is('byradius') && following >= 2 && !hasBox) {
      hasCircle = true;
      if (!readCircle(call, i + 1, area)) return false;
      i += 2;
    } else if (takesShape && option.is('bybox') && following >= 3 && !hasCircle) {
      hasBox = true;
      if (!readBox(call, i + 1, area)) return false;
      i += 3;
    } else if (takesPolygon && option.is('bypolygon') && following >= 2) {
      const corners = readPolygon(call, i + 1, area);
      if (corners === 0) return false;
      i += 1 + 2 * corners;
    } else {
      return call.fail(SYNTAX_ERROR);
    }
  }
  if (query.storeAt !== 0 && query.hasDetails)
    return call.fail(notStorable(isSearch ? 'GEOSEARCHSTORE' : 'STORE option in GEORADIUS'));
  const needsShape = isSearch && area.polygon === null;
  if (needsShape && !hasMember && !hasPlace) return call.fail(oneCenterNeeded(call.shortText(0)));
  if (needsShape && !hasCircle && !hasBox) return call.fail(oneShapeNeeded(call.shortText(0)));
  if (query.isAny && query.count === 0) return call.fail(ANY_NEEDS_COUNT);
  return true;
}

/** Reads an option without arguments. Returns false for another word. */
function readFlag(option: Bytes, query: GeoQuery): boolean {
  if (option.is('withdist')) query.withDistance = true;
  else if (option.is('withhash')) query.withHash = true;
  else if (option.is('withcoord')) query.withPlace = true;
  else if (option.is('any')) query.isAny = true;
  else if (option.is('asc')) query.order = ASCENDING;
  else if (option.is('desc')) query.order = DESCENDING;
  else return false;
  return true;
}

function placeOutOfRange(longitude: string, latitude: string): string {
  return `ERR invalid longitude,latitude pair ${longitude},${latitude}`;
}

/** For a command or option that stores, given with options that only a reply can have. */
function notStorable(what: string): string {
  return `ERR ${what} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`;
}

/** `name` as the client spelled it. */
function oneCenterNeeded(name: string): string {
  return `ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for ${name}`;
}

/** `name` as the client spelled it. */
function oneShapeNeeded(name: string): string {
  return `ERR exactly one of BYRADIUS and BYBOX can be specified for ${name}`;
}
