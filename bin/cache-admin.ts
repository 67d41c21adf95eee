#!/usr/bin/env node
import { fitThreadCount } from '../src/daemon/thread-count';

fitThreadCount(import.meta.url);
const { adminDaemon } = await import('../src/daemon/cache-admin');
const { runDaemon } = await import('../src/daemon/daemon');
await runDaemon(adminDaemon);
