/**
 * The real disk: the conformance tests, system errors, and several processes that lock the same directory.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { build } from 'tsup';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { realFiles } from '../../src/public/base';
import { makeFolder } from '../harness/folder';
import { rounds } from '../rounds';
import { expectFailure, fill, testFiles, textOf } from './files-conformance';

let directory: string;
const running = new Set<ChildProcess>();

beforeEach(() => {
  directory = makeFolder();
});
afterEach(() => Promise.all([...running].map(kill)));

testFiles(() => ({ files: realFiles, directory, settle: () => {} }));

describe('failures', () => {
  test('a full disk is reported, by this thread and by others', async () => {
    const full = realFiles.append('/dev/full');
    expectFailure(
      () => full.write(Buffer.alloc(10), 0, 10),
      'ENOSPC',
      "cannot write '/dev/full': No space left on device",
    );
    expect(full.size).toBe(0);
    const error = await new Promise((resolve) => full.writeLater(Buffer.alloc(10), resolve));
    expect(error).toMatchObject({ code: 'FILE_FAILED', cause: { code: 'ENOSPC' } });
    expect(full.size).toBe(0);
    full.write(Buffer.alloc(10), 0, 0);
    full.close();
  });

  test('a failed sync is reported', async () => {
    const pipe = realFiles.append('/dev/null');
    expectFailure(() => pipe.sync(), 'EINVAL', "cannot sync '/dev/null'");
    const error = await new Promise((resolve) => pipe.syncLater(resolve));
    expect(error).toMatchObject({ code: 'FILE_FAILED', cause: { code: 'EINVAL' } });
    pipe.close();
  });

  test('directories and files are not confused', () => {
    fill(realFiles, `${directory}/a`, 'text');
    expectFailure(() => realFiles.list(`${directory}/a`), 'ENOTDIR');
    expectFailure(() => realFiles.size(`${directory}/a/b`), 'ENOTDIR');
    expectFailure(() => realFiles.remove(directory), 'EISDIR');
    expect(statSync(`${directory}/a`).mode & 0o777).toBe(0o600);
  });

  test('a large file is written and read completely', () => {
    const text = 'slot'.repeat(1_000_000);
    fill(realFiles, `${directory}/a`, text);
    expect(textOf(realFiles, `${directory}/a`)).toBe(text);
  });
});

describe('the lock', () => {
  let bundle: string;

  beforeAll(async () => {
    bundle = makeFolder();
    await build({
      entry: { base: 'src/public/base.ts' },
      outDir: bundle,
      outExtension: () => ({ js: '.mjs' }),
      format: 'esm',
      config: false,
      silent: true,
    });
  });

  /**
   * Starts a process that tries to lock the directory at a given time and prints the result. If it
   * succeeds, it keeps running.
   */
  async function starter(atMs: number): Promise<{ child: ChildProcess; said: string }> {
    const script = `
      import { realFiles } from ${JSON.stringify(`${bundle}/base.mjs`)};
      while (Date.now() < ${atMs});
      try {
        realFiles.lock(${JSON.stringify(directory)});
        process.stdin.resume();
        console.log('has it');
      } catch (error) {
        console.log(error.message);
      }`;
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    running.add(child);
    const [said] = (await once(child.stdout.setEncoding('utf8'), 'data')) as [string];
    return { child, said: said.trim() };
  }

  test('only one of several processes that start at once gets it; after its death the next one can', async () => {
    for (let round = 0; round < rounds(1, 3); round++) {
      const atMs = Date.now() + 500;
      const starters = await Promise.all(Array.from({ length: 6 }, () => starter(atMs)));
      const owner = starters.find(({ said }) => said === 'has it');
      expect(starters.filter(({ said }) => said === 'has it')).toHaveLength(1);
      const others = starters.filter((each) => each !== owner);
      for (const { said } of others) {
        expect(said).toBe(`cannot lock directory '${directory}': another process uses it`);
      }
      // The bundle has no addon, and this process has one.
      expect(() => realFiles.lock(directory)).toThrow('another process uses it');
      await Promise.all(starters.map(({ child }) => kill(child)));
    }
    realFiles.lock(directory)();
    expect(readdirSync(directory)).toEqual([]);
  });

  test.runIf(process.platform === 'linux')('the lock of 0.5.0 counts while its process runs', () => {
    const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim();
    const start = readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1)!.split(' ')[19];
    for (const dead of [`${process.pid}.${boot}-1`, `${process.pid}.00-${start}`, `999999999.${boot}-${start}`])
      writeFileSync(`${directory}/slotcache.lock.${dead}`, '');
    realFiles.lock(directory)();
    expect(readdirSync(directory)).toEqual([]);
    writeFileSync(`${directory}/slotcache.lock.${process.pid}.${boot}-${start}`, '');
    expect(() => realFiles.lock(directory)).toThrow('another process uses it');
  });
});

async function kill(child: ChildProcess): Promise<void> {
  running.delete(child);
  if (child.exitCode !== null || child.signalCode !== null) return;
  child.kill('SIGKILL');
  await once(child, 'exit');
}
