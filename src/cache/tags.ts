/**
 * Tags: tells whether a tag has been invalidated since a value was loaded. Nothing lists the values of a tag.
 *
 * A cache has one *counter*, which each invalidation raises. A *stamp* is a reading of it. A value has the stamp from before its
 * load. Each tag in use has a *mark*: a stamp that is not earlier than its last invalidation. So a value is valid while none of its
 * tags has a mark that is later than its own stamp.
 *
 * An invalidation deletes the mark, and writes the new count into one of 4,096 *cells*, which a hash of the tag chooses. A missing
 * mark is made from its cell. A mark lives up to twice as long as its values. So tags that nobody uses take no memory, and one that is new is seldom taken for invalidated.
 *
 * The server may evict any of these keys, which can only cause misses. Lost cells all return with the present count. A lost counter
 * returns with another random *epoch*, and stamps of different epochs never match. The counter also keeps up with the wall clock,
 * so that it does not repeat itself after a failover has undone its last steps.
 *
 * The counter and the marks are values of the cache under reserved keys, so processes keep copies of them as of any other.
 * Those keys begin with a brace, which ends the hash tag. So they are all in one slot, and a script can change them in one step.
 */
import { randomUUID } from 'node:crypto';
import { HOUR_MS, realClock } from '../base';
import type { CommandArgument, Reply } from '../resp';
import type { Copies } from './copies';
import type { Link } from './link';

/** Eight hexadecimal digits of the epoch, and fifteen decimal ones of the count. Stamps of one epoch can be compared as text. */
export type Stamp = string;

export interface Tagging {
  readonly since: Stamp;
  readonly tags: readonly string[];
}

export const STAMP_LENGTH = 23;
const EPOCH_LENGTH = 8;
export const COUNTER = '}slotcache-tags';
const BRACE = COUNTER.charCodeAt(0);
const CELLS = `${COUNTER}-cells`;
const MARK = `${COUNTER}:`;
/** Most loads are shorter. A mark that ends too early is made again from its cell. */
export const MARK_MS_MIN = 500;
/** The server does nothing else during a script. */
const BATCH_TAGS_MAX = 200;

/** As values, stamps follow the two characters `s:`. The key of the cells begins with the stamp of its creation. */
const EPOCH_END = 2 + EPOCH_LENGTH;
const COUNT_LENGTH = STAMP_LENGTH - EPOCH_LENGTH;
/** KEYS are the counter, the cells and marks. `first` is false unless the cells are of the present epoch. */
const PRELUDE = `
local function cellOf(mark) return ${2 + STAMP_LENGTH} + ${COUNT_LENGTH} * tonumber(redis.sha1hex(mark):sub(1, 3), 16) end
local function countOf(stamp) return tonumber(stamp:sub(${EPOCH_END + 1})) end
local function digitsOf(count) return string.format('%0${COUNT_LENGTH}.0f', count) end
local now, first = redis.call('GET', KEYS[1]), redis.call('GETRANGE', KEYS[2], 0, ${1 + STAMP_LENGTH})
local function isOfEpoch(stamp) return now and stamp and stamp:sub(1, ${EPOCH_END}) == now:sub(1, ${EPOCH_END}) end
first = isOfEpoch(first) and first`;
/** ARGV has a new counter, and how many ms the marks must stay, or 0 for ever. */
const KEEP_SCRIPT = `${PRELUDE}
if not now then now = ARGV[1] redis.call('SET', KEYS[1], now) end
if not first then first = now redis.call('SET', KEYS[2], first) end
local stamps, ms = {now}, tonumber(ARGV[2])
for i = 3, #KEYS do
  local mark = redis.call('GET', KEYS[i])
  local left = mark and redis.call('PTTL', KEYS[i])
  if not isOfEpoch(mark) then
    local at = cellOf(KEYS[i])
    local cell = tonumber(redis.call('GETRANGE', KEYS[2], at, at + ${COUNT_LENGTH - 1})) or 0
    mark, left = now:sub(1, ${EPOCH_END}) .. digitsOf(math.max(cell, countOf(first))), 0
  end
  if left >= 0 and ms == 0 then redis.call('SET', KEYS[i], mark) end
  if left >= 0 and left < ms then redis.call('SET', KEYS[i], mark, 'PX', string.format('%.0f', 2 * ms)) end
  stamps[i - 1] = mark
end
return stamps`;
/** As bytes, it need not be encoded for each load. A local server has GETEX, whose keys it does not track, and so need not invalidate. */
const KEEP = { anywhere: Buffer.from(KEEP_SCRIPT), local: Buffer.from(KEEP_SCRIPT.replaceAll("'GET'", "'GETEX'")) };
/** ARGV has the wall time. The deletion is the first write, because a full server lets a script go on after that. */
const INVALIDATE_SCRIPT = `${PRELUDE}
redis.call('DEL', KEYS[3])
if not now then return end
local digits = digitsOf(math.max(countOf(now) + 1, tonumber(ARGV[1])))
redis.call('SET', KEYS[1], now:sub(1, ${EPOCH_END}) .. digits)
if first then redis.call('SETRANGE', KEYS[2], cellOf(KEYS[3]), digits) end`;

interface TagHost {
  nameOf(key: string): string;
  readonly link: Link;
  readonly copies: Copies;
  isInDoubt(key: string): boolean;
  send(...words: CommandArgument[]): Promise<Reply>;
  readonly report: (error: Error) => void;
}

export class Tags {
  /** The loads that will share one request for their stamp, by the time that their marks must stay. */
  private readonly beginning = new Map<number | undefined, { tags: Set<string>; stamp: Promise<Stamp | null> }>();

  constructor(private readonly host: TagHost) {}

  /** Whether the copies of this process prove that a value is valid. */
  areKnownUnchanged({ since, tags }: Tagging, nowMs: number): boolean {
    for (const tag of tags) if (!isAtOrBefore(this.host.copies.get(markOf(tag), nowMs)?.read(), since)) return false;
    return true;
  }

  /** Returns the tags that were invalidated after the stamp, and those about which the server does not tell. */
  async changed({ since, tags }: Tagging, keptMs = HOUR_MS): Promise<string[]> {
    const marks = await Promise.all(tags.map((tag) => this.markOf(tag, keptMs)));
    return tags.filter((_, i) => !isAtOrBefore(marks[i], since));
  }

  /** The present stamp. Null if the server does not answer. */
  async stamp(): Promise<Stamp | null> {
    return ((await this.host.copies.find(COUNTER))?.read() as Stamp | undefined) ?? this.begin([]);
  }

  /**
   * The stamp for what was made without the cache at this wall time. Null if the server does not answer. Invalidations from
   * before the creation of the cells are unknown, and count as none.
   */
  async stampAt(wallMs: number): Promise<Stamp | null> {
    const { host } = this;
    const now = await this.begin([]);
    const cells = await host.send('GETRANGE', host.nameOf(CELLS), 2, 1 + STAMP_LENGTH).catch(host.report);
    if (now === null || !isAtOrBefore(String(cells), now)) return null;
    const then = now.slice(0, EPOCH_LENGTH) + String(Math.floor(wallMs)).padStart(COUNT_LENGTH, '0');
    // The middle one is that time, kept between the creation and the present.
    return [String(cells), then, now].sort()[1];
  }

  /** Creates the mark if it is missing. Null if the server does not answer, or if an invalidation of this tag has failed. */
  async markOf(tag: string, keptMs = HOUR_MS): Promise<Stamp | null> {
    const { host } = this;
    if (host.isInDoubt(markOf(tag))) return null;
    const mark = (await host.copies.find(markOf(tag)))?.read() as Stamp | undefined;
    return mark ?? (await this.keep([tag], keptMs).catch(host.report))?.[1] ?? null;
  }

  /** Returns the stamp for a load. Its tags get their marks now, so that no other tag of their cells can void it. */
  begin(tags: readonly string[], keptMs?: number): Promise<Stamp | null> {
    const { beginning } = this;
    const batch = beginning.get(keptMs);
    if (batch !== undefined && batch.tags.size + tags.length <= BATCH_TAGS_MAX) {
      for (const tag of tags) batch.tags.add(tag);
      return batch.stamp;
    }
    const all = new Set(tags);
    const stamp = Promise.resolve().then(async () => {
      beginning.delete(keptMs);
      return (await this.keep([...all], keptMs).catch(this.host.report))?.[0] ?? null;
    });
    beginning.set(keptMs, { tags: all, stamp });
    return stamp;
  }

  /** Prepares the marks for a loaded value. Returns false if it must not be stored, because it has overlapped an invalidation. */
  async end({ since, tags }: Tagging, keptMs: number | undefined): Promise<boolean> {
    const stamps = await this.keep(tags, keptMs).catch(this.host.report);
    return stamps?.slice(1).every((mark) => isAtOrBefore(mark, since)) === true;
  }

  /** Makes the marks stay for this time, or for ever. Returns the present stamp, followed by the marks. */
  async keep(tags: readonly string[], keptMs: number | undefined): Promise<Stamp[]> {
    if (tags.length > BATCH_TAGS_MAX) {
      const parts = Array.from({ length: Math.ceil(tags.length / BATCH_TAGS_MAX) }, (_, i) =>
        this.keep(tags.slice(i * BATCH_TAGS_MAX, (i + 1) * BATCH_TAGS_MAX), keptMs),
      );
      return (await Promise.all(parts)).flatMap((stamps, i) => (i === 0 ? stamps : stamps.slice(1)));
    }
    const names = [COUNTER, CELLS, ...tags.map(markOf)].map((key) => this.host.nameOf(key));
    const counter = `s:${newEpoch()}${String(Math.floor(realClock.wallMs())).padStart(COUNT_LENGTH, '0')}`;
    const ms = keptMs === undefined ? 0 : Math.max(Math.ceil(keptMs), MARK_MS_MIN);
    const script = this.host.link.local === null ? KEEP.anywhere : KEEP.local;
    const stamps = (await this.host.send('EVAL', script, names.length, ...names, counter, ms)) as Buffer[];
    return stamps.map((stamp) => stamp.toString('latin1', 2));
  }

  async removeMark(key: string): Promise<void> {
    const names = [COUNTER, CELLS, key].map((each) => this.host.nameOf(each));
    await this.host.send('EVAL', INVALIDATE_SCRIPT, names.length, ...names, Math.floor(realClock.wallMs()));
  }
}

/** The key of the mark of a tag. */
export function markOf(tag: string): string {
  return MARK + tag;
}

/** Whether this is the key of the counter, of the cells or of a mark. */
export function isOfTags(key: string): boolean {
  return key.charCodeAt(0) === BRACE && key.startsWith(COUNTER);
}

export function isAtOrBefore(stamp: unknown, later: Stamp): boolean {
  return typeof stamp === 'string' && stamp <= later && later.startsWith(stamp.slice(0, EPOCH_LENGTH));
}

function newEpoch(): string {
  return randomUUID().slice(0, EPOCH_LENGTH);
}
