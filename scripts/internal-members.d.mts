import type TypeScript from 'typescript';

export const ts: typeof TypeScript;
export function publicMembersOf(node: TypeScript.Node): string[] | null;
export function isInternal(node: TypeScript.Node): boolean;
