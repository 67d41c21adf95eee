/**
 * Fetches what is needed for the state of a cluster at a past second: for each group, a base and the commands after it.
 *
 * Any member will do whose files cover that second, because all have the times of their master.
 *
 * While slots move, their keys are in two groups. The newest placement that any group had noted by then says whose copy
 * counts. Its owners have all keys: a target has them before the placement changes, and a source notes the change before
 * it deletes any.
 */
import { join } from 'node:path';
import { CacheError, SECOND_MS, sum, type Bytes } from '../../base';
import { DatabaseModes, SLOT_COUNT, SlotRules } from '../../slots';
import { HISTORY_READ_BYTES, type HistorySet, type KeyPlacement } from '../../storage';
import { Problem } from '../problem';
import { askMember, secondText, withMember, type HistoryContext, type Member } from './members';
import { isAll, type RebuildOptions, type Source } from './rebuild';
import { requireScratch } from './scratch';
import { cutsAt, type Cut, type Moment } from './timeline';

export interface WantedMoment extends Moment {
  /** Which of them is meant if a clock was set back, so that the second came more than once. */
  readonly pass?: 'earlier' | 'later' | undefined;
}

export interface Past {
  /** The files of each are deleted before the next is fetched. */
  readonly sources: AsyncIterable<Source>;
  /** One line for each group that had keys then, and whose history is gone. */
  readonly gaps: readonly string[];
  /** Whether the moment is that just before a flush or a swap. */
  readonly isAtFlush: boolean;
  /** With gaps: whether a key was in one of the other groups. */
  readonly covers: ((database: number, key: Bytes) => boolean) | undefined;
}

interface Choice extends Cut {
  readonly member: Member;
  readonly set: HistorySet;
}

const READS_AT_ONCE = 16;

/** Finds the state of each group after all writes before this second. @throws Problem refused (rejects) */
export async function pastAt(
  context: HistoryContext,
  members: readonly Member[],
  moment: WantedMoment,
  options: RebuildOptions,
): Promise<Past> {
  const { control, world } = context;
  const { second } = moment;
  const groups = [...new Set(members.map(({ group }) => group))];
  await reserve(context, members, second, options);
  const choices = new Map<number, Choice>();
  for (const group of groups) {
    const choice = await choose(context, members, group, moment, options.folder);
    if (choice !== null) choices.set(group, choice);
  }
  const placements = [...choices.values()].flatMap(({ placement }) => placement ?? []);
  // A cluster has no placement until its first write.
  const placement = control === null ? null : (placements.sort((a, b) => b.version - a.version).at(0) ?? null);
  const owners = placement === null ? groups : [...new Set(placement.slots.map(([, , group]) => group))];
  const [covered, lacking] = [true, false].map((has) => owners.filter((group) => choices.has(group) === has));
  if (covered.length === 0 || (placement === null && lacking.length > 0)) throw notCovered(members, second);
  async function* sources(): AsyncIterable<Source> {
    for (const group of covered) {
      const { logs, member, set } = choices.get(group)!;
      const [base] = await fetchFiles(context, member, set, set.files.slice(0, 1), options.folder);
      yield { name: member.id, base, logs, owns: placement && ownerTest(placement, [group]) };
      for (const path of [base, ...logs.map((log) => log.path)]) world.files.remove(path);
    }
  }
  const gaps = lacking.map((group) => {
    const slots = sum(placement!.slots, ([from, to, owner]) => (owner === group ? to - from + 1 : 0));
    const cause = groups.includes(group) ? 'its history does not cover that time' : 'its history has left with it';
    return `the keys that group ${group} had then (${slots} of ${SLOT_COUNT} slots) stay as they are, because ${cause}`;
  });
  const isAtFlush = [...choices.values()].some((choice) => choice.isAtFlush);
  return {
    sources: sources(),
    gaps,
    isAtFlush,
    covers: gaps.length === 0 ? undefined : ownerTest(placement!, covered),
  };
}

/** A wrong clock can put a time into any set, and into several. */
function mayRepeat({ rewound = [], sets }: Member, second: number): boolean {
  // A node before version 0.7.0 does not record that its clock was set back.
  const isDisordered = sets.some(({ from, to }, i) => from > to + 1 || from < (sets[i - 1]?.from ?? 0));
  return isDisordered || rewound.some(({ from, to }) => to - 1 <= second && second <= from + 1);
}

/** Returns the sets that may have this second. A flush may be in one that has begun within it. */
function setsFor(member: Member, at: number): HistorySet[] {
  const [{ nowMs, sets }, second] = [member, Math.floor(at)];
  if (mayRepeat(member, at)) return sets;
  if (second * SECOND_MS > nowMs) return [];
  const younger = at > second ? sets.filter(({ from }) => from === second + 1) : [];
  return [...sets.filter(({ from }) => from <= second).slice(-1), ...younger];
}

/** A read makes a member spare that set. This comes first, because the temporary files may be on the disk of a member. */
async function reserve(context: HistoryContext, members: readonly Member[], second: number, options: RebuildOptions) {
  const read = (member: Member): Promise<unknown> =>
    withMember(context, member.id, async (client) => {
      const reads = setsFor(member, second).map(({ files: [{ name, size }], id }) => [
        'SLOTCACHE',
        'HISTORY',
        id,
        name,
        size,
      ]);
      await Promise.all(reads.map((words) => askMember(context, client, member.id, words).catch(unlessGone)));
    });
  await Promise.allSettled(members.map(read));
  const sizes = members
    .filter(({ isCurrent }) => isCurrent)
    .flatMap((member) => setsFor(member, second))
    .map(({ files }) => ({ base: files[0].size, logs: sum(files.slice(1), ({ size }) => size) }));
  // The files of one group at a time are divided into parts, which are small for a pattern.
  const partsOf = ({ base, logs }: (typeof sizes)[number]): number => (isAll(options) ? base + logs : 0);
  const largest = Math.max(0, ...sizes.map((size) => size.base + partsOf(size)));
  requireScratch(context.world.files, options, sum(sizes, ({ logs }) => logs) + largest);
}

async function choose(
  context: HistoryContext,
  members: readonly Member[],
  group: number,
  moment: WantedMoment,
  folder: string,
): Promise<Choice | null> {
  const { files } = context.world;
  for (const member of members.filter((each) => each.group === group)) {
    const found: Choice[] = [];
    const fetched: string[] = [];
    for (const set of setsFor(member, moment.second)) {
      const paths = await fetchFiles(context, member, set, set.files.slice(1), folder).catch(unlessGone);
      const isCurrent = member.isCurrent && set.id === 0 && Math.floor(moment.second) * SECOND_MS <= member.nowMs;
      fetched.push(...paths);
      for (const cut of cutsAt(files, paths, moment, member.dropped, isCurrent))
        if (context.control === null || (cut.placement?.group ?? group) === group) found.push({ ...cut, member, set });
    }
    const choice = passOf(found, mayRepeat(member, moment.second) ? moment : { ...moment, pass: 'earlier' });
    for (const path of fetched) if (choice?.logs.some((log) => log.path === path) !== true) files.remove(path);
    if (choice !== undefined) return choice;
  }
  return null;
}

/** A set may go between its listing and its first read. */
function unlessGone(error: Error): string[] {
  if (error.message.includes('does not have this file any more')) return [];
  throw error;
}

/** A flush in that second tells which pass is meant. */
function passOf(found: readonly Choice[], { pass, second }: WantedMoment): Choice | undefined {
  const atFlush = found.filter(({ isAtFlush }) => isAtFlush);
  const choices = atFlush.length > 0 ? atFlush : found;
  if (choices.length <= 1 || pass !== undefined) return choices.at(pass === 'earlier' ? 0 : -1);
  throw new Problem(
    'refused',
    `the clock of ${choices[0].member.id} was set back, so ${secondText(second)} came ${choices.length} times. Add --later for the last one, or --earlier for the first`,
  );
}

function ownerTest({ databases, rules, slots }: KeyPlacement, groups: readonly number[]): NonNullable<Source['owns']> {
  const [modes, slotRules, isOwned] = [new DatabaseModes(databases), new SlotRules(rules), new Uint8Array(SLOT_COUNT)];
  for (const [from, to, owner] of slots) if (groups.includes(owner)) isOwned.fill(1, from, to + 1);
  return (database, { buffer, start, end }: Bytes) =>
    isOwned[modes.slotOf(database, slotRules.slotOf(buffer, start, end))] === 1;
}

function notCovered(members: readonly Member[], second: number): Problem {
  const groups = [...new Set(members.map(({ group }) => group))];
  const head = `the history does not cover ${secondText(second)}`;
  if (members.every(({ sets }) => sets.length === 0))
    return new Problem('refused', "there is no history; it needs 'appendonly yes', and 'history-keep' above 0");
  const lines = groups.map((group) => {
    const sets = members.flatMap((member) => (member.group === group ? member.sets : []));
    const spans: { from: number; to: number }[] = [];
    for (const { from, to } of sets.filter((set) => set.from <= set.to).sort((a, b) => a.from - b.from)) {
      const last = spans.at(-1);
      if (last !== undefined && from <= last.to + 1) last.to = Math.max(last.to, to);
      else spans.push({ from, to });
    }
    const text = spans.map(({ from, to }) => `${secondText(from)} to ${secondText(to)}`).join(', ') || 'nothing';
    const hasGap = spans.some(({ from, to }) => from <= second && second <= to);
    return `${groups.length > 1 ? `group ${group}` : 'it'} has ${text}${hasGap ? ', but no member has all writes before that second' : ''}`;
  });
  return new Problem('refused', `${head}; ${lines.join('; ')}`);
}

async function orThrow(written: Promise<Error | null>): Promise<void> {
  const error = await written;
  if (error !== null) throw error;
}

/** Copies files as they were when they were listed, and returns their paths. */
function fetchFiles(
  context: HistoryContext,
  { id, group }: Member,
  set: HistorySet,
  wanted: HistorySet['files'],
  folder: string,
): Promise<string[]> {
  return withMember(context, id, async (client) => {
    const paths: string[] = [];
    for (const { name, size } of wanted) {
      paths.push(join(folder, `group-${group}-${set.id}-${set.files.findIndex((file) => file.name === name)}`));
      const file = context.world.files.create(paths.at(-1)!);
      let written: Promise<Error | null> = Promise.resolve(null);
      try {
        const reads: Promise<unknown>[] = [];
        for (let asked = 0, got = 0; got < size;) {
          for (; asked < size && reads.length < READS_AT_ONCE; asked += HISTORY_READ_BYTES) {
            reads.push(askMember(context, client, id, ['SLOTCACHE', 'HISTORY', set.id, name, asked]));
            reads.at(-1)!.catch(() => undefined);
          }
          const bytes = (await reads.shift()) as Buffer;
          const length = Math.min(HISTORY_READ_BYTES, size - got);
          if (bytes.length < length) throw new CacheError('UNKNOWN_OUTCOME', `${id} has changed ${name}; try again`);
          // Another thread writes, while this one takes the next piece.
          await orThrow(written);
          written = new Promise((resolve) => file.writeLater(bytes.subarray(0, length), resolve));
          got += length;
          context.report(`reading ${name} of ${id}: ${Math.floor((100 * got) / size)} %`);
          context.signal.throwIfAborted();
        }
        await orThrow(written);
      } finally {
        await written;
        file.close();
      }
    }
    return paths;
  });
}
