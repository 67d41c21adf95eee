#!/usr/bin/env node
/**
 * cache-agent: runs the nodes of one host for cache-admin.
 */
import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { AgentNode, agentSettings } from '../src/agent';
import { VERSION } from '../src/base';
import { runDaemon } from '../src/daemon/daemon';
import { nodeFlags } from '../src/daemon/node-flags';

// The files of the agent and of its nodes hold passwords and data.
process.umask(0o077);
// npm starts a program through a link.
const programs = dirname(realpathSync(process.argv[1]));

await runDaemon({
  name: 'cache-agent',
  description: 'Starts, stops and supervises the nodes of this host, as cache-admin tells it. They outlive the agent.',
  version: `cache-agent v=${VERSION}`,
  settings: agentSettings(),
  hasServers: false,
  help: [
    ['admin http://127.0.0.1:6399', 'URL of cache-admin'],
    ['join-token secret', 'from the admin; needed only at the first start'],
    ['tls-ca-cert-file /path', 'certificate authority for an admin that speaks HTTPS'],
    ['bind 127.0.0.1', 'address of this host, where the agent and its nodes listen'],
    ['port 6398', 'HTTP port for /metrics, /probe and /live'],
    ['dir .', 'directory for the state, the nodes and the releases'],
    ['capacity-memory 4gb', 'with capacity-cores: simulates a host of this size'],
    ['capacity-cores 2', 'cores of a simulated host'],
    ['haproxy /path', 'HAProxy, if it is not in PATH or /usr/sbin'],
    ['loglevel notice', 'debug, verbose, notice, warning or nothing'],
  ],
  make: (world, settings) =>
    new AgentNode(world, settings, { nodePath: process.execPath, nodeFlags: nodeFlags(), programs }),
});
