/**
 * An address does not say who answers there: in containers, a node can return at the former address of another. So each
 * connection to a member says, after its login, which node it expects. Any other node answers WRONGNODE and closes the
 * connection, so commands that were sent behind the question do not run there.
 */
import type { ClusterView } from '../../slots';

/**
 * The commands that check the identity of the member with this `host:port`. There are none if the view has no id for
 * that member, because it may then be a server that does not know the command.
 */
export function expectationOf(view: ClusterView, memberId: string): string[][] {
  for (const group of view.groups) {
    const node = group.members.find(({ id }) => id === memberId)?.node;
    if (node !== undefined) return [['SLOTCACHE', 'EXPECT', view.cluster, String(group.id), node]];
  }
  return [];
}
