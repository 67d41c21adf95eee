#!/usr/bin/env node
import { fitThreadCount } from '../src/programs/daemon/thread-count';
import { refuseOldNode } from '../src/programs/daemon/node-version';

refuseOldNode();
fitThreadCount(import.meta.url);
const { serverDaemon } = await import('../src/programs/daemon/cache-server');
const { runDaemon } = await import('../src/programs/daemon/daemon');
await runDaemon(serverDaemon);
