/**
 * Keys that a script has not declared, on virtual time.
 */
import { expect, test } from 'vitest';
import { slotOf } from '../../../src/slots';
import { rounds } from '../../rounds';
import { send } from '../../sim/real-nodes/script';
import { play, SLOT, type VirtualStage } from './virtual-stage';

const slowTest = test.runIf(rounds(false, true));
const NON_LOCAL = 'ERR Script attempted to access a non local key in a cluster node';
const CALL = 'EVAL return(redis.call(unpack(ARGV)))';

const useOf = (stage: VirtualStage, database: number) => stage.view.databases.entryOf(database)?.uses?.script;

test('a key of another group is an error that a script can catch, and so is a use of all keys', () =>
  play({}, async (stage) => {
    await stage.move(`${SLOT},${slotOf('bull:q:')}`, 2);
    const ask = async (line: string) => String(await stage.tell(stage.masterOf(2), line));
    for (const line of ['SET {t}b 1', 'KEYS {t}*', 'SCAN 0 MATCH x{t}?', 'SORT {t}l BY {t}* GET #', 'PUBLISH c m'])
      expect(await ask(`${CALL} 1 t ${line}`), line).not.toContain('ERR');
    expect(await ask(`${CALL} 1 bull:q:id KEYS bull:q:*`)).toBe('');
    await stage.runFor(50);
    expect(useOf(stage, 0)).toBeUndefined();
    for (const line of [
      'MGET t a',
      'KEYS *{t}',
      'KEYS {a}*',
      'KEYS bull:q*',
      'SCAN 0',
      'DBSIZE',
      'FLUSHALL',
      'SORT t BY w*',
    ])
      expect(await ask(`${CALL} 1 t ${line}`), line).toContain(NON_LOCAL);
    expect(await ask(`${CALL} 0 SET a\n 1`)).toContain(
      `SET "a\\n" needs another group; 'slotcache databases set 0 whole'`,
    );
    expect(await ask("EVAL_RO return(tostring(pcall(redis.call,'GET','a'))) 1 t")).toBe('false');
    expect(await ask('INFO slotcache')).toContain('slotcache_script_refused_calls:10\r');
  }));

test('a script that has written gets no CLUSTERDOWN, after which its client would send it again', () =>
  play({}, async (stage) => {
    await stage.move(SLOT, 2);
    const master = stage.masterOf(1);
    // The gate says this if a slot of the group stays closed for longer than a script waits.
    master.node.slotGate!.reasonInScript = (_database, { name }) => (name === 'TTL' ? 'CLUSTERDOWN is moving' : null);
    const after = (command: string) => `EVAL redis.call('${command}','b');redis.call('TTL','b') 1 b`;
    expect(await stage.tell(master, after('GET'), after('INCR'))).toEqual([
      expect.stringMatching(/^CLUSTERDOWN/),
      expect.stringMatching(/^ERR the script has written/),
    ]);
  }));

slowTest('a key of another slot is noted in a cluster of one group, unless the database is whole', () =>
  play({}, async (stage) => {
    await stage.ask('DATABASES', 'SET', 1, 'whole');
    const lines = [`${CALL} 1 t SET a 1`, 'SELECT 1', `${CALL} 1 t SET a 1`, 'SELECT 2', `${CALL} 2 t a SET a 1`];
    expect(await stage.tell(stage.masterOf(1), ...lines)).toEqual(lines.map(() => 'OK'));
    await stage.runFor(100);
    expect(useOf(stage, 0)).toMatch(/^script \w{40} declares "t" and calls SET "a"$/);
    expect([useOf(stage, 1), useOf(stage, 2)]).toEqual([undefined, undefined]);
  }),
);

slowTest('a script in a whole database may use any key of it, but not of a database that it selects', () =>
  play({}, async (stage) => {
    await stage.move(SLOT, 2);
    await stage.ask('DATABASES', 'SET', 1, 'whole', 'GROUP', 2);
    const lines = [
      'SELECT 1',
      `${CALL} 0 SET a 1`,
      `${CALL} 1 b KEYS *`,
      "EVAL redis.call('SELECT',0)redis.call('GET','a') 0",
    ];
    expect(await stage.tell(stage.masterOf(2), ...lines)).toEqual([
      'OK',
      'OK',
      ['a'],
      expect.stringContaining(NON_LOCAL),
    ]);
  }),
);

slowTest('a script does not begin while a slot of its group is closed', () =>
  play({}, async (stage) => {
    const { machine, node, port } = stage.masterOf(1);
    const moves = node.moves!;
    await stage.ask('SLOTS', 'MOVE', SLOT, 2);
    await stage.runUntil(() => moves.exporter !== null, 5000, 'the move does not begin');
    moves.exporter!.run = () => false;
    machine.run(() => {
      moves.exporter!.seal(Infinity, null);
      moves.updateGate();
    });
    let reply = '';
    send(stage.outside, port, [`${CALL} 1 a SET t 1`.split(' ')], (replies) => (reply = String(replies)));
    await stage.runFor(50);
    await stage.ask('MOVE', 'CANCEL', 'all');
    await stage.runFor(500);
    expect(reply).toBe('OK');
  }),
);

test('a script that was refused in one database does not keep another from moving', () =>
  play({}, async (stage) => {
    await stage.move(SLOT, 2);
    await stage.ask('DATABASES', 'SET', 1, 'whole', 'GROUP', 1);
    expect(String(await stage.viaProxy(`${CALL} 1 t GET a`))).toContain(NON_LOCAL);
    await stage.runFor(100);
    await stage.ask('DATABASES', 'MOVE', 1, 2);
    await stage.awaitMoves();
    expect(stage.view.slotsOf(2)).toContain(stage.view.databases.homeOf(1));
  }));
