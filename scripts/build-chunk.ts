/**
 * Writes one chunk of esbuild as a module for `import` or for `require`.
 *
 * The two formats differ only in their first line, which takes the imports, and in their last, which gives the exports. All
 * other code stays at the line and column where esbuild has put it. So one source map is right for both, and none has to be
 * merged with another, which would take most of the time of the build.
 *
 * Each imported binding is copied once. That is correct, because chunks have no cycles and no module has an `export let`.
 */
import { isBuiltin } from 'node:module';
import { parse, type DynamicImport, type StaticImport } from 'es-module-lexer';

export type Format = 'js' | 'cjs';

/** esbuild begins each chunk with this line, which the imports then replace. */
export const BANNER = '/* imports */';

/** These dependencies are CommonJS, and every node needs them. */
export const REQUIRED = ['denque', 'eventemitter3'];

export interface Chunk {
  readonly code: string;
  readonly isEntryPoint: boolean;
  /** The path from this chunk to the file that requires {@link REQUIRED}. Null outside of the package. */
  readonly requiringFile: string | null;
}

interface Parts {
  /** The statements of the first line. */
  readonly head: Set<string>;
  /** The local names that those statements declare. */
  readonly imported: string[];
  readonly edits: [start: number, end: number, text: string][];
}

export function renderChunk(chunk: Chunk, format: Format): string {
  const { code, isEntryPoint } = chunk;
  const [imports, exports] = parse(code);
  const parts: Parts = { head: new Set(), imported: [], edits: [] };
  if (format === 'cjs') parts.head.add('"use strict";Object.defineProperty(exports,"__esModule",{value:true});');
  // A bundled library needs this global as soon as it is loaded, and Jest's jsdom lacks it.
  if (/new\sTextDecoder\(/.test(code)) parts.head.add('const{TextDecoder}=process.getBuiltinModule("util");');
  for (const each of imports) {
    if (each.type === 'dynamic') addDynamicImport(parts, each, format);
    else if (each.type !== 'import-meta') addImport(parts, chunk, each, format, exports.length > 0);
    else if (format === 'cjs') {
      // The addon is found by `createRequire`, which takes a URL or a path.
      parts.head.add('const $importMeta={url:__filename};');
      parts.edits.push([each.start, each.end, '$importMeta']);
    }
  }
  const names = exports.map((each) => {
    if (each.type === 'reexport-all') throw new Error(`The build cannot export all names of ${each.from}`);
    return each.name;
  });
  let locals: string[] = [];
  if (exports.length > 0) {
    const start = exports[0].exportStart;
    const end = code.indexOf('}', start);
    locals = code
      .slice(code.indexOf('{', start) + 1, end)
      .split(',')
      .map((each) => each.trim().split(/\s/)[0]);
    parts.edits.push([start, end + 1, '']);
  }
  let tail = '';
  // V8 folds the variables of a function into compiled code if nothing assigns to them. At the top of a module it does so
  // only for a `const` that is not exported, and loads and checks every other constant, function and class at each use.
  if (!isEntryPoint && exports.length > 0) {
    tail = `return[${locals}]})(${parts.imported});`;
    locals = locals.map((_, i) => `$${i}`);
    parts.head.add(`const[${locals}]=(function(${parts.imported}){`);
  }
  if (format === 'cjs') tail += names.map((name, i) => `exports.${name}=${locals[i]};`).join('');
  else if (names.length > 0) tail += `export{${names.map((name, i) => `${locals[i]} as ${name}`)}};`;
  return `${edited(code, parts.edits).replace(BANNER, () => [...parts.head].join(''))}${tail}\n`;
}

/**
 * Avoids three costs of `import`, which together are a tenth of the start of a server (measured, Node 20):
 *
 * - A chunk imports others of which it uses nothing. Only a program has side effects, so elsewhere these imports go.
 * - Node reads every export of a built-in module, and so loads what it would load lazily, such as WebCrypto.
 * - Node scans the text of a CommonJS module for its exports. It need not scan those that a short file requires.
 *
 * Built-in modules are also taken past the `require` of a test runner, which may return mocks of them.
 */
function addImport(parts: Parts, chunk: Chunk, found: StaticImport, format: Format, hasExports: boolean): void {
  const { head, imported } = parts;
  const { importStart, importEnd, specifier } = found;
  const clause = /^import(.*)from\s*"$/s.exec(chunk.code.slice(importStart, found.start))?.[1].replace(/\s+/g, ' ');
  parts.edits.push([importStart, importEnd, '']);
  if (clause === undefined && hasExports) return;
  const declare = (value: string): string =>
    (clause?.match(/\{.*\}|[\w$]+(?= ?(,|$))/g) ?? ['{}'])
      .map((names) => `const ${names.replaceAll(' as ', ':')}=${value};`)
      .join('');
  const statement = (names: string | undefined, path: string): string =>
    names === undefined ? `import"${path}";` : `import ${names} from"${path}";`;
  imported.push(...(clause?.match(/[\w$]+(?= ?([,}]|$))/g) ?? []));
  // The `createRequire` of Jest must find ioredis, so that the kit and the test share it.
  if (isBuiltin(specifier) && !(format === 'cjs' && specifier === 'module')) {
    head.add(declare(`process.getBuiltinModule("${specifier}")`));
  } else if (REQUIRED.includes(specifier) && chunk.requiringFile !== null) {
    const path = chunk.requiringFile;
    head.add(format === 'js' ? statement('$required', path) : `const $required=require("${path}");`);
    head.add(declare(`$required["${specifier}"]`));
  } else head.add(format === 'js' ? statement(clause, specifier) : declare(requireOf(specifier)));
}

function addDynamicImport({ edits, head }: Parts, found: DynamicImport, format: Format): void {
  const { importStart, importEnd, specifier } = found;
  if (specifier === undefined) return;
  // The limit on the length of lines may have broken the path, which not every tool can read.
  if (format === 'js') return void edits.push([importStart, importEnd, `import("${specifier}")`]);
  const name = `$load${edits.length}`;
  const withDefault = isBuiltin(specifier) ? '.then((all)=>({__proto__:all,default:all}))' : '';
  head.add(`const ${name}=()=>Promise.resolve().then(()=>${requireOf(specifier)})${withDefault};`);
  edits.push([importStart, importEnd, `${name}()`]);
}

const requireOf = (specifier: string): string => `require("${specifier.replace(/^(\..*)\.js$/, '$1.cjs')}")`;

/** Replaces ranges of the code. What follows a range keeps its line and its column. */
function edited(code: string, edits: Parts['edits']): string {
  let result = '';
  let done = 0;
  for (const [start, end, text] of edits) {
    const lines = code.slice(start, end).split('\n');
    const width = lines.at(-1)!.length;
    result += code.slice(done, start);
    result += lines.length === 1 ? text.padEnd(width) : text + '\n'.repeat(lines.length - 1) + ' '.repeat(width);
    done = end;
  }
  return result + code.slice(done);
}
