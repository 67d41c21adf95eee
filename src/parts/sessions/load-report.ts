/**
 * What a proxy or a data node tells the leading config server about its own clients, as JSON. operations/load.ts adds the
 * reports up. Their size is limited, so a row that is small at each node may be missing from the sum.
 */
import * as v from 'valibot';
import { decodeUtf8, objectOf, sum, type Parsed } from '../../base';
import { shownCommand } from '../../commands';
import { clientOf, NAME_CHARS_MAX, type LoadRow, type LoadSampler, type Sample } from './load-sampler';
import type { SlowCommands } from './slow-commands';
import { USAGE_ROW, type UsageRow } from './usage';

/** A table has so many rows with the most requests, and so many with the most written bytes. */
const ROWS_MAX = { requests: 20, writtenBytes: 5 };
const SLOW_SENDERS_MAX = 48;
/** One to three parts of a key, each with its separator. */
const PREFIX_PARTS = /^([^:/.]{1,64}[:/.])([^:/.\d]{1,64}[:/.])?([^:/.\d]{1,64}[:/.])?/;

const ROWS = v.array(
  objectOf<LoadRow>({
    ...v.entriesFromList(['name', 'user', 'client'], v.string()),
    ...v.entriesFromList(['database', 'requests', 'writes', 'bytes', 'writtenBytes', 'samples'], v.number()),
  }),
);

export type LoadReport = Parsed<typeof LOAD_REPORT>;
export const LOAD_REPORT = v.object({
  requests: v.number(),
  ...v.entriesFromList(['users', 'clients', 'commands', 'prefixes', 'keys'], ROWS),
  /** A node of 0.6.0 does not tell it. */
  usage: v.optional(v.array(USAGE_ROW), []),
  /** Who has sent the commands of its slow log. The log of a data node has no users, and knows only the address of a proxy. */
  senders: v.array(
    v.object({ ...v.entriesFromList(['command', 'user', 'name', 'address'], v.string()), atMs: v.number() }),
  ),
});

/** @param slowLog of its entries, only those with a user are reported */
export function loadReportOf(
  sampler: LoadSampler,
  slowLog: Pick<SlowCommands, 'last'>,
  usage: readonly UsageRow[],
): string {
  const users = sampler.rows(({ user }) => [user.slice(0, NAME_CHARS_MAX)]);
  const report: LoadReport = {
    requests: sum(users, ({ requests }) => requests),
    users: largestRows(users),
    clients: largestRows(sampler.rows((sample) => [clientOf(sample)])),
    commands: largestRows(sampler.rows(({ spec }) => [spec.name])),
    prefixes: largestRows(sampler.rows(prefixesOf)),
    keys: largestRows(sampler.keys()),
    usage,
    senders: sendersIn(slowLog),
  };
  return JSON.stringify(report);
}

/** A few large writes can fill the memory, so they are not pushed out by many small reads. @param rows in their order */
export function largestRows(rows: readonly LoadRow[], limits = ROWS_MAX): LoadRow[] {
  const writing = rows.filter(({ writtenBytes }) => writtenBytes > 0).sort((a, b) => b.writtenBytes - a.writtenBytes);
  const heaviest = writing.slice(0, limits.writtenBytes);
  return rows.filter((row, i) => i < limits.requests || heaviest.includes(row));
}

/** `shop:cart:17:items` has `shop:` and `shop:cart:`. A later part with a digit is taken for an id. */
function prefixesOf({ key }: Sample): string[] {
  const parts = (PREFIX_PARTS.exec(key ?? '') ?? []).slice(1).filter(Boolean);
  return parts.map((_, i) => parts.slice(0, i + 1).join(''));
}

/** At a proxy, all commands behind a slow one are late too. So those whose cost is constant come last. */
function sendersIn(slowLog: Pick<SlowCommands, 'last'>): LoadReport['senders'] {
  const senders = new Map<string, LoadReport['senders'][number]>();
  const entries = slowLog.last(4 * SLOW_SENDERS_MAX).sort((a, b) => Number(a.isFast) - Number(b.isFast));
  for (const { address, clientName, unixSeconds, user, words } of entries) {
    const command = shownCommand(words.map(decodeUtf8));
    const id = `${address} ${command}`;
    if (user === null || senders.has(id) || senders.size === SLOW_SENDERS_MAX) continue;
    const name = clientName.slice(0, NAME_CHARS_MAX);
    senders.set(id, {
      command,
      user: decodeUtf8(user.slice(0, NAME_CHARS_MAX)),
      name,
      address,
      atMs: 1000 * unixSeconds,
    });
  }
  return [...senders.values()];
}
