import { mirrorMetrics, MirrorNode, mirrorSettings } from '../mirror';
import { chooseTransport, type Daemon } from './daemon';

const settings = mirrorSettings();
const { values } = settings;

export const mirrorDaemon: Daemon<MirrorNode> = {
  name: 'cache-mirror',
  description: "Copies between a cluster and another Redis, as 'cachectl dualwrite' tells it.",
  settings,
  // A mirror accepts no connections.
  ignoredSettings: settings.names.filter((name) => /^tls-(port|auth-clients|dh-|prefer-server-|session-)/.test(name)),
  metrics: { at: values, of: mirrorMetrics },
  check: (log) => chooseTransport(values.transport, log),
  make: (world) => new MirrorNode(world, settings),
};
