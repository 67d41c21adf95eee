/** What lets the programs start soon: the compile cache, and that a verb loads no node. */
import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { brotliDecompressSync } from 'node:zlib';
import { beforeAll, describe, expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import { Child, READY } from '../../harness/child';
import { build, ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';

const NAME = '.cache/slotcache-code';
const SERVER = join(ROOT, 'dist/bin/cache-server.js');
const PRINTED = { status: 0, stdout: expect.stringContaining(VERSION), stderr: '' };

beforeAll(build);

function start(env: Record<string, string>, args = [SERVER, '--version']) {
  return spawnSync(process.execPath, args, { env, encoding: 'utf8' });
}

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}

describe.skipIf(process.platform === 'win32')('the compile cache', () => {
  test('a server that is killed leaves its code in a private folder, and the next start takes all of it', async () => {
    const HOME = makeFolder();
    const words = ['env', '-i', `HOME=${HOME}`, process.execPath, SERVER, '--port', String(freePort())];
    const server = new Child(words, { cwd: makeFolder() });
    await server.says(READY);
    await server.kill('SIGKILL');
    expect(statSync(join(HOME, NAME)).mode & 0o777).toBe(0o700);
    const { stderr } = start({ HOME, NODE_DEBUG_NATIVE: 'COMPILE_CACHE' });
    const verdicts = stderr.match(/(?<=V8 code cache for ESM .* was )[a-z ]+/g)!;
    expect(verdicts.length).toBeGreaterThan(10);
    expect(new Set(verdicts)).toEqual(new Set(['accepted']));
  });

  test('damaged files change nothing, and those of a write that has failed are removed', () => {
    const HOME = makeFolder();
    start({ HOME });
    const files = filesIn(HOME);
    expect(files).not.toEqual([]);
    files.forEach((file, i) => writeFileSync(file, i % 2 === 0 ? '' : readFileSync(file).fill(7, 100)));
    writeFileSync(`${files[0]}.Ec6Qtp`, '');
    expect(start({ HOME })).toMatchObject(PRINTED);
    expect(filesIn(HOME).sort()).toEqual(files.sort());
  });

  test('a new installation removes all but the seven newest of the others', () => {
    const HOME = makeFolder();
    const others = Array.from({ length: 10 }, (_, i) => `other-${i}`);
    for (const [i, name] of others.entries()) {
      mkdirSync(join(HOME, NAME, name, 'code'), { recursive: true, mode: 0o700 });
      utimesSync(join(HOME, NAME, name), i, i);
    }
    start({ HOME });
    expect(readdirSync(join(HOME, NAME)).sort()).toEqual([
      ...others.slice(3),
      expect.stringContaining(process.version),
    ]);
  });

  const UNFIT: Record<string, (home: string, own: string) => void> = {
    'a file in its place': (_, own) => (rmdirSync(own), writeFileSync(own, '')),
    'a folder that others can write': (_, own) => chmodSync(own, 0o777),
    'a parent that a group can write': (_, own) => chmodSync(dirname(own), 0o770),
    'a home that all users share': (home) => chmodSync(home, 0o1777),
    ...(process.geteuid?.() === 0 && {
      'a folder of another user': (_, own) => chownSync(own, 1234, 1234),
      'the home of another user, as after sudo': (home) => chownSync(home, 1234, 1234),
    }),
  };

  test.each(Object.keys(UNFIT))('with %s, a program runs without it', (name) => {
    const HOME = makeFolder();
    mkdirSync(join(HOME, NAME), { recursive: true, mode: 0o700 });
    UNFIT[name](HOME, join(HOME, NAME));
    const before = filesIn(HOME);
    expect(start({ HOME })).toMatchObject(PRINTED);
    expect(filesIn(HOME)).toEqual(before);
  });

  test('a relative path is not used', () => {
    const cwd = makeFolder();
    const env = { XDG_CACHE_HOME: '.' };
    expect(spawnSync(process.execPath, [SERVER, '--version'], { cwd, env, encoding: 'utf8' })).toMatchObject(PRINTED);
    expect(readdirSync(cwd)).toEqual([]);
  });

  test('a disk that is nearly full is left alone', () => {
    const HOME = makeFolder();
    const small = "process.getBuiltinModule('fs').statfsSync = () => ({ bavail: 255, bsize: 2 ** 20 })";
    expect(start({ HOME }, ['--import', `data:text/javascript,${small}`, SERVER, '--version'])).toMatchObject(PRINTED);
    expect(filesIn(HOME)).toEqual([]);
  });

  test('a missing home is not made', () => {
    const parent = makeFolder();
    expect(start({ HOME: join(parent, 'missing') })).toMatchObject(PRINTED);
    expect(readdirSync(parent)).toEqual([]);
  });

  test.each(['CACHE_DIRECTORY', 'XDG_CACHE_HOME', 'NODE_COMPILE_CACHE'])('%s chooses another place', (variable) => {
    const [HOME, other] = [makeFolder(), join(makeFolder(), 'new')];
    expect(start({ HOME, [variable]: other })).toMatchObject(PRINTED);
    expect(readdirSync(HOME)).toEqual([]);
    expect(filesIn(other)).not.toEqual([]);
  });

  test('NODE_DISABLE_COMPILE_CACHE turns it off', () => {
    const HOME = makeFolder();
    expect(start({ HOME, NODE_DISABLE_COMPILE_CACHE: '1' })).toMatchObject(PRINTED);
    expect(readdirSync(HOME)).toEqual([]);
  });
});

test('`slotcache status` loads neither a node nor the storage engine', () => {
  const hook = `import { registerHooks } from 'node:module';
    registerHooks({ load: (url, context, next) => (console.log(url), next(url, context)) });`;
  const program = [join(ROOT, 'dist/bin/slotcache.js'), 'status', '--help'];
  const { stdout } = start({ NODE_DISABLE_COMPILE_CACHE: '1' }, [
    '--import',
    `data:text/javascript,${hook}`,
    ...program,
  ]);
  const lines = JSON.parse(String(brotliDecompressSync(readFileSync(join(ROOT, 'dist/lines.br')))));
  const sources: string[] = stdout.match(/(?<=^file:.*\/dist\/).*(?=\.js$)/gm)!.flatMap((name) => lines[name].sources);
  expect(sources).toContain('src/programs/ctl/status/verbs.ts');
  expect(sources.filter((path) => /^src\/(nodes|storage)\//.test(path))).toEqual([]);
});
