/**
 * Writes the type declarations of the package: one file for each source file that a public name needs.
 *
 * tsgo copies imports as the source has them, without an extension, and Node's module resolution rejects those. So each
 * file is written twice with complete imports: as .d.ts for `import`, and as .d.cts for `require`.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { promisify } from 'node:util';

const EXTENSIONS = { '.d.ts': '.js', '.d.cts': '.cjs' };
const RELATIVE_IMPORT = /(?<=(?:from |import |import\()['"])\.[\w./-]*(?=['"])/g;

export async function buildDeclarations() {
  const emitted = mkdtempSync(join(tmpdir(), 'slotcache-types-'));
  try {
    const args = ['node_modules/tsgo/bin/tsc', '-p', 'tsconfig.build.json', '--outDir', emitted];
    await promisify(execFile)(process.execPath, args).catch((error) => {
      throw new Error(error.stdout || error.message);
    });
    publish(emitted);
  } finally {
    rmSync(emitted, { recursive: true });
  }
}

/** A module is named by its path below src/, without an extension. The set grows while it is walked. */
function publish(emitted) {
  const fileOf = (module) => join(emitted, `${module}.d.ts`);
  const entries = readdirSync('src/public', { recursive: true }).filter((name) => name.endsWith('.ts'));
  const modules = new Set(entries.map((name) => `public/${name.slice(0, -'.ts'.length).replaceAll('\\', '/')}`));
  for (const module of modules) {
    const text = readFileSync(fileOf(module), 'utf8');
    const folder = posix.dirname(pathInDist(module));
    mkdirSync(folder, { recursive: true });
    for (const [extension, importExtension] of Object.entries(EXTENSIONS)) {
      const complete = text.replace(RELATIVE_IMPORT, (specifier) => {
        const path = posix.join(posix.dirname(module), specifier);
        const imported = existsSync(fileOf(path)) ? path : `${path}/index`;
        modules.add(imported);
        return posix.relative(folder, pathInDist(imported)).replace(/^(?!\.)/, './') + importExtension;
      });
      const isClass = module === 'public/testing/ioredis' && extension === '.d.cts';
      writeFileSync(pathInDist(module) + extension, isClass ? asClassModule(complete) : complete);
    }
  }
}

/** For `require`, the replacement of ioredis is a class that has the other exports as its properties. */
function asClassModule(text) {
  const names = [...text.matchAll(/^export (?:type )?\{ (.*?),? \}/gm)].map((match) => match[1]);
  return [
    text.replaceAll(/^export /gm, 'import ').replace('Redis as default, ', ''),
    'declare class RedisModule extends Redis {}',
    `declare namespace RedisModule { export { ${names.join(', ')} }; }`,
    'export = RedisModule;\n',
  ].join('\n');
}

/** The declarations of an entry point lie beside its code. */
function pathInDist(module) {
  if (module === 'public/index') return 'dist/index';
  return module.startsWith('public/') ? `dist/${module.slice('public/'.length)}/index` : `dist/types/${module}`;
}
