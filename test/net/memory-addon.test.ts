/**
 * With the native transport, memory returns to the operating system without a detached buffer.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { beforeAll, describe, expect, test } from 'vitest';
import { openAddon } from '../../src/base';
import { ROOT } from '../harness/daemon';
import { HAS_ADDON } from './transports';

const MIB = 1024 * 1024;
/** The largest size of a page on Linux. */
const PAGE_BYTES_MAX = 65_536;

/** The package does not export its pool. The bundle lies inside the package, so that it finds the addons. */
const BUNDLE = join(ROOT, 'build/memory-addon.mjs');

beforeAll(() => {
  const contents = "export { BufferPool } from './src/base'; export { useTransport } from './src/net';";
  const stdin = { contents, resolveDir: ROOT };
  buildSync({ stdin, outfile: BUNDLE, bundle: true, packages: 'external', platform: 'node', format: 'esm' });
});

/** Releases 160 MB in slabs and 100 MB in one buffer, and returns the output when the process has lost most of it. */
async function releaseWith(transport: string): Promise<string> {
  const program = `
    const { BufferPool, useTransport } = await import('${pathToFileURL(BUNDLE).href}');
    useTransport('${transport}');
    const pool = new BufferPool();
    const taken = [...Array(5).fill(32e6), 100e6].map((bytes) => pool.take(bytes).fill(1));
    const before = process.memoryUsage.rss();
    for (const buffer of taken) pool.release(buffer);
    setInterval(() => before - process.memoryUsage.rss() > 240e6 && process.exit(console.log(taken.length)), 20);`;
  const args = ['--trace-protector-invalidation', '--input-type=module', '-e', program];
  return (await promisify(execFile)(process.execPath, args, { cwd: ROOT, timeout: 20_000 })).stdout;
}

describe.runIf(HAS_ADDON)('the memory addon', () => {
  const dropPages = (bytes?: unknown): number =>
    openAddon<{ dropPages: (bytes: unknown) => number }>('memory').dropPages(bytes);

  test('changes no byte outside its range', () => {
    const all = Buffer.alloc(MIB);
    for (const start of [0, 1, 4079, 4080, 4096, 70_001]) {
      for (const length of [1, 4095, 4096, 8193, 500_000]) {
        const end = start + length;
        expect(dropPages(all.fill(1).subarray(start, end))).toBe(0);
        expect([all.subarray(0, start).includes(0), all.includes(0, end)]).toEqual([false, false]);
        const inner = all.subarray(start + PAGE_BYTES_MAX, Math.max(0, end - PAGE_BYTES_MAX));
        expect(inner.includes(1)).toBe(false);
      }
    }
  });

  test('takes page faults on another thread, and keeps what is written meanwhile', async () => {
    const { populateLater } = openAddon<{ populateLater: (...values: unknown[]) => number }>('memory');
    const bytes = Buffer.alloc(64 * MIB);
    const done = new Promise((resolve) => populateLater(bytes, resolve));
    bytes.fill(1, 60 * MIB);
    await done;
    expect([bytes.indexOf(1), bytes.lastIndexOf(0)]).toEqual([60 * MIB, 60 * MIB - 1]);
    for (const values of [[], [bytes], [bytes, 1], ['text', () => undefined]])
      expect(populateLater(...values)).toBeLessThan(0);
  });

  test('refuses other values', () => {
    const detached = new Uint8Array(MIB);
    structuredClone(detached, { transfer: [detached.buffer] });
    const values = [undefined, null, 1, 'text', new ArrayBuffer(MIB), new Int32Array(MIB), new Uint8Array(0), detached];
    for (const value of values) expect(dropPages(value)).toBeLessThan(0);
  });

  test('returns released buffers, and V8 keeps its compiled code', async () => {
    expect(await releaseWith('native')).not.toContain('ArrayBufferDetaching');
    expect(await releaseWith('node')).toContain('ArrayBufferDetaching');
  });
});
