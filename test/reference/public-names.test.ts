/**
 * What the package exports must work in all later versions. So every exported name, with the members of its class,
 * interface or object, stands in public-names.txt, where a review sees each change.
 */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { relative, resolve } from 'node:path';
import type TypeScript from 'typescript';
import { test } from 'vitest';
import { expectCurrent } from '../generated';

const ts: typeof TypeScript = createRequire(import.meta.url)('typescript');
const folder = resolve(import.meta.dirname, '../../src/public');

test('the public names and their members are those of the committed list', () => {
  const entries = readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .map((name) => resolve(folder, name));
  const program = ts.createProgram(entries, { strict: true, lib: ['lib.es2022.d.ts'], types: [] });
  const checker = program.getTypeChecker();
  const lines = entries.flatMap((path) => {
    const entry = `slotcache/${relative(folder, path).slice(0, -'.ts'.length)}`.replace('/index', '');
    return checker
      .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)!)!)
      .map((symbol) => [entry, symbol.name, ...membersOf(checker, symbol)].join(' '));
  });
  expectCurrent('test/reference/public-names.txt', `${lines.sort().join('\n')}\n`);
});

function membersOf(checker: TypeScript.TypeChecker, exported: TypeScript.Symbol): string[] {
  const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
  const types = [checker.getDeclaredTypeOfSymbol(symbol), checker.getTypeOfSymbol(symbol)];
  const members = types.flatMap((type) => checker.getPropertiesOfType(type)).filter(isPublic);
  // The compiler names a member whose key is a symbol `__@name@id`, and the id changes from run to run.
  return [...new Set(members.map(({ name }) => `.${name.replace(/^__(@\w+)@\d+$/, '$1')}`))].sort();
}

/** Members that come from the language or from a dependency are not ours to promise. */
function isPublic({ name, declarations = [] }: TypeScript.Symbol): boolean {
  const isHidden = (declaration: TypeScript.Declaration): boolean =>
    (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0 ||
    declaration.getSourceFile().fileName.includes('/node_modules/');
  return name !== 'prototype' && !name.startsWith('#') && !declarations.some(isHidden);
}
