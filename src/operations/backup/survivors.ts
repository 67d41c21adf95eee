/**
 * Finds the sources of a backup while the config servers are down. The data nodes tell the view, and of each group the member
 * is taken that has come furthest. It may lack the last writes.
 */
import { within } from '../../base';
import { infoField } from '../../parts/metrics';
import { ClusterView } from '../../slots';
import { logIn } from '../login';
import { Problem } from '../problem';
import type { BackupContext } from './back-up';

type Context = Pick<BackupContext, 'loginAt' | 'patienceMs' | 'world'>;

/** @param seed any data node, as `host:port` */
export async function findSurvivors(context: Context, seed: string): Promise<{ view: ClusterView; members: string[] }> {
  const view = ClusterView.parse(await ask(context, seed, 'SLOTCACHE', 'VIEW'));
  if (view.moves.length + view.leftovers.length > 0)
    throw new Problem('conflict', 'slots were moving, so some keys are in two groups; recover the cluster first');
  const bestOf = async ({ id: group, members }: ClusterView['groups'][number]): Promise<string> => {
    const infos = await Promise.all(members.map(({ id }) => ask(context, id, 'INFO').catch(() => '')));
    const number = (i: number, name: string): number => Number(infoField(infos[i], name));
    const newer = members.find((_, i) => number(i, 'slotcache_view') > view.version);
    if (newer !== undefined) throw new Problem('conflict', `${newer.id} knows a newer view; name that node`);
    const best = [...members.keys()]
      .filter((i) => infoField(infos[i], 'slotcache_node') === members[i].node && number(i, 'master_repl_offset') > 0)
      .sort(
        (a, b) =>
          number(b, 'slotcache_epoch') - number(a, 'slotcache_epoch') ||
          number(b, 'master_repl_offset') - number(a, 'master_repl_offset'),
      )
      .at(0);
    const sole = members.length === 1 && infos[0] !== '' ? 0 : undefined;
    if ((best ?? sole) === undefined) throw new Problem('refused', `no member with the data of group ${group} answers`);
    return members[best ?? 0].id;
  };
  return { view, members: await Promise.all(view.groups.filter(({ id }) => view.slotsOf(id).length > 0).map(bestOf)) };
}

async function ask(context: Context, id: string, ...words: string[]): Promise<string> {
  const { patienceMs: limitMs, world } = context;
  const client = await logIn(world.timers, context.loginAt(id), { protocol: 2, limitMs });
  return String(await within(world.timers, limitMs, id, client.command(...words)).finally(() => client.close()));
}
