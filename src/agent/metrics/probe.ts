/**
 * The text of an agent's /probe: the metrics of one node, and whether it answers at all.
 */
import { get } from 'node:http';
import type { World } from '../../base';
import { metricsText, type Sample } from '../../metrics';
import type { NodeSpec, NodeStatus } from '../protocol';

const PROBE_MS_MAX = 3000;
const PROBE_BYTES_MAX = 2 * 2 ** 20;

/** Never rejects. */
export async function probeNode(
  world: Pick<World, 'timers'>,
  address: string,
  spec: Pick<NodeSpec, 'kind' | 'metricsPort'>,
  status: NodeStatus,
): Promise<string> {
  // Without a process, another program may have the port.
  const text = status.pid === 0 ? null : await fetchMetrics(world, address, spec.metricsPort);
  const samples: Sample[] = [
    ['slotcache_node_up', text !== null],
    ['slotcache_node_restarts_total', status.restarts],
    ['slotcache_node_resident_bytes', status.residentBytes],
  ];
  if (text === null && spec.kind === 'server') samples.push(['redis_up', 0]);
  return metricsText(samples) + (text ?? '');
}

/** Resolves with null unless a complete answer arrives within the limits. */
function fetchMetrics({ timers }: Pick<World, 'timers'>, host: string, port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const end = (text: string | null): void => {
      cancel();
      request.destroy();
      resolve(text);
    };
    const request = get({ host, port, path: '/metrics', agent: false }, (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > PROBE_BYTES_MAX) end(null);
        else chunks.push(chunk);
      });
      response.on('end', () => end(response.statusCode === 200 ? `${Buffer.concat(chunks).toString()}\n` : null));
      response.on('error', () => end(null));
    });
    request.on('error', () => end(null));
    const cancel = timers.after(PROBE_MS_MAX, () => end(null));
  });
}
