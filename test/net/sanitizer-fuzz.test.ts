/**
 * The prebuilt addons come from the committed source, and that source passes the fuzzer under AddressSanitizer and UBSan.
 */
import { execFileSync } from 'node:child_process';
import { describe, expect, test } from 'vitest';
import { hasProgram, ROOT } from '../harness/daemon';
import { makeFolder } from '../harness/folder';

const node = (args: string[], env = {}): string =>
  execFileSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8', env: { ...process.env, ...env } });

describe.skipIf(!hasProgram('clang-14'))('each addon (needs clang-14)', () => {
  test('equals a new build, byte for byte', () => {
    expect(node(['scripts/build-native.mjs', '--check']).match(/equal to a new build/g)).toHaveLength(10);
  });

  test('passes the fuzzer under the sanitizers', () => {
    const folder = makeFolder();
    node(['scripts/build.mjs', '--if-stale', 'code', 'tools']);
    node(['scripts/build-native.mjs', '--sanitized', folder]);
    const runtime = execFileSync('clang-14', ['-print-file-name=libclang_rt.asan-x86_64.so'], { encoding: 'utf8' });
    // Node does not free its own memory at its end. The soak drill looks for leaks.
    const env = { LD_PRELOAD: runtime.trim(), ASAN_OPTIONS: 'detect_leaks=0' };
    const seeds = ['--rounds', process.env.ROUNDS ?? '40'];
    expect(node(['build/fuzz.js', 'sockets', '--addons', folder, ...seeds], env)).toMatch(/ 0 faults\n$/);
  });
});
