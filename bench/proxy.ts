/**
 * What does cache-proxy cost per operation, compared with twemproxy?
 *
 * Each proxy is in front of three cache-servers, so it must split a pipeline. Ours has a control plane. twemproxy places
 * keys by another hash, which managed servers would refuse, so it has servers of its own. A proxy has a core to itself:
 * one that waits for a core finds more commands in each turn, and looks cheaper. Only the CPU of the proxy counts.
 */
import { askOf } from '../test/harness/node';
import { insist } from '../test/harness/until';
import { allowedCores, bindToCores } from './lockstep';
import { newCluster } from './managed-groups';
import { type Bar, comparePipelines } from './pipelines';
import { ServerProcess } from './processes';
import { CACHE_SERVER, daemon, twemproxy } from './programs';
import { circumstances, type Options, type Report } from './table';

const GROUPS = [1, 2, 3];
/** Enough keys that each group owns one. */
const PROBE_KEYS = Array.from({ length: 30 }, (_, i) => `probe:${i}`);

/** Limits of our CPU per operation divided by twemproxy's. */
const TARGETS: Bar['targets'] = {
  1: { must: 1, aim: 0.7 },
  16: { must: 0.45, aim: 0.2 },
  64: { must: 0.2, aim: 0.1 },
};

export async function benchProxy(options: Options): Promise<Report> {
  const cluster = await newCluster({ groups: GROUPS.map(() => 1), proxies: 0 }).start();
  const ours = daemon('cache-proxy', '--port', '--bind', '127.0.0.1', ...cluster.follows);
  const unmanaged = await Promise.all(GROUPS.map(() => ServerProcess.start(CACHE_SERVER)));
  const others = [...cluster.all, ...unmanaged];
  const peer = twemproxy(...unmanaged.map(({ port }) => port));
  const cores = allowedCores();
  const otherCores = cores.length > 1 ? cores.slice(0, -1) : cores;
  // A daemon chooses its threads by the cores that it sees, so nothing is bound before the proxies have started.
  const prepare = async (proxy: ServerProcess): Promise<void> => {
    if (proxy.name.startsWith(ours.name)) await insist('the proxy serves', () => askOf(proxy, ['DEL', ...PROBE_KEYS]));
    await bindToCores(proxy.pid, cores.slice(-1));
    for (const { pid } of [process, ...others]) await bindToCores(pid, otherCores);
  };
  try {
    const bars = [{ peers: [peer], targets: TARGETS }];
    const report = await comparePipelines({ ours, bars, prepare }, options);
    return {
      ...report,
      name: 'proxy',
      title: `${ours.name} and ${peer.name}, in front of three groups: CPU of the proxy per operation`,
      method: [
        ...report.method,
        'A group is one cache-server; cache-proxy and its servers follow a config server. The proxies have one core, and servers and clients the others.',
        ...(await circumstances([ours, peer, CACHE_SERVER], options)),
      ],
    };
  } finally {
    await bindToCores(process.pid, cores);
    await Promise.all(others.map((each) => each.kill()));
  }
}
