/**
 * What a new view means for the parts of a proxy, and for the commands and writes of its clients.
 */
import { isFailpointOn } from '../../base';
import { mayHaveFailedOver, SLOT_COUNT, type ClusterView, type DualWrite, type SlotId } from '../../slots';
import { copyFunctions } from './commands/functions';
import { noteLostWrites } from './commands/wait';
import type { ProxyNode } from './proxy-node';

/**
 * The router must already have the new view.
 * @param whole the new view with its dual write, which the view of the router lacks
 * @param before the former view of the router
 */
export function followView(node: ProxyNode, whole: ClusterView, before: ClusterView, isFirst: boolean): void {
  const { backends, router } = node;
  const { view } = router;
  const formerOwners = backends.owners(2).map(({ group }) => group.id);
  const { layout } = backends;
  reviewCommands(node, before, whole.dualWrite);
  node.external.follow(whole);
  node.fence.follow(whole);
  node.sentinel.direct.follow(whole);
  node.abandoned.follow(view);
  node.route.rules = view.rules;
  node.route.databases = view.databases;
  node.dispatch.placement.follow(whole);
  backends.follow(router, before);
  node.heldSlots.follow(view);
  node.lanes.review();
  node.replicas.follow(view);
  node.pinned.review(String(view.rules.texts) !== String(before.rules.texts));
  node.sideLinks.follow(view, before);
  node.broker.follow();
  node.tracing.tracking.broadcastLinks.follow();
  node.tracing.monitors.viewChanged();
  node.localCache.clear();
  if (!isFailpointOn('dispatch-ignores-view')) node.dispatch.review();
  node.fence.release();
  if (String(view.users) !== String(before.users)) node.users.adopt(view.users, isFirst);
  if (layout === backends.layout) return;
  node.tracing.tracking.invalidateAll();
  noteMoves(node, before, view);
  if (view.common.some(({ kind }) => kind === 'library')) return;
  const source = formerOwners.map((id) => view.group(id)?.master).find(Boolean);
  for (const { group, member } of backends.owners(2))
    if (source && !formerOwners.includes(group.id) && !before.moves.some(({ target }) => target === group.id))
      copyFunctions(node, source, member);
}

/** Deals with what was sent to masters that lose keys by the new view. */
function reviewCommands(node: ProxyNode, before: ClusterView, dualWrite: DualWrite | null): void {
  const { backends, external, fence, pinned, router } = node;
  const isForced = dualWrite?.phase === 'forcing' || dualWrite?.phase === 'stopping';
  // The proxy may have missed a switch to the other side and back.
  const mayHaveSwitched = dualWrite?.version !== external.version && router.view.version > before.version + 1;
  for (const backend of backends.allOwners) {
    const { group, id } = backend;
    const now = router.view.group(group.id);
    const isLost = isForced || mayHaveFailedOver(group, now);
    if (isLost) noteLostWrites(node, backend);
    const keepsKeys =
      now?.master?.id === id &&
      before.databases.signature === router.view.databases.signature &&
      before.slotsOf(group.id).every((slot) => router.groupOf(slot)?.id === group.id);
    if (keepsKeys && !isLost && !mayHaveSwitched) continue;
    // A command that the former owner refuses can be repeated only if no later one has run at the new owner.
    if (node.isFollower) for (const client of backend.clients) client.raiseBarrier();
    if (!backend.isWithheld) continue;
    fence.discard(backend);
    for (const link of pinned.all) if (link.member.id === id) link.close();
  }
}

/** Notes for WAIT that a client's writes have moved with their slots. */
function noteMoves({ sessions }: ProxyNode, before: ClusterView, view: ClusterView): void {
  const targets = new Map<number, Set<number>>();
  for (let slot = 0 as SlotId; slot < SLOT_COUNT; slot++) {
    const from = before.ownerOf(slot)?.id;
    const to = view.ownerOf(slot)?.id;
    if (from !== undefined && to !== undefined && from !== to)
      targets.set(from, (targets.get(from) ?? new Set<number>()).add(to));
  }
  const sources = [...targets.keys()];
  for (const { writtenGroups } of sessions.values())
    for (const from of sources.filter((each) => writtenGroups.has(each)))
      for (const to of targets.get(from)!) writtenGroups.add(to);
}
