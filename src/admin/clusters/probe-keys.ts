/**
 * Keys with which every group of a cluster can be tried.
 */
import type { ClusterView } from '../../slots';

/** At least `wanted` keys, equally many for each group that has slots. */
export function keysOf(view: ClusterView, prefix: string, wanted: number): { group: number; key: string }[] {
  const owners = view.groups.filter(({ id }) => view.slotsOf(id).length > 0);
  return owners.flatMap(({ id: group }) => {
    const keys = [];
    // No slot rule applies to a key with a hash tag, so the tags reach every slot.
    for (let tag = 0; keys.length * owners.length < wanted; tag++) {
      const key = Buffer.from(`${prefix}{${tag}}`);
      if (view.ownerOf(view.rules.slotOf(key, 0, key.length))?.id === group) keys.push({ group, key: key.toString() });
    }
    return keys;
  });
}
