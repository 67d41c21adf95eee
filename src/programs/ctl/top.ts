/**
 * `slotcache top`: a live view of each group, and of who causes its load. The config servers send counters, and two replies
 * give the rates.
 */
import { decodeUtf8, realTimers, SECOND_MS, shownWord, sleep } from '../../base';
import type { StatusReply } from '../../nodes/config';
import { isRefusal } from '../../operations/control/refusal';
import type { ClusterLoad, SlowRow } from '../../operations/load';
import { cellText, printable } from '../../parts/documents';
import { largestRows, type LoadRow } from '../../parts/sessions';
import { EXIT, Failure } from './failure';
import { healthText } from './status/verbs';
import { textOf } from './present';
import { ratesOf, type Rates } from './rates';
import { usageTableOf } from './usage';
import { read, valuesOf, type Verb, type VerbContext } from './verb';

const INTERVAL_SECONDS = 2;
/** Of each table of the load, so many rows with the most requests and with the most written bytes are shown. */
const ROWS_MAX = { requests: 3, writtenBytes: 1 };
const USAGE_ROWS_MAX = 8;
const SLOW_ROWS_MAX = 5;
const TEXT_CHARS_MAX = 70;
const TABLES = { users: 'user', clients: 'client', commands: 'command', prefixes: 'prefix', keys: 'hot key' } as const;

export const TOP_VERB: Verb = read(
  'top',
  '',
  'a live view: requests, memory, lag, who causes the load, slow commands',
  {
    daily: ['look', 'the load by client, command and prefix; hot keys, slow commands'],
    options: [
      ['--interval <seconds>', `the time between two views (default: ${INTERVAL_SECONDS})`],
      ['--once', 'print one view and end, as it does without a terminal'],
    ],
    async steps(context, _words, options) {
      const { interval = String(INTERVAL_SECONDS) } = valuesOf(options);
      const intervalMs = SECOND_MS * Number(interval);
      if (!(intervalMs >= 100 && intervalMs <= 3_600_000))
        throw new Failure(EXIT.usage, `--interval takes 0.1 to 3600 seconds, not ${shownWord(interval)}`);
      const redraw = options.once === true || context.isJson ? undefined : context.redraw;
      // The proxies begin to report their load when it is first asked for.
      let [before] = await Promise.all([context.control.read('TOP'), loadOf(context)]);
      for (;;) {
        await sleep(realTimers, intervalMs);
        try {
          const { control } = context;
          const [rows, status, load] = await Promise.all([
            control.read('TOP'),
            control.read('STATUS'),
            loadOf(context),
          ]);
          const groups = rows.map((row) => ratesOf(row, before));
          const { problems, verdict } = status;
          const text = viewText(groups, status, load);
          if (redraw === undefined) return context.show({ verdict, groups, load, problems }, text);
          redraw(text);
          before = rows;
        } catch (error) {
          // An operator needs this view most while the config servers fail.
          if (redraw === undefined || !isRefusal(error, 'unreachable')) throw error;
          redraw(error.message);
        }
      }
    },
  },
);

/** Returns null if the config servers are too old to know it. */
async function loadOf({ control }: VerbContext): Promise<ClusterLoad | null> {
  try {
    return await (await import('../../operations/load')).readLoad(control);
  } catch (error) {
    if (isRefusal(error, 'unknown-command')) return null;
    throw error;
  }
}

function viewText(groups: readonly Rates[], status: StatusReply, load: ClusterLoad | null): string {
  const table = groups.map((each) => ({
    group: each.group,
    master: each.master,
    'requests/s': cellText(each['requests-per-second'], 'count'),
    hits: cellText(each['hit-ratio'], 'share'),
    memory:
      cellText(each['used-bytes'], 'bytes') + (each['max-bytes'] ? ` of ${cellText(each['max-bytes'], 'bytes')}` : ''),
    lag: cellText(each['lag-bytes'], 'bytes'),
    command: cellText(each['command-ms'], 'ms'),
    ping: cellText(each['round-trip-ms'], 'ms'),
    'evicted/s': cellText(each['evictions-per-second'], 'count'),
    keys: cellText(each.keys, 'count'),
  }));
  const compressing = groups
    .filter((each) => each['saved-bytes'] !== null)
    .map((each) => ({
      group: each.group,
      'saved-by-compression': cellText(each['saved-bytes'], 'bytes'),
      cpu: cellText(each['compression-cpu-share'], 'share'),
    }));
  const ofLoad =
    load === null
      ? []
      : [
          usageTableOf(load.usage.slice(0, USAGE_ROWS_MAX)),
          loadRowsOf(load),
          load.slow.slice(0, SLOW_ROWS_MAX).map(slowRowOf),
        ];
  const lists = [compressing, ...ofLoad].filter(({ length }) => length > 0).map((rows) => textOf(rows));
  const missing = load?.missing.join(', ') ?? 'this cluster, until its config servers are upgraded';
  const notes = missing === '' ? [] : [`not counted: the clients of ${missing}`];
  return [healthText(status), textOf(table), ...lists, ...notes].join('\n\n');
}

function loadRowsOf(load: ClusterLoad) {
  const rowOf = (by: string, { bytes, client, database, name, requests, user, writtenBytes }: LoadRow) => ({
    'load-by': by,
    name: shortText(decodeUtf8(name)) + (database === 0 ? '' : ` (database ${database})`),
    'requests/s': cellText(requests, 'count'),
    share: cellText(Math.min(1, requests / load.requests), 'share'),
    'traffic/s': cellText(Math.round(bytes), 'bytes'),
    'written/s': cellText(Math.round(writtenBytes), 'bytes'),
    'mostly-from': `${shortText(decodeUtf8(client))}, user ${shortText(decodeUtf8(user))}`,
  });
  const tables = Object.keys(TABLES) as (keyof typeof TABLES)[];
  return tables.flatMap((table) => largestRows(load[table], ROWS_MAX).map((row) => rowOf(TABLES[table], row)));
}

function slowRowOf({ address, atMs, command, count, durationMs, name, user }: SlowRow) {
  return {
    'slow-command': shortText(command),
    took: cellText(durationMs, 'ms'),
    times: count,
    client: shortText(name),
    user: shortText(user),
    address: printable(address),
    last: cellText(atMs, 'time'),
  };
}

function shortText(whole: string): string {
  const text = printable(whole);
  return text.length > TEXT_CHARS_MAX ? `${text.slice(0, TEXT_CHARS_MAX)}…` : text;
}
