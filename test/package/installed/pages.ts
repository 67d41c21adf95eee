/**
 * The code that the pages of the documentation print.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../../harness/daemon';

export const PAGES = [
  'README.md',
  'CHANGELOG.md',
  'SECURITY.md',
  'CONTRIBUTING.md',
  ...readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `docs/${name}`),
];

export function textOf(page: string): string {
  return readFileSync(join(ROOT, page), 'utf8');
}

/** The fenced blocks of a language; '' for those that name none. */
export function blocksOf(text: string, language: string): string[] {
  return [...text.matchAll(/^```(\w*)\n(.*?)^```$/gms)]
    .filter((match) => match[1] === language)
    .map((match) => match[2]);
}

/**
 * The inline code that matches a pattern, each once. That of the references is left out, because it has placeholders, and
 * that of the changelog, because it names what was removed.
 */
export function inlineCode(pattern: RegExp): string[] {
  const all = PAGES.filter((page) => !/^(docs\/reference\/|CHANGELOG)/.test(page)).flatMap((page) =>
    [...textOf(page).matchAll(/`([^`\n]+)`/g)].map((match) => match[1]),
  );
  return [...new Set(all.filter((code) => pattern.test(code)))];
}
