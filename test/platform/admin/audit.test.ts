/** A long audit log is read in pages, and its backup in lines. */
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { expect, onTestFinished, test, vi } from 'vitest';
import { collect, realWorld, silentLog } from '../../../src/base';
import { Audit } from '../../../src/platform/admin/access/audit';
import { hashOf } from '../../../src/platform/admin/access/secrets';
import { lineOf } from '../../../src/platform/admin/record-log';
import { packState, unpackState } from '../../../src/platform/admin/recovery/state-file';
import { makeFolder } from '../../harness/folder';

const FACTS = { by: 'ann', from: '', request: 'POST /login', input: ['é\n]}'], outcome: 'requested' };
const STATE = { epoch: 7, rows: [] };

function logOf(count: number) {
  const heads = [''];
  const entries = Array.from({ length: count }, (_, i) => {
    const entry = { number: i + 1, atMs: i, ...FACTS, by: i === 3 ? 'bob' : 'ann', previous: heads[i] };
    heads.push(`${entry.number}:${hashOf(JSON.stringify(entry))}`);
    return entry;
  });
  const folder = makeFolder();
  writeFileSync(join(folder, 'audit.log'), Buffer.concat(entries.map(lineOf)));
  const audit = new Audit(realWorld({ log: silentLog }), folder, () => {});
  onTestFinished(() => audit.close());
  return { audit, entries, folder, heads };
}

test('a listing and the search for a head parse few entries', async () => {
  const { audit, entries, heads } = logOf(5000);
  const parse = vi.spyOn(JSON, 'parse');
  expect(await audit.latest(200)).toEqual(entries.slice(-200).reverse());
  expect([heads[255], heads[256], '256:other', 'x'].map((head) => audit.contains(head))).toEqual([
    true,
    true,
    false,
    false,
  ]);
  expect(parse.mock.calls.length).toBeLessThan(1500);
  parse.mockRestore();
  expect(await audit.latest(5, 'bob')).toEqual([entries[3]]);
});

test('an entry that is added during a check is no fault', async () => {
  const { audit } = logOf(1000);
  const faults = audit.faults();
  audit.record(FACTS);
  expect([await faults, await audit.faults()]).toEqual([[], []]);
});

test.each([0, 1, 100, 1001])('a backup of %i entries is plain JSON, and is restored in both forms', async (count) => {
  const former = logOf(count);
  const packed = await collect(packState(STATE, former.audit.entries()), Infinity);
  const whole = { format: 2, ...STATE, audit: former.entries };
  expect(JSON.parse(String(gunzipSync(packed)))).toEqual(whole);
  for (const file of [packed, gzipSync(JSON.stringify(whole))]) {
    const { audit } = logOf(0);
    audit.record(FACTS);
    const heads = [audit.head, former.audit.head];
    // A crash during a restore makes the user repeat it.
    for (let i = 0; i < 2; i++)
      expect(await unpackState('1', [file], (all) => audit.prepend(all))).toMatchObject(STATE);
    audit.record(FACTS);
    expect([await audit.faults(), ...heads.map((head) => audit.contains(head))]).toEqual([[], true, true]);
    expect(await audit.latest(Infinity)).toHaveLength(count + 2);
  }
});

test('a backup whose end is missing changes nothing', async () => {
  const packed = await collect(packState(STATE, logOf(1000).entries), Infinity);
  const { audit, folder } = logOf(0);
  for (const file of [packed.subarray(0, -4), gzipSync(gunzipSync(packed).subarray(0, -2))])
    await expect(unpackState('1', [file], (all) => audit.prepend(all))).rejects.toThrow('is damaged');
  expect([readdirSync(folder), statSync(join(folder, 'audit.log')).size]).toEqual([['audit.log'], 0]);
});
