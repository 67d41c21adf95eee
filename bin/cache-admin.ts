#!/usr/bin/env node
import { fitThreadCount } from '../src/programs/daemon/thread-count';

fitThreadCount(import.meta.url);
const { adminDaemon } = await import('../src/programs/daemon/cache-admin');
const { runDaemon } = await import('../src/programs/daemon/daemon');
await runDaemon(adminDaemon);
