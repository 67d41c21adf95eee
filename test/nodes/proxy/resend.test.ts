/**
 * Writes that are under way when a master or a connection is lost, with real nodes on virtual time.
 */
import { expect, test } from 'vitest';
import { ReplyError } from '../../../src/resp';
import { play, type VirtualStage } from '../../cluster/moves/virtual-stage';
import { rounds } from '../../rounds';
import type { Server } from '../../sim/real-nodes/process';
import { send } from '../../sim/real-nodes/script';

const slowTest = test.runIf(rounds(false, true));
const SCRIPT = "EVAL return(redis.call('incr',KEYS[1])) 1 n";
const WRITES = ['INCR n', 'MULTI', 'INCR n', 'EXEC', SCRIPT, 'GET n'];
const REPLIES = '1 OK QUEUED 2 3 3';

function scene(scenario: (stage: VirtualStage, master: Server, replica: Server) => Promise<void>, size = 2) {
  return play({ priorities: Array<number>(size).fill(100) }, async (stage) => {
    await stage.viaProxy('GET n');
    await scenario(stage, stage.masterOf(1), stage.membersOf(1, 'replica')[0]);
  });
}

/** Sends a pipeline. The result waits for the replies, and shows errors by their first word. */
async function begin(stage: VirtualStage, ...lines: string[]): Promise<() => Promise<string>> {
  let text: string | null = null;
  const commands = lines.map((line) => line.split(' '));
  send(stage.outside, stage.proxies[0].port, commands, (replies) => {
    text = replies
      .map((reply) => (reply instanceof ReplyError ? reply.message.split(' ')[0] : String(reply)))
      .join(' ');
  });
  await stage.runFor(10);
  return async () => {
    await stage.runUntil(() => text !== null, 20_000, `no reply to ${lines[0]}`);
    return text!;
  };
}

/** Keeps back what `from` sends to `to` over the connections that are open. The result breaks them. */
function hold(from: Pick<Server, 'host'>, to: Pick<Server, 'host'>): () => void {
  const ends = to.host.connections.filter(({ peer }) => peer.host === from.host);
  for (const end of ends) end.isHeld = () => true;
  return () => ends.forEach((end) => end.reset());
}

test('in a failover, writes that the replica has get their replies, and the others are sent again', () =>
  scene(async (stage, master, replica) => {
    const idle = await begin(stage, 'BRPOP idle 0');
    const served = await begin(stage, 'BRPOP jobs 0');
    hold(master, stage.proxies[0]);
    const replicated = await begin(stage, 'RPUSH jobs a b', ...WRITES.slice(0, -1));
    hold(master, replica);
    const lost = await begin(stage, ...WRITES);
    const published = await begin(stage, 'MULTI', 'INCR m', 'PUBLISH news 1', 'EXEC');
    master.kill();
    expect([await replicated(), await lost()]).toEqual(['2 1 OK QUEUED 2 3', '4 OK QUEUED 5 6 6']);
    expect([await served(), await published()]).toEqual(['jobs,b', 'OK QUEUED QUEUED 1,0']);
    expect(await stage.viaProxy('LLEN jobs', 'GET n', 'RPUSH idle c')).toEqual([1, '6', 1]);
    expect(await idle()).toBe('idle,c');
  }));

test.each(rounds([2], [1, 2]))('a master that lives answers for a broken connection, in a group of %d', (size) =>
  scene(async (stage, master) => {
    const [proxy] = stage.proxies;
    const cut = hold(master, proxy);
    const ran = await begin(stage, ...WRITES.slice(0, -1));
    hold(proxy, master);
    const late = await begin(stage, 'INCR n');
    cut();
    expect([await ran(), await late()]).toEqual(['1 OK QUEUED 2 3', '4']);
    for (const end of master.host.connections) {
      end.isHeld = () => false;
      end.deliver();
    }
    expect(await stage.viaProxy('GET n')).toEqual(['4']);
  }, size),
);

test('a write stays unknown if the stream ends between it and its mark', () =>
  scene(async (stage, master, replica) => {
    const { connection } = master.node.replication.feeds.all[0];
    const write = connection.write.bind(connection);
    connection.write = (bytes) => write(bytes.subarray(0, Buffer.from(bytes).indexOf('*2\r\n$4\r\nPING')));
    hold(master, stage.proxies[0]);
    const replies = await begin(stage, 'INCR n', 'GET n');
    hold(master, replica);
    master.kill();
    expect(await replies()).toBe('UNKNOWNOUTCOME 1');
  }));

slowTest('a cursor is not sent to the next master', () =>
  scene(async (stage, master) => {
    hold(stage.proxies[0], master);
    const replies = await begin(stage, 'HSCAN h 5', 'INCR n');
    master.kill();
    expect(await replies()).toBe('UNKNOWNOUTCOME 1');
  }),
);

slowTest('a replica that has got a write in a snapshot knows only of later ones', () =>
  scene(async (stage, master, replica) => {
    await stage.viaProxy('CONFIG SET breaker-timeout 0 server-timeout 0');
    const idle = await begin(stage, 'BRPOP idle 0');
    hold(master, stage.proxies[0]);
    const cut = hold(master, replica);
    const earlier = await begin(stage, 'INCR m');
    master.node.replication.history.begin();
    cut();
    await stage.runFor(100);
    await stage.recover();
    hold(master, replica);
    const later = await begin(stage, ...WRITES);
    master.kill();
    expect([await earlier(), await later()]).toEqual(['UNKNOWNOUTCOME', REPLIES]);
    expect(await stage.viaProxy('GET m', 'RPUSH idle c')).toEqual(['1', 1]);
    expect(await idle()).toBe('idle,c');
  }),
);

slowTest.each([
  ["'incr',keys[1]", '1 1'],
  ["'publish','news',1", 'UNKNOWNOUTCOME UNKNOWNOUTCOME'],
])('a function and a script that call %s get %s', (call, expected) =>
  scene(async (stage, master) => {
    const [proxy] = stage.proxies;
    const library = `#!lua name=l\nredis.register_function('f', function(keys) return redis.call(${call}) end)`;
    send(stage.outside, proxy.port, [['FUNCTION', 'LOAD', library]]);
    await stage.runFor(200);
    const [digest] = await stage.viaProxy(`SCRIPT LOAD return(redis.call(${call.replace('keys', 'KEYS')}))`);
    hold(proxy, master);
    const called = await begin(stage, 'FCALL f 1 n');
    const evaluated = await begin(stage, `EVALSHA ${String(digest)} 1 m`);
    master.kill();
    expect(`${await called()} ${await evaluated()}`).toBe(expected);
  }),
);

slowTest.each([
  [true, 'OK OK QUEUED 1 1'],
  [false, 'OK OK QUEUED null null'],
])('a watched transaction that has reached the replica (%s) gets %s', (isReplicated, expected) =>
  scene(async (stage, master, replica) => {
    stage.network.onWrite = (connection, bytes) => {
      if (connection.host !== stage.proxies[0].host || !Buffer.from(bytes).includes('EXEC')) return;
      hold(master, stage.proxies[0]);
      if (!isReplicated) hold(master, replica);
    };
    const replies = await begin(stage, 'WATCH n', 'MULTI', 'INCR n', 'EXEC', 'GET n');
    master.kill();
    expect(await replies()).toBe(expected);
  }),
);

slowTest('a master that has restarted from a file knows nothing', () =>
  scene(async (stage, master) => {
    const cut = hold(master, stage.proxies[0]);
    const replies = await begin(stage, 'INCR n', 'GET n');
    await stage.tell(master, 'SAVE');
    master.kill();
    cut();
    master.start();
    expect(await replies()).toBe('UNKNOWNOUTCOME 1');
  }, 1),
);

slowTest('a write that is sent again outlasts a second failover', () =>
  scene(async (stage, master) => {
    const [proxy] = stage.proxies;
    hold(proxy, master);
    const replies = await begin(stage, ...WRITES);
    master.kill();
    let isResent = false;
    stage.network.onWrite = (connection, bytes) => {
      if (isResent || connection.host !== proxy.host || !Buffer.from(bytes).includes('INCR')) return;
      connection.isHeld = () => true;
      isResent = true;
    };
    await stage.runUntil(() => isResent, 20_000, 'nothing is sent again');
    await stage.runFor(1500);
    stage.masterOf(1).kill();
    expect(await replies()).toBe(REPLIES);
  }, 3),
);

slowTest('only a proxy may ask, and commands without an effect add nothing to the stream', () =>
  scene(async (stage, master, replica) => {
    const refusals = await stage.tell(master, 'SLOTCACHE NUMBER', 'SLOTCACHE OUTCOMES x-1 0');
    expect(refusals.join()).toMatch(/^NOPERM.*,NOPERM/);
    const { offset } = master.node.replication;
    await stage.viaProxy('GET n', 'DEL n');
    expect(master.node.replication.offset).toBe(offset);
    await stage.viaProxy('INCR n');
    await stage.runFor(10);
    expect(replica.node.replication.offset).toBe(master.node.replication.offset);
  }),
);
