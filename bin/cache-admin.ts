#!/usr/bin/env node
import { useCompileCache } from '../src/programs/daemon/compile-cache';
import { fitThreadCount } from '../src/programs/daemon/thread-count';
import { refuseOldNode } from '../src/programs/daemon/node-version';

refuseOldNode();
fitThreadCount(import.meta.url);
useCompileCache();
const { adminDaemon } = await import('../src/programs/daemon/cache-admin');
const { runDaemon } = await import('../src/programs/daemon/daemon');
await runDaemon(adminDaemon);
