#!/usr/bin/env node
import { fitThreadCount } from '../src/daemon/thread-count';

fitThreadCount(import.meta.url);
const { configDaemon } = await import('../src/daemon/cache-config');
const { runDaemon } = await import('../src/daemon/daemon');
await runDaemon(configDaemon);
