/**
 * Keeps a restore from evicting keys because its target does not compress them, as its source did. Files and commands have
 * plain values, so such data may need several times their former memory.
 */
import { CacheError, sum } from '../../base';
import { shortageOf } from '../../nodes/config';
import { infoField } from '../../parts/metrics';
import { SLOT_COUNT, type ClusterView } from '../../slots';
import { poll } from '../context';
import { Problem } from '../problem';
import type { FileSize } from './load-rdb';
import { completeInfo, type RestoreContext } from './restore';

/**
 * Present keys do not count, because the backup may replace them.
 * @param remedyOf gets the `maxmemory` with which the plain data would fit
 * @throws Problem refused (rejects)
 */
export async function requirePlainRoom(
  context: RestoreContext,
  sizes: readonly FileSize[],
  remedyOf: (maxmemory: string) => string,
): Promise<void> {
  if (!sizes.some(({ wasCompressed }) => wasCompressed)) return;
  const bytes = sum(sizes, ({ plainBytes }) => plainBytes);
  const masters = await poll(context, () => readMasters(context));
  for (const { id, info, share } of masters.sort((a, b) => b.share - a.share)) {
    const shortage = shortageOf(share * bytes, Number(infoField(info, 'maxmemory')) || Infinity);
    if (shortage !== null && infoField(info, 'slotcache_compression') !== 'on')
      throw new Problem(
        'refused',
        `these data were compressed, but ${id} does not compress and ${shortage.text}. Nothing was restored; ${remedyOf(shortage.needed)}`,
      );
  }
}

async function readMasters(context: RestoreContext): Promise<{ id: string; info: string; share: number }[]> {
  const { control } = context;
  if (control === null) return [{ id: 'the server', info: await completeInfo(context), share: 1 }];
  const view = await control.view();
  return (await control.read('DUALWRITE FACTS')).masters.map(({ id, info }) => {
    const group = view.groups.find(({ master }) => master?.id === id);
    if (info === '' || group === undefined) throw new CacheError('TIMEOUT', `${id} does not answer as a master`);
    return { id, info, share: shareOf(view, group.id) };
  });
}

/** A group with a whole database may get all data. */
function shareOf(view: ClusterView, group: number): number {
  const slots = view.slotsOf(group);
  return view.databases.entries.some(({ home }) => slots.some((slot) => slot === home)) ? 1 : slots.length / SLOT_COUNT;
}
