#!/usr/bin/env node
import { mirrorDaemon } from '../src/daemon/cache-mirror';
import { runDaemon } from '../src/daemon/daemon';

await runDaemon(mirrorDaemon);
