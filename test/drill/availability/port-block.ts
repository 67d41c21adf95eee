/**
 * Ports that stay free while their processes start or are down. A random port would not: another drill or test could
 * choose it meanwhile. A drill claims a block by listening on its first port until the drill ends.
 */
import { once } from 'node:events';
import { createServer } from 'node:net';

/** These ports are below those that other tests and the benches choose. */
const PORT_MIN = 12_000;
const PORT_MAX = 16_000;
const BLOCK_PORTS = 20;

/** Returns a function that gives the next port of the block. */
export async function claimPorts(): Promise<() => number> {
  for (let first = PORT_MIN; first < PORT_MAX; first += BLOCK_PORTS) {
    const claim = createServer((socket) => socket.destroy())
      .listen(first, '127.0.0.1')
      .unref();
    if ((await once(claim, 'listening').catch(() => null)) === null) continue;
    let used = 1;
    return () => {
      if (used === BLOCK_PORTS) throw new Error('the cluster needs more ports than a block has');
      return first + used++;
    };
  }
  throw new Error('no block of ports is free');
}
