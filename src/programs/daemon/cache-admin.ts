import { AdminNode, adminSettings } from '../../platform/admin';
import type { Daemon } from './daemon';

const settings = adminSettings();

export const adminDaemon: Daemon<AdminNode> = {
  name: 'cache-admin',
  description:
    'Deploys, scales and watches clusters on hosts that run cache-agent. The verbs of slotcache are its command line.',
  settings,
  make: (world) => new AdminNode(world, settings),
};
