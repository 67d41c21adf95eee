/**
 * What the entry points export, as the compiler sees it. Loading this file takes seconds, so only one test file does.
 */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { relative, resolve } from 'node:path';
import type TypeScript from 'typescript';

export const ts: typeof TypeScript = createRequire(import.meta.url)('typescript');

const folder = resolve(import.meta.dirname, '../../../src/public');
const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => resolve(folder, name));
const program = ts.createProgram(paths, { strict: true, lib: ['lib.es2022.d.ts'], types: [] });

export const checker = program.getTypeChecker();

export interface PublicName {
  /** The entry point, such as `slotcache/raft`. */
  readonly entry: string;
  readonly name: string;
  readonly symbol: TypeScript.Symbol;
}

export const PUBLIC_NAMES: readonly PublicName[] = paths.flatMap((path) =>
  checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(path)!)!).map((exported) => ({
    entry: `slotcache/${relative(folder, path).slice(0, -'.ts'.length)}`.replace('/index', ''),
    name: exported.name,
    symbol: exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported,
  })),
);

/** The members of a class, interface or object, with the static ones first. */
export function membersOf(symbol: TypeScript.Symbol): TypeScript.Symbol[] {
  const types = [checker.getTypeOfSymbol(symbol), checker.getDeclaredTypeOfSymbol(symbol)];
  return types.flatMap((type) => checker.getPropertiesOfType(type)).filter(isPublic);
}

/** Members that come from the language or from a dependency are not ours to promise. */
function isPublic({ name, declarations = [] }: TypeScript.Symbol): boolean {
  const isHidden = (declaration: TypeScript.Declaration): boolean =>
    (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.Private) !== 0 ||
    declaration.getSourceFile().fileName.includes('/node_modules/');
  return name !== 'prototype' && !name.startsWith('#') && !declarations.some(isHidden);
}
