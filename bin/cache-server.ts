#!/usr/bin/env node
/**
 * cache-server: a Redis-compatible data node. Takes a redis.conf and redis-server's flags.
 */
import { VERSION } from '../src/base';
import { currentTransport } from '../src/net';
import { DataNode, REDIS_VERSION, SERVER_DIRECTIVES, serverMetrics, serverSettings, warmUp } from '../src/server';
import { useBatchThreads } from '../src/daemon/batch-threads';
import { inlineMore, runDaemon } from '../src/daemon/daemon';

inlineMore();
await runDaemon({
  name: 'cache-server',
  description: 'A Redis-compatible in-memory data node. Understands redis.conf and the flags of redis-server.',
  version: `cache-server v=${VERSION} (Redis ${REDIS_VERSION} compatible) bits=64`,
  settings: serverSettings(),
  directives: SERVER_DIRECTIVES,
  hasServers: false,
  help: [
    ['port 6379', 'TCP port; 0 for none'],
    ['bind * -::*', 'addresses to listen on'],
    ['unixsocket /path', 'unix socket to listen on'],
    ['requirepass secret', 'password that clients must give'],
    ['maxmemory 4gb', 'limit for keys and values; writes beyond it are refused'],
    ['appendonly yes', 'writes every change to an append-only file'],
    ['save 60 1000', 'saves an RDB file after that many seconds if that many keys changed'],
    ['dir /path', 'directory of both'],
    ['replicaof "host port"', 'replicates that master'],
    ['maxclients 10000', 'maximum number of client connections'],
    ['databases 16', 'number of databases for SELECT'],
    ['redis-version 7.2.5', 'version reported to clients'],
    ['metrics-port 9121', 'HTTP port for /metrics, /ready and /live'],
    ['loglevel notice', 'debug, verbose, notice, warning or nothing'],
  ],
  async prepare(world) {
    await warmUp(world);
    const reason = currentTransport() === 'native' ? useBatchThreads() : null;
    if (reason !== null) world.log('verbose', `Background threads keep their scheduling policy: ${reason}`);
  },
  metrics: serverMetrics,
  make: (world, settings, configFile) => new DataNode(world, settings, configFile),
});
