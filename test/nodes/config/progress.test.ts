/** What operators are told of a member that loads or synchronises, and when that counts as progress. */
import { expect, test } from 'vitest';
import { MIB } from '../../../src/base';
import { readInfo } from '../../../src/nodes/config/failover/info-reader';
import { Progress } from '../../../src/nodes/config/failover/progress';

const infoOf = (fields: string) => readInfo(`# Server\r\n${fields.replaceAll(' ', '\r\n')}\r\n`)!;
const loading = (mib: number) => `loading:1 loading_total_bytes:${100 * MIB} loading_loaded_bytes:${mib * MIB}`;
const syncing = (mib: number) => `master_sync_in_progress:1 master_sync_read_bytes:${mib * MIB}`;
const saving = (keys: number) => `current_save_keys_total:100 current_save_keys_processed:${keys}`;

function watch() {
  const progress = new Progress();
  const at = (seconds: number, ofMember: string, ofMaster = ''): string => {
    progress.update(infoOf(`role:slave ${ofMember}`), infoOf(`role:master ${ofMaster}`), true, 1000 * seconds);
    return progress.text;
  };
  return { progress, at };
}

test('each phase has its share and its own time left', () => {
  const { at } = watch();
  expect(at(0, loading(10))).toBe('loading its files: 10 % of 100 MiB');
  expect(at(10, loading(40))).toBe('loading its files: 40 % of 100 MiB, about 20 s left');
  expect(at(40, syncing(20), saving(25))).toBe('receiving the data: 20 MiB, 25 % of the keys');
  expect(at(50, syncing(50), saving(50))).toBe('receiving the data: 50 MiB, 50 % of the keys, about 20 s left');
  expect(at(70, `${syncing(100)} slotcache_sync_checked_bytes:${50 * MIB}`)).toMatch(/^checking .* 50 % of 100 MiB$/);
  expect(at(80, `${syncing(100)} ${loading(10)}`)).toBe('loading the received data: 10 % of 100 MiB');
  at(90, 'master_link_status:up slave_repl_offset:0', 'master_repl_offset:600');
  expect(at(100, 'master_link_status:up slave_repl_offset:300', 'master_repl_offset:800')).toBe(
    'catching up: 500 B behind, about 50 s left',
  );
});

test('a synchronisation that begins again has advanced only when it gets further than before', () => {
  const { progress, at } = watch();
  at(10, syncing(50));
  at(20, 'master_link_status:down');
  expect(at(30, syncing(40))).toBe('receiving the data: 40 MiB, no further than 20 s ago');
  at(40, syncing(60));
  expect(progress.advancedMs).toBe(40_000);
});
