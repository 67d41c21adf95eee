/**
 * What the entry points export, as the compiler sees it. Loading this file takes seconds, so only one test file does.
 */
import { readdirSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import type TypeScript from 'typescript';
import { isInternal, publicMembersOf, ts } from '../../../scripts/internal-members.mjs';

const folder = resolve(import.meta.dirname, '../../../src/public');
const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => resolve(folder, name));
const program = ts.createProgram(paths, { strict: true, lib: ['lib.esnext.d.ts'], types: [] });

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

/** Without the types of ioredis, which its replacement only passes on, and which ioredis documents. */
export const OWN_NAMES = PUBLIC_NAMES.filter(({ symbol }) => !symbol.declarations!.some(isOfDependency));

/** The members of a class, interface or object, with the static ones first. */
export function membersOf(symbol: TypeScript.Symbol): TypeScript.Symbol[] {
  const types = [checker.getTypeOfSymbol(symbol), checker.getDeclaredTypeOfSymbol(symbol)];
  const listed = symbol.valueDeclaration && publicMembersOf(symbol.valueDeclaration);
  return types
    .flatMap((type) => checker.getPropertiesOfType(type))
    .filter((member) => isPublic(member) && (listed?.includes(member.name) ?? true));
}

/** Internal members are not promised, and those that come from the language or from a dependency are not ours. */
function isPublic({ name, declarations = [] }: TypeScript.Symbol): boolean {
  const isHidden = (declaration: TypeScript.Declaration): boolean =>
    (ts.getCombinedModifierFlags(declaration) & ts.ModifierFlags.NonPublicAccessibilityModifier) !== 0 ||
    isInternal(declaration) ||
    isOfDependency(declaration);
  return name !== 'prototype' && !name.startsWith('#') && !declarations.some(isHidden);
}

function isOfDependency(declaration: TypeScript.Declaration): boolean {
  return declaration.getSourceFile().fileName.includes('/node_modules/');
}
