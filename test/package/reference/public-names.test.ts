/**
 * The package promises what its manual shows, so it exports nothing else. The reference of the library is generated from the
 * exported names. Those also stand in public-names.txt with their members, where a review sees each change of the promise.
 */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { expectCurrent } from '../../generated';
import { currentPage, LIBRARY_PAGES } from './library-page';
import { membersOf, OWN_NAMES, PUBLIC_NAMES, type PublicName } from './public-api';

const read = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

test('the public names and their members are those of the committed list', () => {
  const lines = PUBLIC_NAMES.map(({ entry, name, symbol }) => {
    // The compiler names a member whose key is a symbol `__@name@id`, and the id changes from run to run.
    const members = membersOf(symbol).map((member) => `.${member.name.replace(/^__(@\w+)@\d+$/, '$1')}`);
    return [entry, name, ...new Set(members.sort())].join(' ');
  });
  expectCurrent('test/package/reference/public-names.txt', `${lines.sort().join('\n')}\n`);
});

test.each(LIBRARY_PAGES)('$file of the library is current', (page) => {
  const path = `docs/reference/library/${page.file}`;
  expectCurrent(path, currentPage(page, read(path)));
});

test('each exported name is on the page of its entry point', () => {
  const isShown = ({ entry, name }: PublicName): boolean => {
    const page = LIBRARY_PAGES.find(({ entries }) => entries.includes(entry));
    const text = page === undefined ? '' : read(`docs/reference/library/${page.file}`);
    return text.includes(`\`${name}\``) || text.includes(`### ${name}\n`);
  };
  expect(OWN_NAMES.filter((each) => !isShown(each)).map(({ entry, name }) => `${entry} ${name}`)).toEqual([]);
});
