import { test } from 'vitest';
import { FINDING_KINDS } from '../../../src/parts/views';
import { expectCurrent } from '../../generated';
import { code, markdownTable } from './markdown-table';

test('docs/reference/problems.md has every kind of problem', () => {
  const rows = Object.entries(FINDING_KINDS).map(([kind, [about, means]]) => [code(kind), about, means]);
  const page = `# Problems

Every kind of problem that [\`slotcache status\`](../guides/troubleshooting.md#the-verdict) reports. The report itself has the cause and the remedy. \`npm run generate\` writes this page.

${markdownTable(['kind', 'about', 'what it means'], rows)}
`;
  expectCurrent('docs/reference/problems.md', page);
});
