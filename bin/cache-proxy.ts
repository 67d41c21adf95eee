#!/usr/bin/env node
import { proxyDaemon } from '../src/daemon/cache-proxy';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon(proxyDaemon);
