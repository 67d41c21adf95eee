/**
 * Applies a new view to all parts of a proxy.
 */
import type { ClusterView } from '../slots';
import { copyFunctions } from './commands/scripts';
import type { ProxyNode } from './proxy-node';
import { groupBitOf } from './servers/backend';

/** The router must already have the new view. */
export function followView(node: ProxyNode, before: ClusterView, isFirst: boolean): void {
  const { backends, router } = node;
  const { view } = router;
  const formerOwners = backends.owners(2).map(({ group }) => group.id);
  const { layout } = backends;
  noteFailovers(node, view);
  node.route.rules = view.rules;
  backends.follow(router, before);
  node.heldSlots.follow(view);
  node.replicas.follow(view);
  node.pinned.review(String(view.rules.texts) !== String(before.rules.texts));
  node.sideLinks.follow(view);
  node.broker.upstream.follow();
  node.tracing.tracking.broadcastLinks.follow();
  node.localCache.clear();
  if (String(view.users) !== String(before.users)) node.users.adopt(view.users, isFirst);
  if (layout === backends.layout) return;
  node.tracing.tracking.invalidateAll();
  node.replicas.layoutChanged();
  noteMoves(node, before, view);
  const source = formerOwners.map((id) => view.group(id)?.master).find(Boolean);
  for (const { group, member } of backends.owners(2))
    if (source && !formerOwners.includes(group.id) && !before.moves.some(({ target }) => target === group.id))
      copyFunctions(node, source, member);
}

/** For WAIT. A planned change loses no write. */
function noteFailovers({ backends, sessions }: ProxyNode, view: ClusterView): void {
  for (const { group, groupBit } of backends.owners(2)) {
    const now = view.group(group.id);
    if (now === null || now.epoch <= group.epoch + Number(now.state === 'switching')) continue;
    for (const session of sessions.values()) session.lostGroups |= session.writtenGroups & groupBit;
  }
}

/** For WAIT: a client's writes have moved with their slots. */
function noteMoves({ backends, sessions }: ProxyNode, before: ClusterView, view: ClusterView): void {
  for (const { id, source, target } of before.moves) {
    if (view.moves.some((move) => move.id === id)) continue;
    const [from, to] = [groupBitOf(source), backends.ofGroup(target, 2)?.groupBit ?? 0];
    for (const session of sessions.values()) if ((session.writtenGroups & from) !== 0) session.writtenGroups |= to;
  }
}
