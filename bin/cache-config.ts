#!/usr/bin/env node
import { configDaemon } from '../src/daemon/cache-config';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon(configDaemon);
