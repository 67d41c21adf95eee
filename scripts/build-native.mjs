/**
 * `npm run build:native`: compiles the C files of native/ into the prebuilt files beside them.
 * `-- --check` changes nothing, and fails unless the committed files are the same, byte for byte.
 * `-- --sanitized <folder>` builds them for this machine with AddressSanitizer and UBSan.
 *
 * It needs Debian 12 on x64 with the packages clang-14, lld-14 and libc6-dev-arm64-cross (libclang-rt-14-dev for the
 * sanitizers), and the headers that come with Node. Another compiler gives other bytes.
 */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';

const COMPILER = 'clang-14';
const ADDONS = ['sockets', 'tls', 'threads', 'memory', 'lock'];
const TARGETS = { x64: 'x86_64-linux-gnu', arm64: 'aarch64-linux-gnu' };
const WARNINGS = ['-Wall', '-Wextra', '-Wconversion', '-Wno-unused-parameter', '-Werror'];
const HEADERS = resolve(process.execPath, '../../include/node');
const COMMON = [
  '-std=c11',
  '-shared',
  '-fPIC',
  '-fvisibility=hidden',
  '-fuse-ld=lld',
  '-isystem',
  HEADERS,
  ...WARNINGS,
];
/** Without a C library: the symbols come from the process, so one file serves glibc and musl. */
const RELEASE = ['-O2', '-nostdlib', '-s', '-fno-ident', '-Wl,--build-id=none,-z,now,-z,relro,-z,noexecstack'];
const SANITIZED = ['-O1', '-g', '-fsanitize=address,undefined', '-fno-sanitize-recover=all', '-shared-libsan'];

const { values } = parseArgs({ options: { check: { type: 'boolean' }, sanitized: { type: 'string' } } });

if (values.sanitized !== undefined) {
  for (const addon of ADDONS) compile(addon, SANITIZED, join(values.sanitized, `${addon}-linux-x64.node`));
} else {
  const scratch = mkdtempSync(join(tmpdir(), 'slotcache-native-'));
  process.on('exit', () => rmSync(scratch, { recursive: true }));
  for (const [architecture, target] of Object.entries(TARGETS)) {
    for (const addon of ADDONS) {
      const committed = `native/${addon}-linux-${architecture}.node`;
      const built = values.check ? join(scratch, 'built') : committed;
      compile(addon, [...RELEASE, `--target=${target}`, '-isystem', `/usr/${target}/include`], built);
      if (!readFileSync(built).equals(readFileSync(committed)))
        fail(`${committed} is not built from native/${addon}.c`);
      console.log(`${committed}: ${values.check ? 'equal to a new build' : 'built'}`);
    }
  }
}

function compile(addon, flags, output) {
  const { status, error } = spawnSync(COMPILER, [...COMMON, ...flags, `native/${addon}.c`, '-o', output], {
    stdio: 'inherit',
  });
  if (error?.code === 'ENOENT') fail(`${COMPILER} is missing: apt-get install clang-14 lld-14 libc6-dev-arm64-cross`);
  if (status !== 0) fail(`${COMPILER} has failed`);
}

function fail(message) {
  console.error(message);
  process.exit(1);
}
