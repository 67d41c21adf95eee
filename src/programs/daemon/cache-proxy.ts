import { fitClientsToOpenFiles } from '../../net';
import { ProxyNode, proxyMetrics, proxySettings } from '../../nodes/proxy';
import { chooseTransport, type Daemon } from './daemon';
import { inlineMore } from './node-flags';
import { Supervisor } from './workers/supervisor';
import { workerLink } from './workers/worker';

const settings = proxySettings();
const { values } = settings;

export const proxyDaemon: Daemon<ProxyNode> = {
  name: 'cache-proxy',
  description: 'A stateless gateway: routes every command by crc32(key) % 1024 to the group that owns the slot.',
  settings,
  setUp: inlineMore,
  faults: values,
  metrics: { at: values, of: proxyMetrics },
  check: (log) => fitClientsToOpenFiles(settings, log, true) ?? chooseTransport(values.transport, log),
  worker: workerLink,
  supervisor: (log, { directory, stdin }) =>
    values.workers > 0 && workerLink === null
      ? new Supervisor(values.workers, log, directory, stdin, values['shutdown-timeout'] * 1000)
      : null,
  make(world, configFile) {
    const node = new ProxyNode(world, settings);
    node.configFile = configFile;
    node.workers.channel = workerLink;
    process.on('SIGQUIT', () => node.drain.begin());
    return node;
  },
};
