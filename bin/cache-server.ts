#!/usr/bin/env node
import { fitThreadCount } from '../src/daemon/thread-count';

fitThreadCount(import.meta.url);
const { serverDaemon } = await import('../src/daemon/cache-server');
const { runDaemon } = await import('../src/daemon/daemon');
await runDaemon(serverDaemon);
