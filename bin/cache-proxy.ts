#!/usr/bin/env node
import { fitThreadCount } from '../src/programs/daemon/thread-count';

fitThreadCount(import.meta.url);
const { proxyDaemon } = await import('../src/programs/daemon/cache-proxy');
const { runDaemon } = await import('../src/programs/daemon/daemon');
await runDaemon(proxyDaemon);
