/**
 * Tags: tells whether a tag has been invalidated since a value was loaded. Nothing lists the values of a tag.
 *
 * A cache has one *counter*, which each invalidation raises. A *stamp* is a reading of it. A value has the stamp from before its
 * load. Each tag in use has a *mark*, which is the stamp of its creation, and an invalidation deletes the mark. So a value is valid
 * while none of its tags has a mark that is later than its own stamp.
 *
 * The server may evict any of these keys, which can only cause misses. A lost mark returns with the present stamp. A lost counter
 * returns with another random *epoch*, and stamps of different epochs never match. The counter also keeps up with the wall clock,
 * so that it does not repeat itself after a failover has undone its last steps.
 *
 * The counter and the marks are values of the cache under reserved keys, so processes keep copies of them as of any other.
 * Those keys begin with a brace, which ends the hash tag. So they are all in one slot, and a script can change them in one step.
 */
import { randomBytes } from 'node:crypto';
import { realClock } from '../base';
import type { CommandArgument, Reply } from '../resp';
import type { Stored } from './values';

/** Eight hexadecimal digits of the epoch, and fifteen decimal ones of the count. Stamps of one epoch can be compared as text. */
export type Stamp = string;

export interface Tagging {
  readonly since: Stamp;
  readonly tags: readonly string[];
}

export const STAMP_LENGTH = 23;
const EPOCH_LENGTH = 8;
const COUNTER = '}slotcache-tags';
const MARK = `${COUNTER}:`;
/** This is longer than any load. */
const MARK_MS_MIN = 3_600_000;

/** As values, stamps follow the two characters `s:`. */
const EPOCH_END = 2 + EPOCH_LENGTH;
/** KEYS are the counter and the marks. ARGV has a new counter, and how many ms the marks must stay, or 0 for ever. */
const KEEP_SCRIPT = `
local now = redis.call('GET', KEYS[1])
if not now then now = ARGV[1] redis.call('SET', KEYS[1], now) end
local stamps, ms = {now}, tonumber(ARGV[2])
for i = 2, #KEYS do
  local mark, left = redis.call('GET', KEYS[i]), redis.call('PTTL', KEYS[i])
  if not mark or mark:sub(1, ${EPOCH_END}) ~= now:sub(1, ${EPOCH_END}) then
    mark, left = now, 0
    redis.call('SET', KEYS[i], mark)
  end
  if left >= 0 and ms == 0 then redis.call('PERSIST', KEYS[i]) end
  if left >= 0 and left < ms then redis.call('PEXPIRE', KEYS[i], string.format('%.0f', 2 * ms)) end
  stamps[i] = mark
end
return stamps`;
/** The deletion comes first, because a full server lets a script write if it has written already. */
const INVALIDATE_SCRIPT = `
redis.call('DEL', KEYS[2])
local now = redis.call('GET', KEYS[1])
if not now then return end
local count = math.max(tonumber(now:sub(${EPOCH_END + 1})) + 1, tonumber(ARGV[1]))
redis.call('SET', KEYS[1], now:sub(1, ${EPOCH_END}) .. string.format('%015.0f', count))`;

interface TagHost {
  nameOf(key: string): string;
  /** The copy of this process, if it may be used. */
  copyOf(key: string, nowMs: number): Stored | null;
  read(key: string): Promise<Stored | null>;
  isInDoubt(key: string): boolean;
  send(...words: CommandArgument[]): Promise<Reply>;
  readonly report: (error: Error) => void;
}

export class Tags {
  /** @param markMsMin a mark outlives each value that has its tag, and stays at least for this time */
  constructor(
    private readonly host: TagHost,
    private readonly markMsMin = MARK_MS_MIN,
  ) {}

  /** Whether the copies of this process prove that a value is valid. */
  areKnownUnchanged({ since, tags }: Tagging, nowMs: number): boolean {
    for (const tag of tags) if (!isAtOrBefore(this.host.copyOf(markOf(tag), nowMs)?.read(), since)) return false;
    return true;
  }

  /** Returns the tags that were invalidated after the stamp, and those about which the server does not tell. */
  async changed({ since, tags }: Tagging): Promise<string[]> {
    const marks = await Promise.all(tags.map((tag) => this.markOf(tag)));
    return tags.filter((_, i) => !isAtOrBefore(marks[i], since));
  }

  /** The present stamp, or one that is up to 100 ms old. Null if the server does not answer. */
  async stamp(): Promise<Stamp | null> {
    return ((await this.host.read(COUNTER))?.read() as Stamp | undefined) ?? this.begin([]);
  }

  /** Creates the mark if it is missing. Null if the server does not answer, or if an invalidation of this tag has failed. */
  async markOf(tag: string): Promise<Stamp | null> {
    const { host } = this;
    if (host.isInDoubt(markOf(tag))) return null;
    const mark = (await host.read(markOf(tag)))?.read() as Stamp | undefined;
    return mark ?? (await this.keep([tag], this.markMsMin).catch(host.report))?.[1] ?? null;
  }

  /** Returns the stamp for a load. Its tags get their marks now, so that the invalidation of others cannot void it. */
  async begin(tags: readonly string[]): Promise<Stamp | null> {
    return (await this.keep(tags, this.markMsMin).catch(this.host.report))?.[0] ?? null;
  }

  /** Prepares the marks for a loaded value. Returns false if it must not be stored, because it has overlapped an invalidation. */
  async end({ since, tags }: Tagging, keptMs: number | undefined): Promise<boolean> {
    const stamps = await this.keep(tags, keptMs).catch(this.host.report);
    return stamps?.slice(1).every((mark) => isAtOrBefore(mark, since)) === true;
  }

  /** Makes the marks stay for this time, or for ever. Returns the present stamp, followed by the marks. */
  async keep(tags: readonly string[], keptMs: number | undefined): Promise<Stamp[]> {
    const names = [COUNTER, ...tags.map(markOf)].map((key) => this.host.nameOf(key));
    const counter = `s:${newEpoch()}${String(Math.floor(realClock.wallMs())).padStart(STAMP_LENGTH - EPOCH_LENGTH, '0')}`;
    const ms = keptMs === undefined ? 0 : Math.max(keptMs, this.markMsMin);
    const stamps = (await this.host.send('EVAL', KEEP_SCRIPT, names.length, ...names, counter, ms)) as Buffer[];
    return stamps.map((stamp) => stamp.toString('latin1', 2));
  }

  async removeMark(key: string): Promise<void> {
    const { host } = this;
    await host.send(
      'EVAL',
      INVALIDATE_SCRIPT,
      2,
      host.nameOf(COUNTER),
      host.nameOf(key),
      Math.floor(realClock.wallMs()),
    );
  }
}

/** The key of the mark of a tag. */
export function markOf(tag: string): string {
  return MARK + tag;
}

/** Whether this is the key of the counter or of a mark. */
export function isOfTags(key: string): boolean {
  return key.startsWith(COUNTER);
}

export function isAtOrBefore(stamp: unknown, later: Stamp): boolean {
  return typeof stamp === 'string' && stamp <= later && later.startsWith(stamp.slice(0, EPOCH_LENGTH));
}

function newEpoch(): string {
  return randomBytes(EPOCH_LENGTH / 2).toString('hex');
}
