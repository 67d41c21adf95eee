/** A session of the proxy has legal states only if other files change it through its methods. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const FOLDER = join(import.meta.dirname, '../../../src/nodes/proxy');
const ASSIGNMENT = /\b\w*(?:session|client)!?\.\w+(?:\+\+|--| (?:[-+]|\?\?|\|\||&&)?= )/i;

test('no file of the proxy assigns to a field of a session', () => {
  const files = readdirSync(FOLDER, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.ts'));
  expect(files.filter((name) => ASSIGNMENT.test(readFileSync(join(FOLDER, name), 'utf8')))).toEqual([]);
});

test.each(['session.owed--', 'ticket.client!.needsBarrier = true', 'runSession.reader ??= reader'])(
  '%s is noticed',
  (line) => expect(line).toMatch(ASSIGNMENT),
);
