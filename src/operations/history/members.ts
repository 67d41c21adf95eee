/**
 * The members of a cluster whose histories can be trusted. Only those that follow their group are asked, because they know
 * which of their writes a failover has dropped.
 */
import { CacheError, readJson, SECOND_MS, within } from '../../base';
import type { Client } from '../../net';
import { timeText } from '../../parts/documents';
import type { CommandArgument } from '../../resp';
import { HISTORY_LISTING, type HistoryListing } from '../../storage';
import { poll, type OperationContext } from '../context';
import type { ConfigClient } from '../control/client';
import { logIn, type NodeLogin } from '../login';
import { Problem } from '../problem';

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

/** The time as `--at` takes it. */
export function secondText(second: number): string {
  return timeText(Math.round(second * SECOND_MS)).replace('.000', '');
}

/** Asks the members that can be trusted for their histories. The masters come first. */
export async function readHistories(context: HistoryContext): Promise<Member[]> {
  const { control, standalone } = context;
  const list = async (id: string, group: number, isCurrent: boolean): Promise<Member> => {
    const text = await withMember(context, id, (client) => askMember(context, client, id, ['SLOTCACHE', 'HISTORY']));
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

export async function withMember<Result>(
  context: HistoryContext,
  id: string,
  use: (client: Client) => Promise<Result>,
) {
  const options = { protocol: 2, binary: true, limitMs: context.patienceMs } as const;
  const client = await logIn(context.world.timers, context.loginAt(id), options);
  return use(client).finally(() => client.close());
}

export function askMember({ patienceMs, world }: HistoryContext, client: Client, id: string, words: CommandArgument[]) {
  return within(world.timers, patienceMs, id, client.command(...words)).catch((error: Error) => {
    if (!/^ERR unknown (sub)?command/.test(error.message)) throw error;
    throw new Problem('refused', `${id} keeps no history, because it is no cache-server of this version`);
  });
}
