#!/usr/bin/env node
import { adminDaemon } from '../src/daemon/cache-admin';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon(adminDaemon);
