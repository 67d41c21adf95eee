/**
 * What the package exports must work in all later versions. So every exported name, with the members of its class,
 * interface or object, stands in public-names.txt, where a review sees each change. The reference of the library is
 * generated from the same names.
 */
import { readFileSync } from 'node:fs';
import { test } from 'vitest';
import { expectCurrent } from '../../generated';
import { currentPage, LIBRARY_PAGES } from './library-page';
import { membersOf, PUBLIC_NAMES } from './public-api';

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
