/**
 * The form of an undo gets every option of the command in an event.
 */
import { expect, test } from 'vitest';
import { completed } from '../../../console/actions/action';
import { undoKeys } from '../../../console/actions/keys';
import { deletionOf, isWithinReach } from '../../../console/core/deletions';
import { shellWord } from '../../../src/parts/documents';
import { deletionText } from '../../../src/parts/views';

const AT = '2027-01-31T13:20:07.412Z';
const undoOf = (options: string) =>
  deletionOf(`KEYS DROP 5 UNDO slotcache backups restore --at ${AT} ${options}`)!.undo;

test('each option reaches the request', () => {
  const values = undoOf(`--later --database 0,3 --match '*' --flush --only-missing --of-restore`);
  expect(undoKeys.request(completed(undoKeys, { ...values, cluster: 'shop' })).body).toEqual({
    name: 'shop',
    at: AT,
    pass: 'later',
    databases: [0, 3],
    match: '*',
    flush: true,
    onlyMissing: true,
    ofRestore: true,
    force: false,
  });
});

test.each([`it's $(x) "y"*`, 'a\\[b*', "it's*", 'x --flush*', '-a*', 'ä UNDO *'])(
  'the pattern %s stays as it is',
  (match) => {
    expect(undoOf(`--match ${shellWord(match)}`)).toEqual({ at: AT, match });
  },
);

test('a pattern with characters that cannot be printed is decoded', () => {
  expect(undoOf(String.raw`--match $'a\x1b\xc3\xa4 \x27*'`)!['match']).toBe("a\x1bä '*");
});

test('a blank at the start of a pattern survives the form', () => {
  expect(completed(undoKeys, undoOf('--match " a*"')!)['match']).toBe('\\ a*');
});

test.each(['--newer', '--match', '--match $(x)', 'file'])('the form does not guess what %s means', (options) => {
  expect(undoOf(options)).toBeNull();
});

test.each(['FLUSHALL', 'FLUSHDB 3', 'SWAPDB 0 1', 'DEL'])('the event of %s is understood', (command) => {
  const atMs = Date.parse(AT);
  const deletion = { number: 1, command, sender: null, keys: 9, times: 1, atMs, endMs: atMs, isUndoable: true };
  expect(deletionOf(deletionText(deletion))).toMatchObject({
    sentence: expect.stringMatching(/ 9( in all)?\.$/),
    undo: { at: expect.stringContaining('13:20:07') },
  });
  expect(deletionOf(deletionText({ ...deletion, isUndoable: false }))!.undo).toBeNull();
});

test('there is no undo before the history', () => {
  const second = Math.floor(Date.parse(AT) / 1000);
  const reaches = [second, second + 1, 0, null].map((since) => isWithinReach({ at: AT }, since));
  expect(reaches).toEqual([true, false, false, true]);
});
