/**
 * Tests on virtual time what moves and changes of mode mean for commands, and which uses a cluster of one group notes.
 */
import { expect, test } from 'vitest';
import { slotOf, type ClusterView } from '../../../src/slots';
import { FakeCluster, LOWER, UPPER } from './fake-cluster';

type Changes = Parameters<ClusterView['with']>[0];

const ONE_GROUP: Changes = { slots: [[0, 1023, 1]] };
const SPLIT: Changes = { databases: [{ database: 0, mode: 'split' }] };
const MOVED = 'CLUSTERDOWN Slot 5 belongs to another group';

function wholeAt(home: number): Changes {
  return { databases: [{ database: 0, mode: 'whole', home }] };
}

function start(first: Changes) {
  const cluster = new FakeCluster({ databases: 4, 'trust-scripts': true });
  const push = (changes: Changes): number => {
    const view = cluster.viewOf({ epoch: 1, master: 'a', hasIds: true });
    cluster.proxy.controlPlane!.view(view.with({ ...changes, version: view.version }));
    cluster.pass(200);
    return view.version;
  };
  cluster.push({ epoch: 1, master: 'a', hasIds: true });
  push(first);
  const send = (text: string): (() => string) => {
    const client = cluster.client();
    cluster.ask(client, `${text.replaceAll('; ', '\r\n')}\r\n`, 60);
    return () =>
      client.text
        .replaceAll(/\+(?:OK|QUEUED)\r\n/g, '')
        .replaceAll('\r\n', ' ')
        .trim();
  };
  return { a: cluster.a, c: cluster.c, cluster, push, send };
}

test('one group notes the uses that a division would break', () => {
  const { cluster, send } = start({ ...ONE_GROUP, ...wholeAt(5) });
  send('RENAME a b; SELECT 1; MGET a b; DEL a b; MOVE a 2; SELECT 2; MULTI; GET a; GET b; EXEC; SELECT 3; BLPOP a b 0');
  expect([...new Set(cluster.config.heard.filter((line) => line.startsWith('DATABASES')))]).toEqual([
    'DATABASES NOTE 2 transaction MULTI with "a" and "b"',
    'DATABASES NOTE 3 command BLPOP with "a" and "b"',
  ]);
});

test('a changing database is held, and the view is in force when its commands are answered', () => {
  const { a, cluster, push, send } = start({});
  const lastRenewal = (): string[] =>
    cluster.config.heard
      .filter((line) => line.startsWith('LEASE'))
      .at(-1)!
      .split(' ');
  a.isHeld = true;
  send(`INCR ${LOWER}`);
  const version = push({ databases: [{ database: 0, mode: 'spread', change: { mode: 'whole', version: 13 } }] });
  const held = [`GET ${LOWER}`, 'EVAL x 0', `BLPOP ${LOWER} 0`, `MULTI; GET ${LOWER}; EXEC`, 'DBSIZE'].map(send);
  expect(send(`SELECT 1; GET ${UPPER}`)()).toBe('+c');
  expect(lastRenewal()).toContain(String(version - 1));
  a.release();
  cluster.pass(200);
  expect(lastRenewal()).toContain(String(version));
  push(wholeAt(1000));
  for (const replies of held) expect(replies()).toBe('+c');
});

test('a command of several slots waits while any of them is held', () => {
  const { push, send } = start(ONE_GROUP);
  const move = { id: 1, attempt: 1, hold: 13, mayCopy: true, slots: String(slotOf(UPPER)), source: 1, target: 2 };
  push({ ...ONE_GROUP, moves: [{ ...move, exporter: 'a', importer: 'c', latencyPercent: 1, pendingMb: 1 }] });
  const held = ['RENAME', 'EVAL x 2', 'WATCH'].map((name) => send(`${name} ${LOWER} ${UPPER}`));
  expect(send('SWAPDB 0 1')()).toMatch(/^-TRYAGAIN /);
  push({});
  for (const replies of held) expect(replies()).toMatch(/^-CROSSSLOT .*run 'slotcache databases set 0 whole'$/);
});

test('refused commands follow a whole database', () => {
  const { a, push, send } = start(wholeAt(5));
  const lines = ['RENAME a b', 'FCALL x 0', 'DBSIZE', 'MGET a b', 'BLPOP a b 0'];
  for (const line of [...lines, 'EXEC']) a.replies[line] = `-${MOVED}`;
  const refused = [...lines, 'MULTI; GET a; FLUSHDB; EXEC'].map(send);
  const publishing = send('RENAME a b; PUBLISH c m');
  push({ ...wholeAt(5), slots: [[0, 1023, 2]] });
  expect(refused.map((replies) => replies())).toEqual(refused.map(() => '+c'));
  expect(publishing()).toBe('+c +a');
});

test('a refused part is divided anew, and the other part does not run again', () => {
  const { a, c, cluster, push, send } = start(SPLIT);
  const [stays, moves] = Array.from({ length: 200 }, (_, i) => `key${i}`)
    .filter((key) => slotOf(key) < 512)
    .sort((x, y) => slotOf(x) - slotOf(y));
  a.replies['EXEC'] = `-EXECABORT Transaction discarded because of: ${MOVED}`;
  c.replies['EXEC'] = '*1\r\n:1';
  const replies = send(`MULTI; DEL ${stays} ${UPPER} ${moves}; INCR ${stays}; EXEC`);
  push({
    ...SPLIT,
    slots: [
      [0, slotOf(stays), 1],
      [slotOf(stays) + 1, 1023, 2],
    ],
  });
  a.replies['EXEC'] = '*2\r\n:1\r\n:7';
  cluster.pass(100);
  expect(replies()).toBe('*2 :3 :7');
  expect(c.commands).toEqual(['MULTI', `DEL ${UPPER}`, 'EXEC', 'MULTI', `DEL ${moves}`, 'EXEC']);
});
