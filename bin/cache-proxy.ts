#!/usr/bin/env node
import { fitThreadCount } from '../src/daemon/thread-count';

fitThreadCount(import.meta.url);
const { proxyDaemon } = await import('../src/daemon/cache-proxy');
const { runDaemon } = await import('../src/daemon/daemon');
await runDaemon(proxyDaemon);
