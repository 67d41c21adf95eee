/**
 * Finds the server of a key, and plans which slots move when a group is added.
 */
import { ClusterView, planRebalance, slotOf, SlotRouter, spread } from 'slotcache/slots';

const addGroup = (view, id) =>
  view.withGroup(id).withMember(id, { host: `cache-${id}`, port: 6379, zone: '', role: 'master' });

const view = [1, 2].reduce(addGroup, ClusterView.empty).withRanges(spread([1, 2]));
const router = new SlotRouter(view);
for (const key of ['user:1', '{user:1}:basket', 'order:1']) {
  const slot = slotOf(key);
  console.log(`${key} is in slot ${slot} on ${router.masterOf(slot).id}`);
}

const moves = planRebalance(addGroup(view, 3));
console.log(`a third group gets ${moves.length} slots`);

// prints:
// user:1 is in slot 642 on cache-2:6379
// {user:1}:basket is in slot 642 on cache-2:6379
// order:1 is in slot 889 on cache-2:6379
// a third group gets 341 slots
