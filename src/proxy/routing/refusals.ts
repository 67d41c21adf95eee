/**
 * The commands that a gateway refuses unless it has a handler for them, each with a reason for the user.
 *
 * Clients share the connections to servers, so the proxy passes on only commands that are harmless there. Commands
 * that change the state of a connection, that block, or that concern one server and not the cluster are refused here,
 * by declaration or category. All others without a key are refused because they cannot be routed.
 */
import {
  CATEGORY_ADMIN,
  CATEGORY_BLOCKING,
  CATEGORY_CONNECTION,
  CATEGORY_PUBSUB,
  CATEGORY_SCRIPTING,
  CATEGORY_TRANSACTION,
  type CommandSpec,
} from '../../commands';

/** Reasons for commands that may have keys and are refused nevertheless, by ACL category. */
const REASONS_BY_CATEGORY: readonly (readonly [category: number, reason: string])[] = [
  [CATEGORY_BLOCKING, 'it would block a connection that all clients share'],
  [CATEGORY_PUBSUB, 'channels need connections of their own'],
  [CATEGORY_TRANSACTION, 'transactions need a connection that no other client uses'],
  [CATEGORY_SCRIPTING, 'scripts must be loaded into all servers'],
  [CATEGORY_CONNECTION, 'it concerns one connection, and servers are shared'],
  [CATEGORY_ADMIN, 'it concerns one server; ask that server'],
];

/** Returns why a command is refused although it may have keys; null if it is not. */
export function refusalOf(spec: CommandSpec): string | null {
  const { proxy } = spec.declaration;
  if (typeof proxy === 'object') return proxy.refused;
  for (const [category, why] of REASONS_BY_CATEGORY) if ((spec.categories & category) !== 0) return why;
  return null;
}

/** The reason for all other commands without a key. */
export const NO_KEY_TO_ROUTE_BY = 'it has no key to route by; ask a server';
