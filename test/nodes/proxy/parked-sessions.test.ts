/**
 * Tests that commands wait in the proxy while a master changes: clients see a delay and no error, and the order is
 * kept.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { rounds } from '../../rounds';
import { LOWER, FakeCluster, UPPER, withFailpoint } from './fake-cluster';

/** Unlike a read, it is not sent again. */
const WRITE = `INCR ${LOWER}\r\n`;
const GET = `GET ${LOWER}\r\n`;
const GET_UPPER = `GET ${UPPER}\r\n`;
const UNKNOWN =
  '-UNKNOWNOUTCOME the connection to server a:6379 was lost; whether the command was carried out is unknown\r\n';
const CHANGING = '-CLUSTERDOWN a change of master is under way in group 1\r\n';

function servingCluster(settings = {}): FakeCluster {
  const cluster = new FakeCluster(settings);
  cluster.push({ epoch: 1, master: 'a' });
  cluster.ask(cluster.client(), GET + GET_UPPER);
  return cluster;
}

test('planned change: commands in flight finish, new ones wait and go to the new master in order', () => {
  const cluster = servingCluster();
  const [first, second, other] = [cluster.client(), cluster.client(), cluster.client()];
  cluster.a.isHeld = true;
  cluster.ask(first, GET);
  const version = cluster.push({ epoch: 2, master: 'a', state: 'switching' });
  cluster.ask(second, `SET ${LOWER} 1\r\nGET ${UPPER}\r\nPING\r\nGE`);
  cluster.ask(first, `MGET ${UPPER} ${LOWER}\r\n`);
  expect(cluster.ask(other, GET_UPPER)).toBe('+c\r\n');
  expect(cluster.inForce).toBeLessThan(version);
  cluster.a.release();
  cluster.pass(20);
  expect(first.text).toBe('+a\r\n');
  expect(second.text).toBe('');
  expect(cluster.inForce).toBe(version);
  expect(cluster.ask(other, 'INFO slotcache\r\n')).toContain('slotcache_held_sessions:2\r\n');
  expect(cluster.ask(second, `T ${LOWER}\r\n`)).toBe('');

  cluster.push({ epoch: 2, master: 'b' });
  cluster.pass(20);
  expect(second.text).toBe('+b\r\n+c\r\n+PONG\r\n+b\r\n');
  expect(cluster.b.commands).toEqual([`SET ${LOWER} 1`, `GET ${LOWER}`, `MGET ${LOWER}`]);
  expect(cluster.a.commands.length).toBe(2);
  expect(cluster.proxy.parkedSessions.bytesKept).toBe(0);
});

test('a view is reported as in force only when no command is in flight to the master that it replaces', () => {
  const versionsWhileInFlight = (): [number, number] => {
    const cluster = servingCluster();
    cluster.a.isHeld = true;
    cluster.ask(cluster.client(), GET);
    const version = cluster.push({ epoch: 2, master: 'a', state: 'switching' });
    cluster.pass(300);
    return [cluster.inForce, version];
  };
  const [inForce, version] = versionsWhileInFlight();
  expect(inForce).toBe(version - 1);
  withFailpoint('view-acked-before-drained', () => expect(versionsWhileInFlight()).toEqual([version, version]));
});

test('planned change: writes that do not finish in time get UNKNOWNOUTCOME', () => {
  const cluster = servingCluster();
  const client = cluster.client();
  cluster.a.isHeld = true;
  cluster.ask(client, WRITE);
  const version = cluster.push({ epoch: 2, master: 'a', state: 'switching' });
  cluster.pass(1100);
  expect(client.text).toBe(UNKNOWN);
  expect(cluster.inForce).toBe(version);
});

test('failover: writes in flight fail at once, their replies never pass, and new commands wait', () => {
  const cluster = servingCluster();
  const client = cluster.client();
  cluster.a.isHeld = true;
  cluster.ask(client, WRITE);
  const version = cluster.push({ epoch: 2, master: 'a', state: 'failing-over' });
  expect(client.text).toBe(UNKNOWN);
  expect(cluster.inForce).toBe(version);
  expect(cluster.ask(client, GET)).toBe('');
  cluster.a.release();
  cluster.pass(100);
  expect(client.text).toBe(UNKNOWN);
  const connections = cluster.b.sessions.length;
  cluster.push({ epoch: 2, master: 'b' });
  expect(cluster.b.sessions.length).toBe(connections + 1);
  cluster.pass(20);
  expect(client.text).toBe(`${UNKNOWN}+b\r\n`);
});

test('a master that dies: commands that were not sent wait for a view with a new master', () => {
  const cluster = servingCluster();
  const client = cluster.client();
  cluster.a.die();
  cluster.pass(20);
  expect(cluster.ask(client, GET + GET, 500)).toBe('');
  cluster.push({ epoch: 2, master: 'a', state: 'failing-over' });
  cluster.push({ epoch: 2, master: 'b' });
  cluster.pass(20);
  expect(client.text).toBe('+b\r\n+b\r\n');
});

test('commands for a broken server are refused at once with `hold-when-broken no`', () => {
  const cluster = servingCluster({ 'hold-when-broken': 'no' });
  cluster.a.die();
  cluster.pass(20);
  const unreachable = '-CLUSTERDOWN server a:6379 is unreachable\r\n';
  expect(cluster.ask(cluster.client(), GET + GET_UPPER)).toBe(`${unreachable}+c\r\n`);
});

test('commands wait no longer and take no more memory than allowed; later commands continue', () => {
  const cluster = servingCluster({ 'hold-timeout': 1000, 'hold-bytes': 100 });
  cluster.push({ epoch: 2, master: 'a', state: 'switching' });
  const [first, second, gone] = [cluster.client(), cluster.client(), cluster.client()];
  cluster.ask(gone, GET);
  gone.hangUp();
  cluster.pass(1);
  cluster.ask(first, `SET ${LOWER} ${'x'.repeat(60)}\r\n${GET_UPPER}`);
  expect(cluster.ask(second, GET)).toBe(
    '-CLUSTERDOWN too many bytes of commands wait already for servers that are not ready\r\n',
  );
  cluster.pass(1000);
  expect(first.text).toBe(`${CHANGING}+c\r\n`);
  expect(cluster.ask(first, GET)).toBe(CHANGING);
  expect(cluster.proxy.parkedSessions.sessionCount).toBe(0);
  cluster.push({ epoch: 2, master: 'b' });
  expect(cluster.ask(first, GET)).toBe('+b\r\n');
});

test('a pipeline that is cut anywhere and parked anywhere keeps its order', async () => {
  const piece = fc.constantFrom(GET, GET_UPPER, 'PING\r\n', `*2\r\n$3\r\nGET\r\n$${LOWER.length}\r\n${LOWER}\r\n`);
  const cuts = fc.array(fc.tuple(fc.nat(60), fc.constantFrom('send', 'hold', 'serve')), { maxLength: 8 });
  await fc.assert(
    fc.property(fc.array(piece, { minLength: 1, maxLength: 20 }), cuts, (pieces, steps) => {
      const cluster = servingCluster();
      const client = cluster.client();
      const text = pieces.join('');
      let sent = 0;
      let epoch = 1;
      for (const [length, operation] of steps) {
        client.send(text.slice(sent, sent + length));
        sent = Math.min(text.length, sent + length);
        if (operation === 'hold' && epoch % 2 === 1) cluster.push({ epoch: ++epoch, master: 'a', state: 'switching' });
        if (operation === 'serve' && epoch % 2 === 0) cluster.push({ epoch: ++epoch, master: 'a' });
        cluster.pass(2);
      }
      client.send(text.slice(sent));
      cluster.pass(5);
      if (epoch % 2 === 0) cluster.push({ epoch: ++epoch, master: 'a' });
      cluster.pass(20);
      const answerOf = (sentPiece: string): string =>
        sentPiece === GET_UPPER ? '+c\r\n' : sentPiece.startsWith('PING') ? '+PONG\r\n' : '+a\r\n';
      expect(client.text).toBe(pieces.map(answerOf).join(''));
    }),
    { numRuns: rounds(25, 100) },
  );
});
