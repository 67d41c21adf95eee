#!/usr/bin/env node
/**
 * cache-mirror: copies between a cluster and another Redis during a dual write.
 */
import { VERSION } from '../src/base';
import { mirrorMetrics, MirrorNode, mirrorSettings } from '../src/mirror';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon({
  name: 'cache-mirror',
  description: "Copies between a cluster and another Redis, as 'cachectl dualwrite' tells it.",
  version: `cache-mirror v=${VERSION}`,
  settings: mirrorSettings(),
  hasServers: true,
  help: [
    ['config-servers host:port ...', 'config servers of the cluster'],
    ['server-password secret', 'password for the data nodes'],
    ['dualwrite-password secret', 'password for the other Redis'],
    ['tls-dualwrite no', 'speak TLS with the other Redis'],
    ['mirror-queue-bytes 64mb', 'memory for the names of changed keys'],
    ['mirror-spool-bytes 1gb', 'disk space for further names'],
    ['dir .', 'directory for the folder spool/'],
    ['metrics-port 9121', 'HTTP port for /metrics, /ready and /live'],
    ['loglevel notice', 'debug, verbose, notice, warning or nothing'],
  ],
  metrics: mirrorMetrics,
  make: (world, settings) => new MirrorNode(world, settings),
});
