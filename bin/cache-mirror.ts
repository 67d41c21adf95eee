#!/usr/bin/env node
import { fitThreadCount } from '../src/daemon/thread-count';

fitThreadCount(import.meta.url);
const { mirrorDaemon } = await import('../src/daemon/cache-mirror');
const { runDaemon } = await import('../src/daemon/daemon');
await runDaemon(mirrorDaemon);
