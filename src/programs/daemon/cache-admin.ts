import { AdminNode, adminSettings } from '../../platform/admin';
import type { Daemon } from './daemon';

const settings = adminSettings();
const { values } = settings;

export const adminDaemon: Daemon<AdminNode> = {
  name: 'cache-admin',
  description:
    'Deploys, scales and watches clusters on hosts that run cache-agent. The verbs of slotcache are its command line.',
  settings,
  // The state has the passwords of all clusters.
  setUp: () => process.umask(0o077),
  check(log) {
    if (values['tls-cert-file'] === '' && !/^(127\.|::1$|localhost$)/.test(values.bind))
      log('warning', 'Without tls-cert-file, tokens and passwords cross the network as plain text');
    return null;
  },
  make: (world) => new AdminNode(world, settings),
};
