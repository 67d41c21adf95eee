/**
 * Mass deletions become events, on virtual time.
 */
import { expect, test, vi } from 'vitest';
import { MINUTE_MS } from '../../src/base';
import { ConfigState } from '../../src/nodes/config';
import { describeStatus } from '../../src/nodes/config/api/descriptions';
import type { Observation } from '../../src/nodes/config/control-host';
import { readInfo } from '../../src/nodes/config/failover/info-reader';
import { eventSentence } from '../../src/parts/documents';
import { deletionText, noteLine, senderText, splitNote, type Deletion } from '../../src/parts/views';
import { play, type VirtualStage } from './moves/virtual-stage';

const UNDO = /UNDO slotcache backups restore --at (\S+Z)/;
const keysOf = (count: number, prefix = 'k'): string[] => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const fill = (count: number): string => `MSET ${keysOf(count).join(' v ')} v`;
const script = (code: string): string => `EVAL ${code} 0`;

/** Returns a function that waits, and gives the events of deletions since its last call. */
function watch(stage: VirtualStage): (waitMs?: number) => Promise<{ text: string; by: string }[]> {
  let seen = 0;
  return async (waitMs = 2000) => {
    await stage.runFor(waitMs);
    const events = stage.state.events.filter(({ text, version }) => version > seen && text.startsWith('KEYS '));
    seen = stage.view.version;
    return events.map(({ by, text }) => ({ text, by }));
  };
}

const byJob = (text: string) => [
  { text: expect.stringContaining(text), by: expect.stringMatching(/^user "default" at \S+, named "job"$/) },
];

test('a flush through a proxy names its client, also in a transaction or a script', () =>
  play({ files: 'everysec' }, async (stage) => {
    const next = watch(stage);
    const asJob = (...lines: string[]) => stage.viaProxy(fill(100), 'CLIENT SETNAME job', ...lines);
    await asJob(script("return(redis.call('flushdb'))"));
    expect(await next()).toEqual(byJob('KEYS FLUSH 100 (FLUSHDB 0) UNDO'));
    await asJob('SWAPDB 0 1');
    const [swap] = await next();
    expect([swap]).toEqual(byJob('KEYS SWAP 100 (SWAPDB 0 1) UNDO'));
    expect(swap.text).toMatch(/Z --database 0,1 --flush$/);
    await asJob('MULTI', 'FLUSHALL', 'EXEC');
    expect(await next()).toEqual(byJob('KEYS FLUSH 200 (FLUSHALL)'));
  }));

test('a flush of two groups is one event, with the second in which it ran', () =>
  play({ files: 'everysec' }, async (stage) => {
    const next = watch(stage);
    await stage.move('0-511', 2);
    await stage.viaProxy(fill(3000));
    await stage.runFor(1000);
    const beforeMs = stage.masterOf(1).node.clock.wallMs();
    await stage.viaProxy('CLIENT SETNAME job', 'FLUSHALL', 'FLUSHALL');
    const afterMs = stage.masterOf(1).node.clock.wallMs();
    const events = await next();
    expect(events).toEqual(byJob('KEYS FLUSH 3000 (FLUSHALL) UNDO'));
    const atMs = Date.parse(UNDO.exec(events[0].text)![1]);
    expect([atMs >= beforeMs, atMs <= afterMs + 1, atMs % 1000 > 0]).toEqual([true, true, true]);
    expect(stage.servers.filter(({ node }) => node.deletions.sharpDrops > 0)).toEqual(
      [1, 2].map((id) => stage.masterOf(id)),
    );
  }));

test('a new leader neither misses an event nor repeats one, and without files none names an undo', () =>
  play({ files: 'rdb' }, async (stage) => {
    const next = watch(stage);
    await stage.tell(stage.masterOf(1), fill(10), 'CLIENT SETNAME job', 'FLUSHDB');
    expect(await next()).toEqual(byJob('KEYS FLUSH 10'));
    await stage.viaProxy(fill(20), 'CLIENT SETNAME job', 'FLUSHDB');
    stage.leader!.kill();
    expect(await next(10_000)).toEqual([{ ...byJob('')[0], text: 'KEYS FLUSH 20 (FLUSHDB 0)' }]);
    expect(ConfigState.parse(JSON.stringify(stage.state)).members).toEqual(stage.state.members);
  }));

test('a loop of flushes makes few events, and does not hide the flush of another user', () =>
  play({ files: 'none' }, async (stage) => {
    const next = watch(stage);
    for (let i = 0; i < 20; i++) {
      await stage.viaProxy('SET k v', 'FLUSHALL');
      await stage.runFor(1200);
    }
    expect(await next()).toHaveLength(5);
    await stage.ask('USER', 'SET', 'ada', 'on', '>secret', '~*', '+@all');
    await stage.runFor(500);
    await stage.viaProxy('AUTH ada secret', 'SET k v', 'FLUSHALL');
    expect(await next()).toEqual([
      { text: 'KEYS FLUSH 1 (FLUSHALL)', by: expect.stringMatching(/^user "ada" at \S+$/) },
    ]);
    const { clock, deletions } = stage.masterOf(1).node;
    const later = vi.spyOn(clock, 'wallMs').mockReturnValue(clock.wallMs() + 15 * MINUTE_MS);
    deletions.tick();
    later.mockRestore();
    expect((await next()).map(({ text }) => text)).toEqual(['KEYS FLUSH 15 (FLUSHALL, sent 15 times,)']);
  }));

test('a sharp drop is an event, but moves, expiry, a busy queue and a small drop are not', () =>
  play({ files: 'everysec' }, async (stage) => {
    const next = watch(stage);
    await stage.viaProxy(fill(6000), ...keysOf(3000, 'brief').map((key) => `SET ${key} v PX 2000`));
    await stage.runFor(1000);
    await stage.move('0-511', 2);
    for (let i = 0; i < 4; i++) {
      await stage.viaProxy(`MSET ${keysOf(1000, 'job').join(' v ')} v`, `DEL ${keysOf(1000, 'job').join(' ')}`);
      await stage.runFor(500);
    }
    await stage.viaProxy(`DEL ${keysOf(100).join(' ')}`);
    expect(await next(20_000)).toEqual([]);

    const startMs = stage.masterOf(1).node.clock.wallMs();
    const doomed = keysOf(5100).slice(100);
    await stage.viaProxy('CLIENT SETNAME job', `UNLINK ${doomed.splice(0, 500).join(' ')}`);
    await stage.runFor(1500);
    await stage.viaProxy('CLIENT SETNAME job', ...doomed.map((key) => `UNLINK ${key}`));
    const events = await next(7000);
    expect(events).toEqual(byJob('KEYS DROP 5000 UNDO'));
    expect(events[0].text).toMatch(/Z --database 0 --only-missing$/);
    expect(startMs - Date.parse(UNDO.exec(events[0].text)![1])).toSatisfy((ms: number) => ms > -50 && ms < 1000);
  }));

test('the undo of a sweep reaches back to its beginning in a group that has lost only a small share', () =>
  play({ files: 'everysec' }, async (stage) => {
    const next = watch(stage);
    await stage.move('0-511', 2);
    const groupOf = (key: string): number =>
      stage.view.ownerOf(stage.view.slotOf(0, Buffer.from(key), 0, key.length))!.id;
    const carts = Map.groupBy(keysOf(3000, 'cart:'), groupOf);
    const others = keysOf(20_000).filter((key) => groupOf(key) === 1);
    await stage.viaProxy(...[...carts.values(), others].map((keys) => `MSET ${keys.join(' v ')} v`));
    await stage.runFor(3000);
    const startMs = stage.masterOf(1).node.clock.wallMs();
    for (const group of [1, 2]) {
      await stage.viaProxy(`UNLINK ${carts.get(group)!.join(' ')}`);
      await stage.runFor(4000);
    }
    const [{ text }] = await next();
    expect(text).toContain('--match "cart:*"');
    expect(startMs - Date.parse(UNDO.exec(text)![1])).toSatisfy((ms: number) => ms > -50 && ms < 1000);
  }));

test('a drop of many keys that are a small share is no event, but the log names its client and its time', () =>
  play({ files: 'everysec' }, async (stage) => {
    const next = watch(stage);
    const { deletions, world } = stage.masterOf(1).node;
    const log = vi.spyOn(world, 'log');
    await stage.viaProxy(fill(7000));
    await stage.runFor(1500);
    for (const keys of [keysOf(999), keysOf(1999).slice(999)]) {
      await stage.viaProxy('CLIENT SETNAME job', `UNLINK ${keys.join(' ')}`);
      expect(await next(13_000)).toEqual([]);
    }
    expect(log.mock.calls.map(([, line]) => line).filter((line) => line.includes('UNLINK'))).toEqual([
      expect.stringMatching(
        /^From user "default" at \S+, named "job": .*drop by 1000\. .* restore --at \S+Z --database 0 .*--only-missing$/,
      ),
    ]);
    expect(deletions.sharpDrops).toBe(0);
  }));

test('the history of a cluster reaches as far back as that of each group with slots', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    await stage.move('0-511', 2);
    const { state, status } = stage.leader!.node.plane;
    const ids = state.view.groups.flatMap(({ members }) => members.map(({ id }) => id));
    /** Gets the second that each member reports, or null if it is down. */
    const reachWith = (...seconds: (number | null)[]) => {
      const observation = (id: string): Observation => {
        const since = seconds[ids.indexOf(id)];
        const info = since === null ? null : readInfo(`role:master\r\nslotcache_history_since:${since}\r\n`);
        return { ...status.observation!(id)!, info };
      };
      return describeStatus(state, { ...status, observation })['history-since'];
    };
    expect(reachWith(10, 50, 0, 30, 99)).toBe(30);
    expect(reachWith(null, 50, 20, 30, null)).toBe(50);
    expect(reachWith(10, 10, 0, 0, 10)).toBe(0);
    expect(reachWith(10, 10, null, null, 10)).toBeNull();
  }));

test('the sentence of a drop ends with the whole command of its undo', () => {
  expect(eventSentence('KEYS DROP 5 UNDO slotcache backups restore --at 1Z --only-missing')).toMatch(
    /run: slotcache backups restore --at 1Z --only-missing$/,
  );
});

test('the names of clients and tenants stay text', () => {
  const sender = { user: 'a"b', address: '10.0.0.1:5', name: '$1\u001b[2J \nuser x' };
  expect(splitNote(`user default${noteLine({ sender })}`)).toEqual(['user default', { sender }]);
  expect(senderText(sender)).toBe('user "a\\"b" at 10.0.0.1:5, named "$1\\u001b[2J \\nuser x"');
  const facts = { number: 1, sender, keys: 2, times: 1, atMs: 1999, endMs: 1999, isUndoable: true };
  const deletion: Deletion = { ...facts, command: 'FLUSHALL', pattern: '$1 a:*' };
  expect(eventSentence(deletionText(deletion, 'h:1'))).toBe(
    "FLUSHALL deleted keys, 2 in all. To undo it, run: slotcache backups restore --at 1970-01-01T00:00:01Z --match '$1 a:*' --standalone h:1",
  );
});
