#!/usr/bin/env node
import { agentDaemon } from '../src/daemon/cache-agent';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon(agentDaemon);
