/** Our log storages pass the conformance suite that the package exports. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { describe, test } from 'vitest';
import { Random, realFiles } from '../../src/base';
import { logStorageConformance } from './conformance-log-storage';
import { DiskLog } from '../../src/raft/disk-log';
import { MemoryLog } from './memory-log';
import { SimulatedDisk } from '../../src/testing/disk';
import { makeFolder } from '../harness/folder';

const tools = { test: (name: string, run: () => Promise<void>) => test(name, run), assert };
const root = makeFolder();

/** Small, so that the tests need several segments. */
const segmentBytesMax = 600;

describe('in memory', () => {
  logStorageConformance(tools, () => {
    const storage = new MemoryLog();
    return { storage, reopen: () => storage };
  });
});

describe('on the disk', () => {
  let tests = 0;
  logStorageConformance(tools, () => {
    const directory = join(root, String(++tests));
    const open = (): DiskLog =>
      new DiskLog(realFiles, directory, { id: 1, random: new Random(tests), segmentBytesMax });
    return { storage: open(), reopen: open };
  });
});

describe.each(['close', 'process', 'power'] as const)('on a simulated disk, ended by %s', (end) => {
  logStorageConformance(tools, () => {
    const random = new Random(1);
    let disk = new SimulatedDisk(random, { isHarsh: true });
    const open = (): DiskLog => new DiskLog(disk, '/raft', { id: 1, random, segmentBytesMax });
    return {
      storage: open(),
      reopen() {
        if (end !== 'close') disk = disk.crash(random, end);
        return open();
      },
      settle: () => void disk.runPending(),
    };
  });
});
