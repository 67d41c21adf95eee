#!/usr/bin/env node
/**
 * cache-proxy: a stateless gateway that routes by slot.
 */
import { VERSION } from '../src/base';
import { ProxyNode, proxyMetrics, proxySettings } from '../src/proxy';
import { inlineMore, runDaemon } from '../src/daemon/daemon';
import { workerLink } from '../src/daemon/workers/worker';

inlineMore();
await runDaemon({
  name: 'cache-proxy',
  description: 'A stateless gateway: routes every command by crc32(key) % 1024 to the group that owns the slot.',
  version: `cache-proxy v=${VERSION}`,
  settings: proxySettings(),
  hasServers: true,
  help: [
    ['port 6380', 'TCP port'],
    ['bind * -::*', 'addresses to listen on'],
    ['config-servers host:port ...', 'config servers that send the view of the cluster'],
    ['group "1 host:port"', 'instead: a fixed group; may be repeated, slots are spread evenly'],
    ['slot-rules bull:*: ...', 'with group: prefixes whose keys stay together'],
    ['workers 0', 'processes that share the port'],
    ['cluster-protocol no', 'answer as a node of a Redis Cluster'],
    ['read-from master', 'or nearest: a replica in the same zone'],
    ['local-cache off', 'or bounded, strict: answer GET of hot keys here'],
    ['requirepass secret', 'password that clients must give'],
    ['server-password secret', 'password for the data nodes'],
    ['metrics-port 9121', 'HTTP port for /metrics, /ready and /live'],
    ['loglevel notice', 'debug, verbose, notice, warning or nothing'],
  ],
  metrics: proxyMetrics,
  make: (world, settings, configFile) => {
    const node = new ProxyNode(world, settings);
    node.configFile = configFile;
    node.workers.channel = workerLink;
    process.on('SIGQUIT', () => node.drain.begin());
    return node;
  },
});
