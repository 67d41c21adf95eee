/**
 * Network: how a node opens connections and ports. It is that of the operating system, unless the node's World has a
 * `network` of its own, as in the test kit. Unix sockets and TLS ports of the settings always use the system.
 */
import type { World } from '../base';
import { connect, listen } from './transport';

export interface Network {
  readonly connect: typeof connect;
  readonly listen: typeof listen;
}

export const systemNetwork: Network = { connect, listen };

export function networkOf(world: Pick<World, 'log'> & { readonly network?: Network }): Network {
  return world.network ?? systemNetwork;
}
