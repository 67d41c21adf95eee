/** A data node that saves at its stop is killed only when its file no longer grows. Time passes a minute at each wait. */
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { MINUTE_MS, realTimers, realWorld, silentLog } from '../../../src/base';
import { NodeProcess, type ProcessOwner, type ProcessRecord } from '../../../src/platform/agent/node-process';
import { makeFolder } from '../../harness/folder';

test.each([
  [0, 10],
  [30, 32],
])('after a save that grows for %i minutes, the node is killed in minute %i', async (growing, killed) => {
  const directory = makeFolder();
  let minutes = 0;
  const nowMs = (): number => 1 + minutes * MINUTE_MS;
  const after = (_: number, act: () => void) => {
    if (minutes++ < growing) appendFileSync(join(directory, 'temp-1-1.rdb'), 'x');
    return realTimers.after(0, act);
  };
  const world = realWorld({ log: silentLog });
  const clock = { ...world.clock, monotonicMs: nowMs, wallMs: nowMs };
  const record = { pid: process.pid, signalledAtMs: nowMs() } as ProcessRecord;
  const owner = { directory, spec: () => ({ kind: 'server' }) } as ProcessOwner;
  const node = new NodeProcess({ ...world, clock, timers: { ...realTimers, after } }, '', record, owner);
  const kill = vi.fn();
  await Object.assign(node, { check: vi.fn(), kill, signalGroup: vi.fn() }).stop();
  expect([minutes, kill.mock.calls.length]).toEqual([killed, 1]);
});
