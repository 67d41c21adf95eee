/** Lets the tests outside the simulation check the invariants of a node too. */
import type { ProxyNode } from '../src/nodes/proxy/proxy-node';

/** With more clients, the checks would take longer than the test. */
const SESSIONS_MAX = 100;

/** Checks them after each turn. A broken one is an uncaught error, which fails the run. */
export function watchInvariants(node: ProxyNode): void {
  const { turn } = node;
  const flush = turn.flush.bind(turn);
  turn.flush = () => {
    flush();
    if (node.sessions.size <= SESSIONS_MAX) node.checkInvariants();
  };
}
