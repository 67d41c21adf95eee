import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { AgentNode, agentSettings } from '../../platform/agent';
import type { Daemon } from './daemon';
import { nodeFlags } from './node-flags';

const settings = agentSettings();

export const agentDaemon: Daemon<AgentNode> = {
  name: 'cache-agent',
  description: 'Starts, stops and supervises the nodes of this host, as cache-admin tells it. They outlive the agent.',
  settings,
  make(world) {
    // npm starts a program through a link.
    const programs = dirname(realpathSync(process.argv[1]));
    return new AgentNode(world, settings, { nodePath: process.execPath, nodeFlags: nodeFlags(), programs });
  },
};
