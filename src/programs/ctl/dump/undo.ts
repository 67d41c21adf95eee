/**
 * `--at` and `--match` of `slotcache backups`: the keys of a past second, and a restore that first shows what it would do.
 */
import { freemem } from 'node:os';
import { periodMs, quote, SECOND_MS, sleep } from '../../../base';
import {
  completeInfo,
  Preview,
  readHistories,
  rebuild,
  secondText,
  sourcesAt,
  type HistoryContext,
  type RdbFile,
  type RebuildOptions,
  type RestoreContext,
  type Source,
} from '../../../operations';
import { shellWord } from '../../../parts/documents';
import { infoField } from '../../../parts/metrics';
import { EXIT, Failure } from '../failure';
import { countText } from '../move-texts';
import { valuesOf, type VerbOptions } from '../verb';

export interface Past {
  readonly second: number;
  /** How far the clock of the cluster is ahead of this machine's. */
  readonly aheadMs: number;
  readonly sources: AsyncIterable<Source>;
}

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|UTC|[+-]\d\d:?\d\d)?)?$/i;
const TIME_OF_DAY = /^\d\d:\d\d(:\d\d)?$/;
const KEY_BYTES_SHOWN = 60;
/** The clocks of the members may differ by so much before the cluster corrects them. */
const CLOCKS_DIFFER_MS = 300;

/** Returns the second that `--at` names. A time without a zone is that of this machine. For a fraction, see `cutAt`. */
export function secondOf(given: string, nowMs: number): number {
  const text = given.replace(/ ago$/, '');
  const agoMs = /^\d+s$/.test(text) ? parseInt(text, 10) * SECOND_MS : periodMs(text);
  if (agoMs !== null) return Math.max(0, Math.floor((nowMs - agoMs) / SECOND_MS));
  const dayOf = (ms: number): string => new Date(ms).toLocaleDateString('sv');
  const [, day, time = '00:00', zone = ''] = DATE.exec(TIME_OF_DAY.test(text) ? `${dayOf(nowMs)} ${text}` : text) ?? [];
  const atMs = Date.parse(`${day}T${time}${zone.toUpperCase().replace('UTC', 'Z')}`);
  // JavaScript takes the 30th of February for a day in March.
  if (atMs >= 0 && new Date(day).toISOString().startsWith(day)) return atMs / SECOND_MS;
  throw new Failure(EXIT.usage, '--at needs a time such as 14:20, 2027-01-31T14:20:05Z, or 10m for ten minutes ago');
}

/** Refuses a wrong time at once. The sources are fetched when they are asked for. */
export async function pastOf(context: HistoryContext, at: string, folder: string): Promise<Past> {
  const { clock } = context.world;
  secondOf(at, clock.wallMs());
  const members = await readHistories(context);
  const nowMs = Math.max(...members.map((member) => member.nowMs));
  const second = secondOf(at, nowMs);
  return { second, aheadMs: nowMs - clock.wallMs(), sources: sourcesAt(context, members, second, folder) };
}

export function rebuildOptions(options: VerbOptions, folder: string): RebuildOptions {
  // Unlike the first, the second knows the limit of a container.
  const freeBytes = Math.min(freemem(), process.availableMemory());
  return { pattern: valuesOf(options).match ?? null, folder, freeBytes };
}

/** Makes the files of a restore, and says what they would change. */
export async function previewed(
  target: RestoreContext,
  sources: AsyncIterable<Source> | Iterable<Source>,
  folder: string,
  options: VerbOptions,
): Promise<{ files: RdbFile[]; counts: Record<string, number>; text: string; preview: Preview }> {
  const files: RdbFile[] = [];
  const how = rebuildOptions(options, folder);
  const preview = new Preview(target);
  try {
    for await (const source of sources) {
      for await (const { keyspace, path } of rebuild(target, source, how)) {
        await preview.add(keyspace);
        files.push({ path });
      }
    }
    if (options.flush === true) await preview.addFlush(how.pattern);
  } finally {
    preview.close();
  }
  const { outcomes } = preview;
  const titles = { return: 'return', change: 'change', go: 'go', same: 'are the same' };
  const lines = (Object.entries(titles) as [keyof typeof titles, string][]).map(([kind, title]) => {
    const { count, examples } = outcomes[kind];
    const names = (kind === 'same' ? [] : examples).map(
      ({ database, key }) =>
        quote(key.subarray(0, KEY_BYTES_SHOWN)) + (database === 0 ? '' : ` in database ${database}`),
    );
    const hint = kind === 'go' && options.flush !== true ? '; keys that were created later stay without --flush' : '';
    return `  ${countText(count)} keys ${title}${names.length > 0 ? `, such as ${names.join(', ')}` : hint}`;
  });
  const counts = Object.fromEntries(Object.entries(outcomes).map(([kind, { count }]) => [kind, count]));
  return { files, counts, text: lines.join('\n'), preview };
}

export async function keepsHistory(target: RestoreContext): Promise<boolean> {
  const masters = (await target.control?.read('DUALWRITE FACTS'))?.masters ?? [{ info: await completeInfo(target) }];
  return masters.every(({ info }) => Number(infoField(info, 'slotcache_history_since')) > 0);
}

/** Waits for the next second, so that the restore has that second to itself. Returns the command that undoes the restore. */
export async function awaitUndoPoint(
  { world }: RestoreContext,
  aheadMs: number,
  options: VerbOptions,
): Promise<string> {
  const nowMs = world.clock.wallMs() + aheadMs;
  const second = Math.floor(nowMs / SECOND_MS) + 1;
  await sleep(world.timers, second * SECOND_MS - nowMs + CLOCKS_DIFFER_MS);
  const { match, standalone } = valuesOf(options);
  const flags = Object.entries({ match, standalone }).flatMap(([name, value]) =>
    value === undefined ? [] : ` --${name} ${shellWord(value)}`,
  );
  return `slotcache backups restore --at ${secondText(second)}${flags.join('')} --flush`;
}
