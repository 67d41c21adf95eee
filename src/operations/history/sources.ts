/**
 * Fetches what is needed for the state of a cluster at a past second: for each group, a base and the commands after it.
 *
 * Any member will do whose files cover that second, because all have the times of their master. Only members that follow
 * their group are asked: they know which of their writes a failover has dropped.
 *
 * While slots move, their keys are in two groups. The newest placement that any group had noted by then says whose copy
 * counts. Its owners have all keys: a target has them before the placement changes, and a source notes the change before
 * it deletes any.
 */
import { join } from 'node:path';
import { Bytes, CacheError, readJson, SECOND_MS, within } from '../../base';
import type { Client } from '../../net';
import { timeText } from '../../parts/documents';
import { DatabaseModes, SLOT_COUNT, SlotRules } from '../../slots';
import {
  HISTORY_LISTING,
  HISTORY_READ_BYTES,
  type HistoryListing,
  type HistorySet,
  type KeyPlacement,
} from '../../storage';
import { poll, type OperationContext } from '../context';
import type { ConfigClient } from '../control/client';
import { logIn, type NodeLogin } from '../login';
import { Problem } from '../problem';
import type { Source } from './rebuild';
import { cutAt, type Cut } from './timeline';

export interface HistoryContext extends OperationContext {
  /** It is null for a single server. */
  readonly control: ConfigClient | null;
  readonly standalone?: string | undefined;
  loginAt(member: string): NodeLogin;
}

export interface Member extends HistoryListing {
  readonly id: string;
  readonly group: number;
  /** A replica may lack the last writes. */
  readonly isCurrent: boolean;
}

interface Choice extends Cut {
  readonly member: Member;
  readonly set: HistorySet;
}

const READS_AT_ONCE = 4;

/** The time as `--at` takes it. */
export function secondText(second: number): string {
  return timeText(Math.round(second * SECOND_MS)).replace('.000', '');
}

/** Asks the members that can be trusted for their histories. The masters come first. */
export async function readHistories(context: HistoryContext): Promise<Member[]> {
  const { control, standalone } = context;
  const list = async (id: string, group: number, isCurrent: boolean): Promise<Member> => {
    const text = await withClient(context, id, (client) => ask(context, client, id, ['SLOTCACHE', 'HISTORY']));
    return { ...readJson(HISTORY_LISTING, String(text), `the history of ${id}`), id, group, isCurrent };
  };
  if (control === null) return [await list(standalone!, 0, true)];
  return poll(context, async () => {
    const changing = (await control.view()).groups.find(({ master, state }) => master !== null && state !== 'serving');
    if (changing !== undefined) throw new CacheError('TIMEOUT', `group ${changing.id} is ${changing.state}`);
    const rows = (await control.read('NODE LIST')).filter(({ health }) => health === 'up');
    const masters = rows.filter(({ role }) => role === 'master');
    const replicas = rows.filter((row) => row.role !== 'master' && row.link === 'up');
    const optional = replicas.map(({ id, group }) => list(id, group, false).catch(() => []));
    const needed = masters.map(({ id, group }) => list(id, group, true));
    return (await Promise.all([...needed, ...optional])).flat();
  });
}

/**
 * Yields the state of each group after all writes before this second. Its files are deleted before the next is fetched.
 * @throws Problem refused, before it yields anything (rejects)
 */
export async function* sourcesAt(
  context: HistoryContext,
  members: readonly Member[],
  second: number,
  folder: string,
): AsyncIterable<Source> {
  const groups = [...new Set(members.map(({ group }) => group))];
  const isFuture = members.every(({ nowMs }) => second * SECOND_MS > nowMs);
  const choices = new Map<number, Choice>();
  for (const group of isFuture ? [] : groups) {
    const choice = await choose(context, members, group, second, folder);
    if (choice !== null) choices.set(group, choice);
  }
  const placements = [...choices.values()].flatMap(({ placement }) => placement ?? []);
  const placement = placements.sort((a, b) => b.version - a.version).at(0) ?? null;
  // A cluster has no placement until its first write.
  const owners =
    context.control === null || placement === null ? groups : [...new Set(placement.slots.map(([, , group]) => group))];
  const lacking = owners.find((group) => !choices.has(group));
  if (owners.length === 0 || lacking !== undefined) throw notCovered(members, second, lacking);
  for (const group of owners) {
    const { logs, member, set } = choices.get(group)!;
    const [base] = await fetchFiles(context, member, set, set.files.slice(0, 1), folder);
    const owns = context.control === null || placement === null ? null : ownerTest(placement, group);
    yield { name: member.id, base, logs, owns };
    for (const path of [base, ...logs.map((log) => log.path)]) context.world.files.remove(path);
  }
}

async function choose(
  context: HistoryContext,
  members: readonly Member[],
  group: number,
  second: number,
  folder: string,
): Promise<Choice | null> {
  const { files } = context.world;
  for (const member of members.filter((each) => each.group === group)) {
    const set = member.sets.filter(({ from }) => from <= second).at(-1);
    if (set === undefined) continue;
    const paths = await fetchFiles(context, member, set, set.files.slice(1), folder);
    const cut = cutAt(files, paths, second, member.dropped, member.isCurrent && set.id === 0);
    const isOfGroup = context.control === null || (cut?.placement?.group ?? group) === group;
    if (cut !== null && isOfGroup) return { ...cut, member, set };
    for (const path of paths) files.remove(path);
  }
  return null;
}

function ownerTest({ databases, rules, slots }: KeyPlacement, group: number): Source['owns'] {
  const [modes, slotRules, isOwned] = [new DatabaseModes(databases), new SlotRules(rules), new Uint8Array(SLOT_COUNT)];
  for (const [from, to, owner] of slots) if (owner === group) isOwned.fill(1, from, to + 1);
  return (database, { buffer, start, end }: Bytes) =>
    isOwned[modes.slotOf(database, slotRules.slotOf(buffer, start, end))] === 1;
}

function notCovered(members: readonly Member[], second: number, lacking: number | undefined): Problem {
  const groups = [...new Set(members.map(({ group }) => group))];
  const head = `the history does not cover ${secondText(second)}`;
  if (lacking !== undefined && !groups.includes(lacking))
    return new Problem(
      'refused',
      `${head}: group ${lacking} had slots then, and none of its members is left. Later times are covered`,
    );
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
    const hasGap = group === lacking && spans.some(({ from, to }) => from <= second && second <= to);
    return `${groups.length > 1 ? `group ${group}` : 'it'} has ${text}${hasGap ? ', but no member has all writes before that second' : ''}`;
  });
  return new Problem('refused', `${head}; ${lines.join('; ')}`);
}

/** Copies files as they were when they were listed, and returns their paths. */
function fetchFiles(
  context: HistoryContext,
  { id, group }: Member,
  set: HistorySet,
  wanted: HistorySet['files'],
  folder: string,
): Promise<string[]> {
  return withClient(context, id, async (client) => {
    const paths: string[] = [];
    for (const { name, size } of wanted) {
      paths.push(join(folder, `group-${group}-${set.files.findIndex((file) => file.name === name)}`));
      const file = context.world.files.create(paths.at(-1)!);
      try {
        const reads: Promise<unknown>[] = [];
        for (let asked = 0; file.size < size;) {
          for (; asked < size && reads.length < READS_AT_ONCE; asked += HISTORY_READ_BYTES) {
            reads.push(ask(context, client, id, ['SLOTCACHE', 'HISTORY', set.id, name, asked]));
            reads.at(-1)!.catch(() => undefined);
          }
          const bytes = (await reads.shift()) as Buffer;
          const length = Math.min(HISTORY_READ_BYTES, size - file.size);
          if (bytes.length < length) throw new CacheError('UNKNOWN_OUTCOME', `${id} has changed ${name}; try again`);
          file.write(bytes, 0, length);
          context.report(`reading ${name} of ${id}: ${Math.floor((100 * file.size) / size)} %`);
          context.signal.throwIfAborted();
        }
      } finally {
        file.close();
      }
    }
    return paths;
  });
}

async function withClient<Result>(context: HistoryContext, id: string, use: (client: Client) => Promise<Result>) {
  const options = { protocol: 2, binary: true, limitMs: context.patienceMs } as const;
  const client = await logIn(context.world.timers, context.loginAt(id), options);
  return use(client).finally(() => client.close());
}

function ask({ patienceMs, world }: HistoryContext, client: Client, id: string, words: (string | number)[]) {
  return within(world.timers, patienceMs, id, client.command(...words)).catch((error: Error) => {
    if (!/^ERR unknown (sub)?command/.test(error.message)) throw error;
    throw new Problem('refused', `${id} keeps no history, because it is no cache-server of this version`);
  });
}
