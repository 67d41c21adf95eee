/**
 * The code that the pages of the documentation print.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../bin/daemon';

export const PAGES = ['README.md', 'CONTRIBUTING.md', ...readdirSync(join(ROOT, 'docs')).map((name) => `docs/${name}`)];

export function textOf(page: string): string {
  return readFileSync(join(ROOT, page), 'utf8');
}

/** The fenced blocks of a language; '' for those that name none. */
export function blocksOf(text: string, language: string): string[] {
  return [...text.matchAll(/^```(\w*)\n(.*?)^```$/gms)]
    .filter((match) => match[1] === language)
    .map((match) => match[2]);
}

/** The inline code of all pages that matches a pattern, each once. */
export function inlineCode(pattern: RegExp): string[] {
  const all = PAGES.flatMap((page) => [...textOf(page).matchAll(/`([^`\n]+)`/g)].map((match) => match[1]));
  return [...new Set(all.filter((code) => pattern.test(code)))];
}
