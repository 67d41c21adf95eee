/**
 * Writes the type declarations of the package. tsgo emits one file for each source file, and Rollup joins what the public names
 * need into a few files in dist/types. Internal members are left out, and with them the types that only they need.
 *
 * Those are .d.cts files, which both formats can import. So each entry point has two short files that only export from them.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { isAbsolute, join, posix } from 'node:path';
import { promisify } from 'node:util';
import MagicString from 'magic-string';
import { rollup } from 'rollup';
import { dts } from 'rollup-plugin-dts';
import { isInternal, ts } from './internal-members.mjs';

const ENTRIES = readdirSync('src/public', { recursive: true })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => name.slice(0, -'.ts'.length).replaceAll('\\', '/'));

export async function buildDeclarations() {
  const emitted = mkdtempSync(join(tmpdir(), 'slotcache-types-'));
  try {
    const args = ['node_modules/tsgo/bin/tsc', '-p', 'tsconfig.build.json', '--noCheck', '--outDir', emitted];
    await promisify(execFile)(process.execPath, args).catch((error) => {
      throw new Error(error.stdout || error.message);
    });
    const bundle = await rollup({
      input: Object.fromEntries(ENTRIES.map((name) => [name, join(emitted, 'public', `${name}.d.ts`)])),
      external: (id) => !id.startsWith('.') && !isAbsolute(id),
      plugins: [{ name: 'without-internals', transform: withoutInternals }, dts()],
      // Types may refer to each other in a circle, and a public one may use one that has no public name.
      onwarn: (warning, warn) => /^(CIRCULAR|CYCLIC|PLUGIN)_/.test(warning.code) || warn(warning),
    });
    await bundle.write({ dir: 'dist/types', entryFileNames: '[name].d.cts', chunkFileNames: 'shared-[hash].d.cts' });
    ENTRIES.forEach(writeEntry);
  } finally {
    rmSync(emitted, { recursive: true });
  }
}

/**
 * Removes the internal members from a file of declarations. The compiler's `stripInternal` is not enough: it does not know
 * `@publicMembers`, and it keeps the `implements` clauses, which a class without those members no longer fulfils.
 */
function withoutInternals(code, path) {
  if (!/@internal|@publicMembers|implements/.test(code)) return null;
  const text = new MagicString(code);
  const visit = (node) => {
    if (ts.isHeritageClause(node) && node.token === ts.SyntaxKind.ImplementsKeyword) text.remove(node.pos, node.end);
    else if (!isInternal(node)) ts.forEachChild(node, visit);
    // A class without a constructor would seem to have one without parameters.
    else text.overwrite(node.pos, node.end, ts.isConstructorDeclaration(node) ? '\n    protected constructor();' : '');
  };
  visit(ts.createSourceFile(path, code, ts.ScriptTarget.Latest, true));
  return { code: text.toString(), map: null };
}

/** The declarations of an entry point lie beside its code. */
function writeEntry(name) {
  const folder = name === 'index' ? 'dist' : `dist/${name}`;
  const source = `'./${posix.relative(folder, `dist/types/${name}.cjs`)}'`.replace('./../', '../');
  const all = `export * from ${source};\n`;
  const isClass = name === 'testing/ioredis';
  mkdirSync(folder, { recursive: true });
  writeFileSync(`${folder}/index.d.ts`, isClass ? `${all}export { Redis as default } from ${source};\n` : all);
  writeFileSync(`${folder}/index.d.cts`, isClass ? classModuleOf(name, source) : all);
}

/** For `require`, the replacement of ioredis is a class that has the other exports as its properties. */
function classModuleOf(name, source) {
  const lists = readFileSync(`src/public/${name}.ts`, 'utf8').matchAll(/^export (?:type )?\{\s*([^}]*?),?\s*\}/gm);
  const names = Array.from(lists, (match) => match[1].replace(/\s+/g, ' ')).join(', ');
  return [
    `import { ${names.replace('Redis as default, ', '')} } from ${source};`,
    'declare class RedisModule extends Redis {}',
    `declare namespace RedisModule { export { ${names} }; }`,
    'export = RedisModule;\n',
  ].join('\n');
}
