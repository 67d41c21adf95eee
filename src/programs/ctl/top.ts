/**
 * `slotcache top`: a live view of each group. The config servers send counters, and two replies give the rates.
 */
import { realTimers, SECOND_MS, shownWord, sleep } from '../../base';
import type { StatusReply } from '../../nodes/config';
import { isRefusal } from '../../operations/control/refusal';
import { cellText, printable } from '../../parts/documents';
import { EXIT, Failure } from './failure';
import { healthText } from './status/verbs';
import { textOf } from './present';
import { ratesOf, type Rates } from './rates';
import { read, valuesOf, type Verb } from './verb';

const INTERVAL_SECONDS = 2;
/** Of all groups together, so many hot keys and slow commands are shown. */
const LISTED_MAX = 5;
const KEY_CHARS_MAX = 70;

export const TOP_VERB: Verb = read('top', '', 'a live view: requests, hits, memory, lag, hot keys, slow commands', {
  daily: ['look', 'a live view of requests, hits, hot keys and slow commands'],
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
    let before = await context.control.read('TOP');
    for (;;) {
      await sleep(realTimers, intervalMs);
      try {
        const [rows, status] = await Promise.all([context.control.read('TOP'), context.control.read('STATUS')]);
        const groups = rows.map((row) => ratesOf(row, before));
        const { problems, verdict } = status;
        if (redraw === undefined) return context.show({ verdict, groups, problems }, viewText(groups, status));
        redraw(viewText(groups, status));
        before = rows;
      } catch (error) {
        // An operator needs this view most while the config servers fail.
        if (redraw === undefined || !isRefusal(error, 'unreachable')) throw error;
        redraw(error.message);
      }
    }
  },
});

function viewText(groups: readonly Rates[], status: StatusReply): string {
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
  const hot = groups
    .flatMap(({ group, 'hot-keys': keys }) => keys.map((each) => ({ group, ...each })))
    .sort((a, b) => b.requests - a.requests)
    .map(({ group, key, requests }) => ({ group, 'requests/s': cellText(requests, 'count'), 'hot-key': keyText(key) }));
  const slow = groups
    .flatMap(({ group, 'slow-commands': commands }) => commands.map((each) => ({ group, ...each })))
    .sort((a, b) => b['at-ms'] - a['at-ms'])
    .map((each) => ({
      group: each.group,
      time: cellText(each['at-ms'], 'time'),
      took: cellText(each['duration-us'] / 1000, 'ms'),
      'slow-command': keyText(`${each.command} ${each.key}`),
    }));
  const compressing = groups
    .filter((each) => each['saved-bytes'] !== null)
    .map((each) => ({
      group: each.group,
      'saved-by-compression': cellText(each['saved-bytes'], 'bytes'),
      cpu: cellText(each['compression-cpu-share'], 'share'),
    }));
  const lists = [compressing, hot.slice(0, LISTED_MAX), slow.slice(0, LISTED_MAX)]
    .filter(({ length }) => length > 0)
    .map((rows) => textOf(rows));
  return [healthText(status), textOf(table), ...lists].join('\n\n');
}

function keyText(key: string): string {
  const text = printable(key);
  return text.length > KEY_CHARS_MAX ? `${text.slice(0, KEY_CHARS_MAX)}…` : text;
}
