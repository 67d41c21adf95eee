#!/usr/bin/env node
import { fitThreadCount } from '../src/programs/daemon/thread-count';

fitThreadCount(import.meta.url);
const { agentDaemon } = await import('../src/programs/daemon/cache-agent');
const { runDaemon } = await import('../src/programs/daemon/daemon');
await runDaemon(agentDaemon);
