/**
 * Registry: the keys in the server through which a writer ends the copies of other processes.
 *
 * A process serves a copy only while it has a *read lease*, and has *announced* the cell of the key, which a hash chooses. After
 * its write, a writer looks at that cell. If nobody has announced it, the write is complete. Otherwise it takes a *ticket*, which
 * each reader with a lease then owes, and rings a bell. A reader *acknowledges* by a renewal during which it serves no copy. The
 * writer waits for the last acknowledgement, or for the end of the leases. So a frozen or dead reader costs one lease.
 *
 * The reply to a renewal must end the copies of all earlier writes. One server sends its invalidations before that reply. In a
 * cluster they come from other masters and may be late, so writers append their keys to a *log*, which renewals return.
 *
 * Cells and readers are one string, so the server cannot lose only a part. If it is lost, it returns with another *epoch*, and
 * writers wait until the leases that it may have had are over. Its remaining lifetime is the clock of the scripts. A bell is a
 * key that readers track. So all this needs only the rights for strings, keys and scripts, and works in any Redis.
 */
import { randomUUID } from 'node:crypto';
import { DAY_MS, KIB } from '../base';
import type { CommandArgument, Reply } from '../resp';

/** With the timer and the round trip of a writer, a frozen reader delays it by less than 100 ms. */
export const LEASE_MS = 90;
export const CELLS = 65_536;
/** For so long, writers heed an announcement. A cell has the second of the latest one, modulo 250. */
export const ANNOUNCED_MS = 6000;
/** The server keeps at least so much of the log. A reader that is further behind drops all its copies. */
const LOG_BYTES = 64 * KIB;
/** A larger batch of writes counts as one of all keys. */
const BATCH_KEYS_MAX = 1000;

/**
 * KEYS are the registry, the log, the bell and the last ticket that nobody owes. ARGV begins with a new epoch and the caller.
 * After the cells, the registry has `epoch position ticket readers;`, and a reader is `id,end of its lease,oldest ticket owed `.
 * The deletion is the first write, because a full server lets a script go on after that.
 */
const PRELUDE = `redis.call('DEL', KEYS[3])
local now = ${DAY_MS} - redis.call('PTTL', KEYS[1])
if now < 0 or now > ${DAY_MS} then
now = 0 redis.call('SETRANGE', KEYS[1], ${CELLS}, ARGV[1] .. ' 0 0 ;') redis.call('PEXPIRE', KEYS[1], ${DAY_MS}) end
local epoch, position, ticket, readers = redis.call('GETRANGE', KEYS[1], ${CELLS}, -1):match('^(%x+) (%d+) (%d+) ([^;]*)')
local second, READER = math.floor(now / 1000) % 250 + 1, '(%x+),(%d+),(%d+) '
local function save() redis.call('SETRANGE', KEYS[1], ${CELLS}, string.format('%s %.0f %.0f %s;', epoch, position, ticket, readers)) end`;

/** ARGV goes on with a line for the log, and the cells. No cell stands for all. */
const WRITE_SCRIPT = `${PRELUDE}
local line, isCopied, waitMs = ARGV[3], #ARGV == 3, 0
for i = 4, readers == '' and 0 or #ARGV do
local cell = redis.call('GETRANGE', KEYS[1], ARGV[i], ARGV[i]):byte()
if cell > 0 and (second + 1 - cell) % 250 <= ${ANNOUNCED_MS / 1000 + 2} then isCopied = true break end end
if isCopied then ticket = ticket + 1
readers = readers:gsub(READER, function(id, ends, owed)
if ends - now < 0 then return '' elseif id == ARGV[2] then return end
waitMs = math.max(waitMs, ends - now + 1)
return string.format('%s,%s,%.0f ', id, ends, owed == '0' and ticket or owed) end) end
if waitMs > 0 then redis.call('SET', KEYS[3], '') redis.call('DEL', KEYS[3]) end
if line ~= '' then position = position + #line
local length = redis.call('APPEND', KEYS[2], line)
if length == #line or length > ${2 * LOG_BYTES} then
redis.call('SET', KEYS[2], redis.call('GETRANGE', KEYS[2], -${LOG_BYTES}, -1), 'PX', ${DAY_MS}) end end
if isCopied or line ~= '' then save() end
return {epoch, now, ticket + 0, waitMs}`;

/** ARGV goes on with whether it acknowledges, whether it wants a lease, its position in the log or -1, and cells to announce. */
const RENEW_SCRIPT = `${PRELUDE}
local own, settled, mark = 0, ticket + 0, string.char(second)
readers = readers:gsub(READER, function(id, ends, owed)
if id == ARGV[2] then own = owed + 0 return '' elseif ends - now < 0 then return '' end
if owed ~= '0' then settled = math.min(settled, owed - 1) end end)
if ARGV[3] == '1' then
if own > 0 and settled >= own then redis.call('SET', KEYS[4], string.format('%s %.0f', epoch, settled), 'PX', 1000) end
own = 0 end
if ARGV[4] == '1' then readers = string.format('%s%s,%.0f,%.0f ', readers, ARGV[2], now + ${LEASE_MS}, own) end
for i = 6, #ARGV do redis.call('SETRANGE', KEYS[1], ARGV[i], mark) end
save()
local behind = ARGV[5] == '-1' and 0 or position - ARGV[5]
local log = behind == 0 and '' or behind > 0 and behind <= redis.call('STRLEN', KEYS[2]) and redis.call('GETRANGE', KEYS[2], -behind, -1)
return {epoch, position + 0, own, log or 0}`;

export interface Ticket {
  readonly epoch: string;
  /** For how long the registry has existed. */
  readonly ageMs: number;
  readonly number: number;
  /** After this time, the leases of all who owe it have ended. It is 0 if nobody does. */
  readonly waitMs: number;
}

interface Renewal {
  readonly epoch: string;
  readonly owesTicket: boolean;
  /** The keys that others have written since the last renewal. Null stands for all. */
  readonly written: readonly string[] | null;
}

export class Registry {
  readonly bell: string;
  readonly settled: string;
  private readonly names: readonly string[];
  private readonly id = randomUUID().slice(-12);
  private epoch = '';
  private position = 0;

  /**
   * @param head the beginning of all names of the cache. These names do not end with a brace, so no key of a user has one.
   * @param isOneServer whether all commands run in their order, and invalidations cannot be late. That needs no log.
   */
  constructor(
    head: string,
    private readonly isOneServer: boolean,
    private readonly send: (...words: CommandArgument[]) => Promise<Reply>,
  ) {
    this.names = ['registry', 'log', 'bell', 'settled'].map((name) => `${head}}:slotcache-${name}`);
    [, , this.bell, this.settled] = this.names;
  }

  /** Tells of writes that the server has made. Null stands for all keys. */
  async noteWrites(given: readonly string[] | null): Promise<Ticket> {
    const keys = given !== null && given.length <= BATCH_KEYS_MAX ? given : null;
    const line = this.isOneServer ? '' : `${JSON.stringify([this.id, keys])}\n`;
    if (line.length > LOG_BYTES / 4) return this.noteWrites(null);
    const [epoch, ageMs, number, waitMs] = await this.run(WRITE_SCRIPT, [line, ...(keys ?? []).map(cellOf)]);
    return { epoch: String(epoch), ageMs, number, waitMs: Math.min(waitMs as number, LEASE_MS) } as Ticket;
  }

  /** Whether all have acknowledged. The server sends an invalidation of `settled` when that may have changed. */
  async isSettled({ epoch, number }: Ticket): Promise<boolean> {
    const [ofEpoch, last] = String(await this.send('GET', this.settled)).split(' ');
    return ofEpoch === epoch && Number(last) >= number;
  }

  /** Only one renewal may be on its way. The server then sends an invalidation of `bell` for the next ticket. */
  async renew(acknowledges: boolean, wantsLease: boolean, cells: Iterable<number>): Promise<Renewal> {
    const words = [Number(acknowledges), Number(wantsLease), this.isOneServer ? -1 : this.position, ...cells];
    const [, reply] = await Promise.all([this.send('EXISTS', this.bell), this.run(RENEW_SCRIPT, words)]);
    const [epoch, position, owed, log] = reply;
    const isComplete = this.isOneServer || (String(epoch) === this.epoch && log !== 0);
    this.epoch = String(epoch);
    this.position = position as number;
    return { epoch: this.epoch, owesTicket: owed !== 0, written: isComplete ? this.keysIn(String(log)) : null };
  }

  private run(script: string, words: readonly CommandArgument[]): Promise<Reply[]> {
    const { id, names } = this;
    return this.send('EVAL', script, names.length, ...names, randomUUID().slice(-12), id, ...words) as Promise<Reply[]>;
  }

  private keysIn(log: string): string[] | null {
    try {
      const lines = log.split('\n').slice(0, -1);
      const writes = lines
        .map((line) => JSON.parse(line) as [string, string[] | null])
        .filter(([id]) => id !== this.id);
      return writes.some(([, keys]) => keys === null) ? null : writes.flatMap(([, keys]) => keys!);
    } catch {
      // A failover has taken the log back, so the position is within a line.
      return null;
    }
  }
}

/** FNV-1a, folded to 16 bits. */
export function cellOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < key.length; i++) hash = Math.imul(hash ^ key.charCodeAt(i), 0x01000193);
  return (hash ^ (hash >>> 16)) & (CELLS - 1);
}
