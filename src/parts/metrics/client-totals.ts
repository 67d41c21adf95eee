/**
 * Fields of INFO that are computed from all clients.
 *
 * Libraries such as ioredis send INFO on each new connection. If each of these visited all clients, N clients that
 * connect at once would cost N² steps. So with many clients, a result is used again for a short time.
 */
import type { Clock } from '../../base';

const EXACT_CLIENTS_MAX = 100;
const REUSED_MS = 100;

export interface NodeWithClients {
  readonly world: { readonly clock: Clock };
  readonly sessions: { readonly size: number };
}

/** Returns `compute` with this reuse, separately for each node. */
export function clientTotals<Node extends NodeWithClients, Totals>(
  compute: (node: Node) => Totals,
): (node: Node) => Totals {
  const latest = new WeakMap<Node, { readonly untilMs: number; readonly totals: Totals }>();
  return (node) => {
    if (node.sessions.size <= EXACT_CLIENTS_MAX) return compute(node);
    const nowMs = node.world.clock.monotonicMs();
    const known = latest.get(node);
    if (known !== undefined && nowMs < known.untilMs) return known.totals;
    const totals = compute(node);
    latest.set(node, { untilMs: nowMs + REUSED_MS, totals });
    return totals;
  };
}
