/**
 * The overview of `slotcache status`: how full and how busy a cluster is, its machines, and its last backup.
 *
 * An operator needs it most while something fails. So each part is asked for on its own, and one without an answer says why.
 */
import { ENDLESS_MINUTES, MINUTE_MS, periodMs, realClock, realTimers, sleep, sum, within } from '../../../base';
import type { DualWriteReply, MachineListRow, StatusReply } from '../../../nodes/config';
import { FIRST_BACKUP_SHARE } from '../../../operations/backup/retention';
import { bytesText, cellText, countText, durationText, percentText, printable } from '../../../parts/documents';
import { api } from '../../../platform/api';
import { aligned, textOf } from '../present';
import { ratesOf, type Rates } from '../rates';
import type { VerbContext } from '../verb';

const SAMPLE_MS = 500;
const PART_MS_MAX = 3000;
/** How DUALWRITE SHOW calls our side. */
const THIS_CLUSTER = 'this cluster';
const NOTABLE_GAIN = 0.005;
const COPY_ONLY = 'none from clients: the data nodes only take the copy';

type Backup = { readonly name: string; readonly 'at-ms': number; readonly keys: number | null };
/** A text in place of a part says why it is missing. */
export interface Overview {
  readonly groups: readonly Rates[] | string;
  readonly machines: readonly MachineListRow[] | string;
  readonly 'last-backup': Backup | string;
  readonly 'dual-write': DualWriteReply | string;
}

export async function overviewOf(context: VerbContext, cluster: string): Promise<Overview> {
  const { control } = context;
  const part = <Part>(what: string, work: Promise<Part>): Promise<Part | string> =>
    within(realTimers, PART_MS_MAX, what, work).catch((error: Error) => `unknown: ${printable(error.message)}`);
  const rates = async (): Promise<Rates[]> => {
    const before = await control.read('TOP');
    await sleep(realTimers, SAMPLE_MS);
    return (await control.read('TOP')).map((row) => ratesOf(row, before));
  };
  const [groups, machines, backup, dualWrite] = await Promise.all([
    part('the masters', rates()),
    part('the config servers', control.read('MACHINE LIST')),
    part('the destination', lastBackupOf(context, cluster)),
    part('the config servers', control.read('DUALWRITE SHOW')),
  ]);
  return { groups, machines, 'last-backup': backup, 'dual-write': dualWrite };
}

async function lastBackupOf(context: VerbContext, cluster: string): Promise<Backup | string> {
  const { login, managed } = context;
  if (managed !== undefined) {
    const all = await managed.admin.send(api('GET /backups'));
    const own = all.filter(({ fault, spec }) => spec.name === managed.name && !fault);
    const last = own.sort((a, b) => b.createdAtMs - a.createdAtMs).at(0);
    return last === undefined ? 'none yet' : { name: last.id, 'at-ms': last.createdAtMs, keys: last.keys ?? null };
  }
  if (login?.directory === undefined) return "not known here: only the machines of 'slotcache node' list their backups";
  if (login.backups === undefined) return "none: give 'slotcache node' a --backup-destination";
  const last = (await (await import('../dump/steps')).dumpsOf(context).history(cluster)).at(0);
  if (last !== undefined) return { name: last.name, 'at-ms': last.atMs, keys: last.keys ?? null };
  const minutes = (await context.control.read('SETTINGS'))['backup-every'] ?? 0;
  const everyMs = minutes === 0 ? periodMs(login.schedule?.['backup-every']) : minutes * MINUTE_MS;
  const isDue = everyMs !== null && minutes !== ENDLESS_MINUTES;
  const due = isDue ? `; the first is due ${durationText(everyMs * FIRST_BACKUP_SHARE)} after the machines start` : '';
  return `none in the destination yet${due}`;
}

/** The lines that follow the verdict. */
export function factsText(overview: Overview, status: StatusReply): string {
  const { groups, 'last-backup': backup, 'dual-write': dualWrite } = overview;
  const move = typeof dualWrite === 'string' || dualWrite.mode === 'off' ? null : moveOf(dualWrite);
  const answering = typeof groups === 'string' ? [] : groups.filter((group) => group['used-bytes'] !== null);
  const reason = typeof groups === 'string' ? groups : answering.length === 0 ? 'unknown: no master answers' : null;
  const silent = reason === null && answering.length < groups.length ? '; some groups do not answer' : '';
  return aligned([
    ...(move === null ? [] : [[move.title, move.text]]),
    ['memory', reason ?? memoryText(answering) + silent],
    ...(reason === null ? gainRows(answering) : []),
    ['load', reason ?? (move?.isServedElsewhere === true ? COPY_ONLY : loadText(answering) + silent)],
    ['groups', `${status.groups}, of which ${status.serving} serve`],
    ['backup ', typeof backup === 'string' ? backup : backupText(backup)],
    ['history', historyText(status['history-since'])],
  ]);
}

export function machinesText({ groups, machines }: Overview): string {
  if (typeof machines === 'string') return `machines  ${machines}`;
  const rows = machines.map((row) => ({
    host: row.host,
    zone: row.zone,
    health: row.health + (row.state === '' || row.state === 'active' ? '' : `, ${row.state}`),
    'master-of': row.masters,
    'replica-of': row.groups.filter((group) => !row.masters.includes(group)),
    data: typeof groups === 'string' ? null : dataText(groups.filter(({ group }) => row.groups.includes(group))),
    release: row.release,
  }));
  return rows.length === 0 ? 'machines  none' : textOf({ machines: rows });
}

/** Replicas have the data and the limit of their master, so a machine is as full as its groups are. */
function dataText(groups: readonly Rates[]): string | null {
  if (groups.length === 0 || groups.some((group) => group['used-bytes'] === null)) return null;
  const used = bytesText(sum(groups, (group) => group['used-bytes']!));
  if (groups.some((group) => !group['max-bytes'])) return used;
  return `${used} of ${bytesText(sum(groups, (group) => group['max-bytes']!))}`;
}

/** A cache is full when one of its groups is. */
function memoryText(groups: readonly Rates[]): string {
  const used = sum(groups, (group) => group['used-bytes']!);
  const keys = `${countText(sum(groups, (group) => group.keys!))} keys`;
  const savedBytes = sum(groups, (group) => group['saved-bytes'] ?? 0);
  const saved = savedBytes > 0 ? `; compression saves ${bytesText(savedBytes)}` : '';
  if (groups.some((group) => !group['max-bytes']))
    return `${bytesText(used)} used for ${keys}, without a limit${saved}`;
  const max = sum(groups, (group) => group['max-bytes']!);
  const shareOf = (group: Rates): number => group['used-bytes']! / group['max-bytes']!;
  const fullest = groups.reduce((one, other) => (shareOf(other) > shareOf(one) ? other : one));
  const worst =
    groups.length > 1 ? `; the fullest is group ${fullest.group}, with ${percentText(shareOf(fullest))}` : '';
  const free = bytesText(Math.max(0, max - used));
  return `${bytesText(used)} of ${bytesText(max)} used for ${keys} (${percentText(used / max)}), ${free} free${saved}${worst}`;
}

/** There is no row until a master has seen enough reads for an estimate. */
function gainRows(groups: readonly Rates[]): string[][] {
  const estimated = groups.filter((group) => group['hit-ratio-at-double-memory'] !== null);
  if (estimated.length === 0) return [];
  const now = sum(estimated, (group) => group['recent-hit-ratio']!) / estimated.length;
  const double = sum(estimated, (group) => group['hit-ratio-at-double-memory']!) / estimated.length;
  const gain =
    double - now < NOTABLE_GAIN ? 'no more hits' : `${percentText(double)} hits instead of ${percentText(now)}`;
  return [['', `twice as much would give ${gain}`]];
}

function moveOf(shown: Exclude<DualWriteReply, { mode: 'off' }>) {
  const { 'lag-ms': lagMs = 0, mode, problem, scanned = 0, source, state, target, total } = shown;
  const isImport = target === THIS_CLUSTER;
  const [answering, copy] = mode === 'source-first' ? [source, target] : [target, source];
  const progress =
    problem !== ''
      ? `gets no changes: ${printable(problem)}`
      : state === 'following'
        ? `follows ${cellText(lagMs, 'ms')} behind`
        : `is being filled${total === undefined ? '' : `: ${countText(scanned)} of ${countText(total)} keys`}`;
  return {
    title: isImport ? 'import' : 'move out',
    text: `${answering} answers the clients, and ${copy} ${progress}`,
    isServedElsewhere: answering !== THIS_CLUSTER,
  };
}

function loadText(groups: readonly Rates[]): string {
  const total = (name: 'requests-per-second' | 'evictions-per-second'): string =>
    countText(Math.round(sum(groups, (group) => group[name] ?? 0)));
  const reading = groups.filter((group) => group['hit-ratio'] !== null);
  const weightOf = (group: Rates): number => group['requests-per-second'] ?? 0;
  const hits = sum(reading, (group) => group['hit-ratio']! * weightOf(group)) / sum(reading, weightOf);
  const ofHits = Number.isFinite(hits) ? `, ${percentText(hits)} hits` : '';
  return `${total('requests-per-second')} requests/s${ofHits}, ${total('evictions-per-second')} evictions/s`;
}

function historyText(since: StatusReply['history-since']): string {
  if (since === undefined) return 'unknown: the config servers do not say';
  if (since === null) return 'unknown: a group does not answer';
  if (since === 0) return 'none: a group keeps no history, so only a backup can be restored';
  const age = durationText(Math.max(1000, realClock.wallMs() - 1000 * since));
  return `reaches back ${age}, to ${cellText(1000 * since, 'time')}`;
}

function backupText({ 'at-ms': atMs, keys, name }: Backup): string {
  const age = durationText(Math.max(1000, realClock.wallMs() - atMs));
  return `${age} ago, at ${cellText(atMs, 'time')}${keys === null ? '' : `, with ${countText(keys)} keys`}: ${name}`;
}
