#!/usr/bin/env node
import { serverDaemon } from '../src/daemon/cache-server';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon(serverDaemon);
