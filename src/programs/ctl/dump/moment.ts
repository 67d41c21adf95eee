/**
 * The moment that `--at` names, read as people and programs write it.
 *
 * An undo to a wrong moment loses data, so nothing is guessed. A text that can name two moments is refused, and the refusal
 * gives a text for each of them that works. Every form of a time that slotcache prints can be read.
 *
 * A text is a period before now, a Unix time, or a time of day with a date and a zone. Without a zone it is a time of this
 * machine, as in the log. Names are in English, and come from the tables here, because Node may lack locale data.
 */
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from '../../../base';
import { printable } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';

const UNITS: readonly (readonly [names: RegExp, ms: number])[] = [
  [/^ms$/, 1],
  [/^(s|secs?|seconds?)$/, SECOND_MS],
  [/^(m|mins?|minutes?)$/, MINUTE_MS],
  [/^(h|hrs?|hours?)$/, HOUR_MS],
  [/^(d|days?)$/, DAY_MS],
  [/^(w|weeks?)$/, 7 * DAY_MS],
  [/^(y|years?)$/, 365 * DAY_MS],
];
const MONTHS = 'january february march april may june july august september october november december'.split(' ');
const WEEKDAYS = 'monday tuesday wednesday thursday friday saturday sunday'.split(' ');

/** The abbreviations that `date` prints: a zone that uses them, its offset in winter, and its names in winter and summer. */
const ABBREVIATIONS: readonly (readonly [zone: string, hours: number, standard: string, summer?: string])[] = [
  ['Pacific/Honolulu', -10, 'hst'],
  ['America/Anchorage', -9, 'akst', 'akdt'],
  ['America/Los_Angeles', -8, 'pst', 'pdt'],
  ['America/Denver', -7, 'mst', 'mdt'],
  ['America/Chicago', -6, 'cst', 'cdt'],
  ['America/New_York', -5, 'est', 'edt'],
  ['America/Havana', -5, 'cst', 'cdt'],
  ['America/Halifax', -4, 'ast', 'adt'],
  ['America/St_Johns', -3.5, 'nst', 'ndt'],
  ['Europe/London', 0, 'gmt', 'bst'],
  ['Europe/Dublin', 0, 'gmt', 'ist'],
  ['Europe/Lisbon', 0, 'wet', 'west'],
  ['Europe/Berlin', 1, 'cet', 'cest'],
  ['Africa/Lagos', 1, 'wat'],
  ['Europe/Athens', 2, 'eet', 'eest'],
  ['Asia/Jerusalem', 2, 'ist', 'idt'],
  ['Africa/Maputo', 2, 'cat'],
  ['Africa/Johannesburg', 2, 'sast'],
  ['Africa/Nairobi', 3, 'eat'],
  ['Europe/Moscow', 3, 'msk'],
  ['Asia/Karachi', 5, 'pkt'],
  ['Asia/Kolkata', 5.5, 'ist'],
  ['Asia/Jakarta', 7, 'wib'],
  ['Asia/Shanghai', 8, 'cst'],
  ['Asia/Hong_Kong', 8, 'hkt'],
  ['Asia/Manila', 8, 'pst'],
  ['Australia/Perth', 8, 'awst'],
  ['Asia/Tokyo', 9, 'jst'],
  ['Asia/Seoul', 9, 'kst'],
  ['Australia/Adelaide', 9.5, 'acst', 'acdt'],
  ['Australia/Sydney', 10, 'aest', 'aedt'],
  ['Pacific/Auckland', 12, 'nzst', 'nzdt'],
];

// These patterns are for a text in lower case.
const CLOCK = /(?<![\d:+-])(\d\d?)(?::(\d\d)(?::(\d\d)(?:[.,](\d{1,9}))?)?|(?= ?[ap]\.?m\b))(?: ?([ap])\.?m\b\.?)?/;
const OFFSET = /^ ?(?:(?:utc|gmt) ?)?([+-])(\d\d?)(?::?(\d\d))?(?![\d:])(?: \([a-z ]+\)| [a-z]{3,4}$| [+-]\d+$)?/;
const ZONE_NAME = /\[!?([\w/:+-]+)\]|\b([a-z]+\/[a-z][\w/+-]+)/;

/** A time of day with what is known about its zone. The date is still a text, because "today" depends on the zone. */
interface Written {
  readonly time: Temporal.PlainTime;
  /** Whether it is such as `2:20`, which people also write for the afternoon. */
  readonly mayBeAfternoon: boolean;
  readonly offset: string | null;
  readonly zone: string | null;
  readonly abbreviation: string | null;
  readonly dateWords: readonly string[];
}

/** The message goes on after the text that was given. */
class Unclear extends Error {
  constructor(reason: string, choices: readonly string[]) {
    super(`${reason}. Write ${choices.join(' or ')}`);
  }
}

/**
 * Returns the Unix second that `--at` names. For the meaning of a fraction, see `cutsAt`.
 * @throws Failure with the exit code for a wrong usage
 */
export function secondOf(given: string, nowMs: number): number {
  const text = given.trim().replace(/\s+/g, ' ');
  try {
    const atMs = agoMs(text, nowMs) ?? unixMs(text) ?? calendarMs(text.toLowerCase(), nowMs);
    if (atMs >= 0) return atMs / SECOND_MS;
  } catch (error) {
    if (error instanceof Unclear) throw new Failure(EXIT.usage, `--at ${printable(text)} ${error.message}`);
    // Temporal throws this for a day, a time or a zone that does not exist, and so do the functions here.
    if (!(error instanceof RangeError)) throw error;
  }
  throw new Failure(EXIT.usage, '--at needs a time such as 14:20, 2027-01-31T14:20:05Z, or 10m for ten minutes ago');
}

/** The time of this machine with its offset, as one word that `--at` takes. It is empty if that time is the same as UTC. */
export function localTimeText(second: number): string {
  const local = zonedAt(Math.round(second * SECOND_MS), localZone());
  return local.offsetNanoseconds === 0 ? '' : exactText(local);
}

/** Returns null unless the text is a period, such as `1h30m`, `10 min ago` or `now-5m`. */
function agoMs(text: string, nowMs: number): number | null {
  const period = text
    .replace(/^now$/i, '0s')
    .replace(/^(now ?)?- ?| ago$/gi, '')
    .replace(/^an? /i, '1 ')
    .replace(/^PT\w+$/, (iso) => iso.slice(2).toLowerCase());
  const parts = [...period.matchAll(/(\d+(?:\.\d+)?) ?([a-z]+)(?:,? and |,? )?/giy)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== period) return null;
  let totalMs = 0;
  for (const [, count, unit] of parts) {
    const withUnit = (part: string): string => parts.map(([, n, u]) => (u === unit ? part : n + u)).join('');
    const days = `${withUnit(`${30 * Number(count)}d`)} for months of 30 days`;
    if (unit === 'M') throw new Unclear('can mean minutes or months', [`${withUnit(`${count}m`)} for minutes`, days]);
    if (/^(mo|months?)$/i.test(unit)) throw new Unclear('has months, which differ in length', [days]);
    const row = UNITS.find(([names]) => names.test(unit.toLowerCase()));
    if (row === undefined) return null;
    totalMs += Number(count) * row[1];
  }
  return Math.max(0, Math.floor((nowMs - totalMs) / SECOND_MS)) * SECOND_MS;
}

/** Returns null unless the text is a Unix time. From 2001 to 2286, its seconds have 10 digits, and its milliseconds 13. */
function unixMs(text: string): number | null {
  if (/^(@\d{1,10}|\d{10})(\.\d+)?$/.test(text)) return Math.round(Number(text.replace('@', '')) * SECOND_MS);
  if (/^\d{13}$/.test(text)) return Number(text);
  if (!/^\d{1,4}$/.test(text)) return null;
  const clock = text.length > 2 ? text.padStart(4, '0').replace(/..$/, ':$&') : `${text.padStart(2, '0')}:00`;
  const ofDay = /^([01]\d|2[0-3]):[0-5]/.test(clock) ? [`${clock} for the time of day`] : [];
  throw new Unclear('has no unit', [`${text}s`, `${text}m`, `${text}h for so long ago`, ...ofDay]);
}

function calendarMs(given: string, nowMs: number): number {
  const text = given
    // These are the short form of ISO 8601, its usual form, and the form of a web server's log.
    .replace(/^(\d{4})-?(\d\d)-?(\d\d)[t-](\d\d)-?(\d\d)-?(\d\d)(?=$|[z.+-])/, '$1-$2-$3 $4:$5:$6')
    .replace(/(?<=\d)t(?=\d)/, ' ')
    .replace(/^(\d\d)\/([a-z]{3})\/(\d{4}):/, '$1 $2 $3 ')
    .replace(/\bnoon\b/, '12:00');
  const range = /^(\d\d?:\d\d) ?- ?(\d\d?:\d\d)$/.exec(text);
  if (range !== null)
    throw new Unclear('can be a span or have an offset', [range[1], `${range[1]}UTC-${range[2]} for the offset`]);
  const written = writtenOf(text);
  if (written === null) {
    if (text === '') throw new RangeError('no time');
    const [date] = datesOf(wordsOf(text), zonedAt(nowMs, localZone()).toPlainDate());
    const end = date.add({ days: 1 });
    throw new Unclear('has no time of day', [`${date}T00:00 for the start of that day`, `${end}T00:00 for its end`]);
  }
  const { abbreviation, dateWords, offset, time, zone } = written;
  const zoneOfToday =
    offset ?? zone ?? (abbreviation === null ? localZone() : meaningsOf(abbreviation, nowMs)[0].offset);
  const dates = datesOf(dateWords, zonedAt(nowMs, zoneOfToday).toPlainDate());
  const moments = dates.map((date) => momentOf(date.toPlainDateTime(time), written));
  if (moments.length > 1) throw new Unclear('can have the day or the month first', moments.map(exactText));
  if (dateWords.length === 0) requireToday(moments[0], written, nowMs);
  return moments[0].epochMilliseconds;
}

/** A time without a date is of today. To take a later one for yesterday's would turn a slip of a minute into a lost day. */
function requireToday(moment: Temporal.ZonedDateTime, { mayBeAfternoon }: Written, nowMs: number): void {
  if (moment.epochMilliseconds > nowMs)
    throw new Unclear('has not come yet today', [`${exactText(moment.subtract({ days: 1 }))} for yesterday`]);
  const afternoon = mayBeAfternoon ? moment.with({ hour: moment.hour + 12 }) : null;
  if (afternoon !== null && afternoon.epochMilliseconds <= nowMs)
    throw new Unclear('can be before or after noon', [moment, afternoon].map(exactText));
}

/** Returns null if the text has no time of day. */
function writtenOf(text: string): Written | null {
  const named = ZONE_NAME.exec(text);
  const rest = text.replace(ZONE_NAME, '').trim();
  const clock = CLOCK.exec(rest);
  if (clock === null) return null;
  const [whole, hour, minute = '0', second = '0', fraction = '', half] = clock;
  if (half !== undefined && (Number(hour) < 1 || Number(hour) > 12)) throw new RangeError('no hour of a half day');
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half === 'p' ? 12 : 0);
  // Any fraction has a meaning, so one below a millisecond must not get lost.
  const ms = Number(fraction) > 0 ? Math.max(1, Number(fraction.padEnd(3, '0').slice(0, 3))) : 0;
  const after = rest.slice(clock.index + whole.length);
  const offset = OFFSET.exec(after);
  const words = wordsOf(`${rest.slice(0, clock.index)} ${after.slice(offset?.[0].length ?? 0)}`);
  // A second zone stays among the words of the date, which refuses it.
  const zoneWord = offset === null ? words.find((word) => isUtc(word) || isAbbreviation(word)) : undefined;
  const ofWord = zoneWord !== undefined && isUtc(zoneWord) ? 'UTC' : null;
  return {
    time: new Temporal.PlainTime(hours, Number(minute), Number(second), ms),
    mayBeAfternoon: half === undefined && /^[1-9]$/.test(hour),
    offset: offset === null ? ofWord : offsetOf(offset),
    zone: named?.[1] ?? named?.[2] ?? null,
    abbreviation: ofWord === null ? (zoneWord ?? null) : null,
    dateWords: words.filter((word) => word !== zoneWord),
  };
}

function offsetOf([, sign, hours, minutes = '00']: RegExpExecArray): string {
  if (Number(hours) > 14) throw new RangeError('no zone has this offset');
  return `${sign}${hours.padStart(2, '0')}:${minutes}`;
}

function wordsOf(text: string): string[] {
  return text.split(/[ ,]+/).filter((word) => word !== '' && word !== 'at');
}

/** Returns two dates if the order of day and month is open. */
function datesOf(words: readonly string[], today: Temporal.PlainDate): Temporal.PlainDate[] {
  const weekday = words.find((word) => numberIn(WEEKDAYS, word) > 0);
  const text = words.filter((word) => word !== weekday).join(' ');
  if (weekday === undefined) return datesOfText(text, today);
  const back = (today.dayOfWeek - numberIn(WEEKDAYS, weekday) + 7) % 7;
  if (text === '' && back > 0) return [today.subtract({ days: back })];
  const dates = text === '' ? [] : datesOfText(text, today);
  const matching = dates.filter(({ dayOfWeek }) => dayOfWeek === numberIn(WEEKDAYS, weekday));
  if (matching.length === 0) throw new RangeError('the date is not on that day of the week');
  return matching;
}

function datesOfText(text: string, today: Temporal.PlainDate): Temporal.PlainDate[] {
  if (text === '' || text === 'today') return [today];
  if (text === 'yesterday') return [today.subtract({ days: 1 })];
  const numbers = text.split(/[./-]/).map(Number);
  if (/^\d{4}([./-])\d\d?\1\d\d?$/.test(text)) return [new Temporal.PlainDate(numbers[0], numbers[1], numbers[2])];
  if (/^\d\d?([./-])\d\d?\1\d{4}$/.test(text)) {
    const [first, second, year] = numbers;
    // Where dates have dots, the day comes first.
    if (text.includes('.') || first > 12 || first === second) return [new Temporal.PlainDate(year, second, first)];
    const monthFirst = new Temporal.PlainDate(year, first, second);
    return second > 12 ? [monthFirst] : [new Temporal.PlainDate(year, second, first), monthFirst];
  }
  const dayFirst = text.replace(/^([a-z]+\.?) (\w+)/, '$2 $1');
  const named = /^(\d\d?)(?:st|nd|rd|th|\.)?[ -]([a-z]+)\.?(?:[ -](\d{4}))?$/.exec(dayFirst);
  if (named === null) throw new RangeError('no date');
  const month = numberIn(MONTHS, named[2]);
  // The system's log has no year. In January, its December is that of the last year.
  const year = named[3] === undefined ? today.year - Number(month > today.month) : Number(named[3]);
  return [new Temporal.PlainDate(year, month, Number(named[1]))];
}

/** The number of a month or a weekday, from its name or at least three letters of it. It is 0 for another word. */
function numberIn(names: readonly string[], word: string): number {
  return word.length < 3 ? 0 : names.findIndex((name) => name.startsWith(word)) + 1;
}

function momentOf(plain: Temporal.PlainDateTime, { abbreviation, offset, zone }: Written): Temporal.ZonedDateTime {
  if (offset === null && abbreviation === null) return momentIn(plain, zone ?? localZone());
  const moment = offset === null ? momentByAbbreviation(plain, abbreviation!) : plain.toZonedDateTime(offset);
  // By RFC 9557, a time with Z is in UTC, whatever zone follows it.
  if (zone === null || offset === 'UTC' || moment.withTimeZone(zone).offset === moment.offset) return moment;
  throw new Unclear('has an offset that its zone did not have', [moment, plain.toZonedDateTime(zone)].map(exactText));
}

function momentIn(plain: Temporal.PlainDateTime, zone: string): Temporal.ZonedDateTime {
  const earlier = plain.toZonedDateTime(zone, { disambiguation: 'earlier' });
  const later = plain.toZonedDateTime(zone, { disambiguation: 'later' });
  if (earlier.equals(later)) return earlier;
  const reason = earlier.toPlainDateTime().equals(plain) ? 'came twice' : 'never came';
  throw new Unclear(`${reason} in ${earlier.timeZoneId}, because the clocks changed`, [earlier, later].map(exactText));
}

/** An abbreviation is clear if this machine had its offset, or if all who use it agree. Many write CET in summer too. */
function momentByAbbreviation(plain: Temporal.PlainDateTime, abbreviation: string): Temporal.ZonedDateTime {
  const meanings = meaningsOf(abbreviation, plain.toZonedDateTime('UTC').epochMilliseconds);
  const moments = meanings.flatMap(({ offset, zone }) => {
    const literal = plain.toZonedDateTime(offset);
    return literal.withTimeZone(zone).offset === offset ? [literal] : [literal, plain.toZonedDateTime(zone)];
  });
  const literal = plain.toZonedDateTime(meanings[0].offset);
  const choices = [...new Set(moments.map(exactText))];
  if (choices.length === 1 || literal.withTimeZone(localZone()).offset === literal.offset) return literal;
  throw new Unclear('has the name of a zone that can mean several offsets', choices);
}

/** A meaning whose offset this machine has at about that time comes first. */
function meaningsOf(abbreviation: string, aboutMs: number): { zone: string; offset: string }[] {
  const meanings = ABBREVIATIONS.flatMap(([zone, hours, ...names]) => {
    const index = names.indexOf(abbreviation);
    return index < 0 ? [] : { zone, offset: offsetText((hours + index) * 60) };
  });
  const local = zonedAt(aboutMs, localZone()).offset;
  return meanings.sort((a, b) => Number(b.offset === local) - Number(a.offset === local));
}

function isUtc(word: string): boolean {
  return /^(z|utc?|gmt)$/.test(word);
}

function isAbbreviation(word: string): boolean {
  return ABBREVIATIONS.some(([, , ...names]) => names.includes(word));
}

/** With a TZ such as `JST-9` or the path of a file, Temporal assumes UTC. Date, which writes the log, knows the offset. */
function localZone(): string {
  const zone = Temporal.Now.timeZoneId();
  return zone === 'UTC' || zone === 'Etc/Unknown' ? offsetText(-new Date().getTimezoneOffset()) : zone;
}

function offsetText(minutes: number): string {
  const size = new Temporal.PlainTime().add({ minutes: Math.abs(minutes) });
  return (minutes < 0 ? '-' : '+') + size.toString({ smallestUnit: 'minute' });
}

function zonedAt(atMs: number, zone: string): Temporal.ZonedDateTime {
  return Temporal.Instant.fromEpochMilliseconds(Math.floor(atMs)).toZonedDateTimeISO(zone);
}

function exactText(moment: Temporal.ZonedDateTime): string {
  return moment.toString({ timeZoneName: 'never' });
}
