#!/usr/bin/env node
/**
 * cache-config: a config server, which is a member of the control plane. It runs alone, or as one of several
 * that replicate their state.
 */
import { VERSION } from '../src/base';
import { ConfigNode, configMetrics, configSettings } from '../src/config';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon({
  name: 'cache-config',
  description:
    'The control plane: holds the view of the cluster and pushes it to proxies. Speaks RESP; cachectl raw HELP lists the commands.',
  version: `cache-config v=${VERSION}`,
  settings: configSettings(),
  hasServers: true,
  help: [
    ['port 6390', 'TCP port'],
    ['bind * -::*', 'addresses to listen on'],
    ['id 1', 'id of this config server'],
    ['peers 1@host:16390 ...', 'all founders of the cluster; leave out for a single server'],
    ['join yes', 'wait to be added to a cluster instead (cachectl configs add)'],
    ['zone name', 'zone of this config server'],
    ['cluster-secret text', 'secret that all config servers share'],
    ['dir .', 'directory of the state'],
    ['requirepass secret', 'password that every connection must give'],
    ['metrics-port 9121', 'HTTP port for /metrics, /ready and /live'],
    ['loglevel notice', 'debug, verbose, notice, warning or nothing'],
  ],
  metrics: configMetrics,
  make: (world, settings) => new ConfigNode(world, settings),
});
