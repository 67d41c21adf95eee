/**
 * Who does what in a cluster: the load by user, client, command, prefix and key, and the slow commands with their senders.
 *
 * Each proxy and data node reports on its own clients, and the leading config server collects the reports (LOAD).
 *
 * Only the log of a data node says which command was slow, because at a proxy all that waited behind it are late too. But that
 * log names the proxy as the client. So the sender is looked up among the late commands that the proxies have reported.
 */
import { groupBy, jsonOrNull, sum } from '../base';
import { hostIn } from '../commands';
import type { LoadReplyRow } from '../nodes/config';
import { HOT_SAMPLES_MIN, LOAD_REPORT, mergeRows, mergeUsage, type LoadReport, type LoadRow } from '../parts/sessions';
import type { ConfigClient } from './control/client';

/** A longer prefix is listed from this share of the shorter one on, and replaces that from the second share on. */
const PREFIX_SHARES = { listed: 0.1, replacing: 0.9 };
/** Unless an application is known to have sent it, such a command comes from a daemon or the console. */
export const OF_DAEMONS =
  /^(?:AUTH|CLIENT|CONFIG|HELLO|INFO|MEMORY USAGE|PING|PSYNC|REPLCONF|SELECT|SLOTCACHE|SLOWLOG)\b/;

/** Its texts are not escaped. `user` is '' if the sender is unknown; `address` may then be that of a proxy. */
export type SlowRow = Readonly<
  Record<'node' | 'command' | 'user' | 'name' | 'address', string> & Record<'atMs' | 'durationMs' | 'count', number>
>;

export interface ClusterLoad extends Readonly<Omit<LoadReport, 'senders'>> {
  /** The newest come first. Repetitions are one row, with the last time and the longest duration. */
  readonly slow: readonly SlowRow[];
  /** The nodes whose clients are not counted. A proxy begins to report a second after the first request. */
  readonly missing: readonly string[];
}

export async function readLoad(control: Pick<ConfigClient, 'read'>): Promise<ClusterLoad> {
  const nodes = (await control.read('LOAD')).map((row) => ({
    ...row,
    load: jsonOrNull(LOAD_REPORT, row.report ?? ''),
  }));
  const reports = nodes.flatMap(({ load }) => load ?? []);
  const merged = (table: 'users' | 'clients' | 'commands' | 'prefixes' | 'keys'): LoadRow[] =>
    mergeRows(reports.flatMap((report) => report[table]));
  const senders = reports.flatMap((report) => report.senders);
  return {
    requests: sum(reports, ({ requests }) => requests),
    users: merged('users'),
    clients: merged('clients'),
    commands: merged('commands'),
    prefixes: tellingPrefixes(merged('prefixes')),
    keys: merged('keys').filter(({ samples }) => samples >= HOT_SAMPLES_MIN),
    usage: mergeUsage(reports.flatMap(({ usage }) => usage)).sort(
      (a, b) => b.bytes - a.bytes || b.connections - a.connections,
    ),
    slow: slowRowsOf(nodes, senders),
    missing: nodes.filter(({ load, report }) => load === null && report !== null).map(({ node }) => node),
  };
}

/** Leaves out `shop:` if nearly all of it is `shop:cart:`, and `user:ada:` if that is one of many in `user:`. */
function tellingPrefixes(rows: readonly LoadRow[]): LoadRow[] {
  const isWithin = (inner: LoadRow, outer: LoadRow): boolean => inner !== outer && inner.name.startsWith(outer.name);
  const shareOf = (inner: LoadRow, outer: LoadRow): number[] => [
    inner.requests / outer.requests,
    inner.bytes / outer.bytes,
  ];
  const isReplaced = (row: LoadRow): boolean =>
    rows.some((inner) => isWithin(inner, row) && Math.min(...shareOf(inner, row)) >= PREFIX_SHARES.replacing);
  const isSmall = (row: LoadRow): boolean =>
    rows.some((outer) => isWithin(row, outer) && Math.max(...shareOf(row, outer)) < PREFIX_SHARES.listed);
  return rows.filter((row) => !isReplaced(row) && !isSmall(row));
}

function slowRowsOf(nodes: readonly LoadReplyRow[], senders: LoadReport['senders']): SlowRow[] {
  const byCommand = groupBy(senders, ({ command }) => command);
  const rows = nodes.flatMap(({ node, slow }) =>
    slow.map(({ address, 'at-ms': atMs, command, 'duration-us': microseconds, name }): SlowRow => {
      const candidates = byCommand.get(command) ?? [];
      const nearest = candidates.sort((a, b) => Math.abs(a.atMs - atMs) - Math.abs(b.atMs - atMs)).at(0);
      const sender = candidates.find((each) => each.address === address) ?? (name === '' ? nearest : undefined);
      return { user: '', name, address, ...sender, node, command, atMs, durationMs: microseconds / 1000, count: 1 };
    }),
  );
  const shown = rows.filter(({ command, user }) => user !== '' || !OF_DAEMONS.test(command));
  shown.sort((a, b) => b.atMs - a.atMs);
  const groups = groupBy(shown, (row) => [row.node, row.user, row.name, hostIn(row.address), row.command].join(' '));
  return Array.from(groups.values(), (all) => ({
    ...all[0],
    durationMs: Math.max(...all.map(({ durationMs }) => durationMs)),
    count: all.length,
  }));
}
