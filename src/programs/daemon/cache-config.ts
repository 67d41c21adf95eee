import { ConfigNode, configMetrics, configSettings } from '../../nodes/config';
import { fitClientsToOpenFiles } from '../../net';
import { chooseTransport, type Daemon } from './daemon';

const settings = configSettings();
const { values } = settings;

export const configDaemon: Daemon<ConfigNode> = {
  name: 'cache-config',
  description:
    'The control plane: holds the view of the cluster and pushes it to proxies. Speaks RESP; slotcache raw HELP lists the commands.',
  settings,
  faults: values,
  metrics: { at: values, of: configMetrics },
  check: (log) => fitClientsToOpenFiles(settings, log, true) ?? chooseTransport(values.transport, log),
  make: (world) => new ConfigNode(world, settings),
};
