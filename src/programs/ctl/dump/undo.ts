/**
 * `--at` and `--match` of `slotcache backups`: the keys of a past second.
 */
import { freemem } from 'node:os';
import { periodMs, SECOND_MS, sleep } from '../../../base';
import {
  completeInfo,
  readHistories,
  secondText,
  sourcesAt,
  type HistoryContext,
  type RebuildOptions,
  type RestoreContext,
  type Source,
} from '../../../operations';
import { shellWord } from '../../../parts/documents';
import { infoField } from '../../../parts/metrics';
import { EXIT, Failure } from '../failure';
import { valuesOf, type VerbOptions } from '../verb';

export interface Past {
  readonly second: number;
  /** How far the clock of the cluster is ahead of this machine's. */
  readonly aheadMs: number;
  readonly sources: AsyncIterable<Source>;
}

const DATE = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|UTC|[+-]\d\d:?\d\d)?)?$/i;
const TIME_OF_DAY = /^\d\d:\d\d(:\d\d)?$/;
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
