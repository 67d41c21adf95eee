/**
 * What a cluster with `cluster-clients` cannot have. Its clients compute the slots themselves, and expect each member to
 * redirect them.
 */
import { CLUSTER_CLIENTS_RULE, type ClusterView } from '../../../slots';

/** The end of a sentence about a server that cannot be a member; null if it can. */
export function whyUnfitForClients(
  { rules }: ClusterView,
  server: { readonly capabilities?: readonly string[] | undefined },
): string | null {
  if (!rules.hasClusterClients || server.capabilities !== undefined) return null;
  return "cannot serve cluster clients: use a cache-server with config-servers, and 'slotcache import' for its data";
}

export function whyRulesStay({ rules }: ClusterView, wanted: readonly string[]): string | null {
  if (rules.hasClusterClients)
    return 'cluster clients know no slot rules; give the keys a hash tag, or keep them in a whole database';
  return wanted.includes(CLUSTER_CLIENTS_RULE)
    ? "cluster-clients is chosen when a cluster is created; create one, and fill it with 'slotcache import' or 'slotcache backups restore'"
    : null;
}
