/**
 * Ends a simulated platform and removes its directory, when the program that has started it ends in any way. Agents and
 * nodes are made to outlive their parents, so a process of its own must do that.
 *
 * Standard input is a pipe from that program. It has a line with the pid of each daemon that starts, and one with the
 * negative pid when it has ended.
 */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { killNodes } from '../../platform/agent';
import { realFiles, realTimers, sleep } from '../../base';

/** Time for killed processes to end. */
const PAUSE_MS = 200;

const directory = process.argv[2];
const pids = new Set<number>();
for await (const line of createInterface({ input: process.stdin })) {
  if (Number(line) > 0) pids.add(Number(line));
  else pids.delete(-Number(line));
}
for (const pid of pids) {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has ended by itself.
  }
}
await sleep(realTimers, PAUSE_MS);
for (const entry of readdirSync(directory, { withFileTypes: true }))
  if (entry.isDirectory()) killNodes(realFiles, join(directory, entry.name));
await sleep(realTimers, PAUSE_MS);
rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
