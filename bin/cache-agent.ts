#!/usr/bin/env node
import { fitThreadCount } from '../src/daemon/thread-count';

fitThreadCount(import.meta.url);
const { agentDaemon } = await import('../src/daemon/cache-agent');
const { runDaemon } = await import('../src/daemon/daemon');
await runDaemon(agentDaemon);
