#!/usr/bin/env node
/**
 * cache-admin: places, deploys, scales and watches clusters, through a cache-agent on each host.
 */
import { AdminNode, adminSettings } from '../src/admin';
import { VERSION } from '../src/base';
import { runDaemon } from '../src/daemon/daemon';

// The state has the passwords of all clusters.
process.umask(0o077);

await runDaemon({
  name: 'cache-admin',
  description: 'Deploys, scales and watches clusters on hosts that run cache-agent. cachectl is its command line.',
  version: `cache-admin v=${VERSION}`,
  settings: adminSettings(),
  hasServers: false,
  help: [
    ['port 6399', 'HTTP port for the console, cachectl, agents and Prometheus'],
    ['bind 127.0.0.1', 'address to listen on'],
    ['dir .', 'directory of the state, the audit log and backups'],
    ['tls-cert-file path', 'with tls-key-file: speak HTTPS'],
    ['first-port 16000', 'nodes get ports from this one to 13,499 above it'],
    ['loglevel notice', 'debug, verbose, notice, warning or nothing'],
  ],
  check({ values }, log) {
    if (values['tls-cert-file'] === '' && !/^(127\.|::1$|localhost$)/.test(values.bind))
      log('warning', 'Without tls-cert-file, tokens and passwords cross the network as plain text');
    return null;
  },
  make: (world, settings) => new AdminNode(world, settings),
});
