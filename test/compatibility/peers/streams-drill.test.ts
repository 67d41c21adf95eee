/**
 * The streams of Redis 8.8: random commands go to our master and to one of Redis, each of which has a replica of the other
 * kind. Replies, replicas and payloads must agree. The last id lies in the future, so `*` means the same everywhere.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { Random } from '../../../src/base';
import type { Reply } from '../../../src/resp';
import { one } from '../../fuzz/words';
import { until } from '../../harness/until';
import { SOON, startBareMirror } from '../../nodes/mirror/bare-mirror';
import { startStage } from '../../nodes/mirror/stage';
import { SEED } from '../oracle/oracle-stage';
import { follow, infoOf, OwnPeer, stopAll, stopLater, untilEqual, type Peer } from '../../nodes/server/replicas';
import { installedPeers } from './installed';

const [NEW, OLD] = [8.8, 7.2].map((wanted) => installedPeers().find(({ level }) => level === wanted));
const NO_DELAY = ['--repl-diskless-sync-delay', '0'];
const RUNS = 40;
const MS = '9000000000000';
const SETUP = ['DEL s', 'XGROUP CREATE s g 0 MKSTREAM', 'XGROUP CREATE s h 0', `XSETID s ${MS}`];

/** `#` is an id, `%` a number below 4, and `a|b` a choice, in which `_` joins words. */
const COMMANDS = [
  'XADD s |IDMP_p%_i%|IDMPAUTO_p% * f % |g_%',
  'XADD s IDMP_p0_i%|IDMPAUTO_p0 |MAXLEN_1%|NOMKSTREAM * f_%_g_1|g_1_f_%',
  'XADD s * f v',
  'XREADGROUP GROUP g|g|h c% |COUNT_% |||NOACK STREAMS s >|>|>|0',
  'XREADGROUP GROUP g|g|h c% |COUNT_% CLAIM 0|0|9999999 |||NOACK STREAMS s_>|s_>|s_#',
  'XNACK s g|g|h SILENT|FAIL|FATAL IDS 3 # # # ||FORCE |||RETRYCOUNT_%',
  'XNACK s g SILENT|FAIL|x IDS|IDS|FORCE % # #|x|FORCE |RETRYCOUNT|RETRYCOUNT_-1|IDS_1_#',
  'XCLAIM s g c% 0|9999999|99999999999999 # # |FORCE |JUSTID |TIME_% ||RETRYCOUNT_%',
  'XAUTOCLAIM_s_g_c%_9999999_#_COUNT_2|XACK_s_g_#_#|XGROUP_DELCONSUMER_s_g_c%',
  'XDEL_s_#|XACKDEL_s_g_DELREF_IDS_1_#|XDELEX_s_ACKED_IDS_1_#|XTRIM_s_MAXLEN_5|XREAD_STREAMS_s_+',
  'XPENDING s g |-_+_9|IDLE_9999999_-_+_9|-_+_9_c%',
  'XIDMPRECORD_s_p%_i%_#|XIDMPRECORD_s_p0_i%_#|XCFGSET_s_IDMP-MAXSIZE_%|XCFGSET_s_IDMP-DURATION_10%',
  'XINFO_GROUPS_s|XINFO_GROUPS_s|XGROUP_SETID_s_g_#|XGROUP_SETID_s_h_#_ENTRIESREAD_1%',
];

function randomLine(random: Random): string {
  const words = one(random, COMMANDS)
    .split(' ')
    .map((choice) => one(random, choice.split('|')));
  return words
    .filter((word) => word !== '')
    .join(' ')
    .replaceAll('_', ' ')
    .replaceAll(/[#%]/g, (sign) => (sign === '%' ? `${random.uint32() % 4}` : `${MS}-${random.uint32() % 14}`));
}

const NOT_COMPARED = ['radix-tree-keys', 'radix-tree-nodes', 'consumers'];
/** With impossible values of ENTRIESREAD, these differ even between a master and a replica of Redis. */
const UNSENT = ['entries-read', 'lag'];

/** Leaves out these fields, and the time in each row of a pending or claimed entry. */
function timeless(reply: Reply, fields: readonly string[]): unknown {
  if (!Array.isArray(reply)) return reply;
  const isRow =
    reply.length === 4 && String(reply[0]).startsWith(MS) && typeof reply[2] === 'number' && reply[1] !== '';
  return reply.map((each, i) =>
    (isRow && i === 2) || fields.includes(reply[i - 1] as string) ? 0 : timeless(each, fields),
  );
}

function play(peer: Peer, lines: readonly string[], fields: readonly string[] = []): Promise<unknown[]> {
  return Promise.all(
    lines.map(async (line) => [line, timeless(await peer.say(...line.split(' ')).catch(String), fields)]),
  );
}

const stateOf = (peer: Peer, ...fields: string[]) =>
  play(peer, ['XINFO STREAM s FULL COUNT 0'], [...NOT_COMPARED, ...fields]);
const startOwn = async () => stopLater(await OwnPeer.start());

afterEach(stopAll);

test('a CLAIM that blocks behind a proxy gets an entry when it has become idle', async () => {
  const { proxies } = await startStage({ isPatient: true });
  await play(proxies[0], [...SETUP, 'XADD s * f v', 'XREADGROUP GROUP g a STREAMS s >']);
  const line = 'XREADGROUP GROUP g b CLAIM 200 MAXCOUNT 5 BLOCK 0 STREAMS s >';
  expect(await play(proxies[0], [line])).toEqual([[line, [['s', [[`${MS}-1`, ['f', 'v'], 0, 1]]]]]]);
});

describe.skipIf(NEW === undefined)('beside Redis 8.8', () => {
  test('random commands have the same replies, effects and payloads', async () => {
    const [ours, theirs, ourReplica, theirReplica] = await Promise.all([
      startOwn(),
      NEW!.start(NO_DELAY),
      startOwn(),
      NEW!.start(),
    ]);
    for (let seed = SEED; seed < SEED + RUNS; seed++) {
      const random = new Random(seed);
      const lines = [...SETUP, ...Array.from({ length: 120 }, () => randomLine(random))];
      expect(await play(ours, lines)).toEqual(await play(theirs, lines));
      const state = await stateOf(theirs);
      expect(await stateOf(ours)).toEqual(state);
      // The first stream arrives in a snapshot.
      if (seed === SEED) await Promise.all([follow(theirReplica, ours), follow(ourReplica, theirs)]);
      await Promise.all([untilEqual(ours, theirReplica), untilEqual(theirs, ourReplica)]);
      expect(await stateOf(theirReplica, ...UNSENT, 'iids-duplicates')).toEqual(
        await stateOf(ours, ...UNSENT, 'iids-duplicates'),
      );
      // Redis does not propagate that a consumer has read its history again.
      expect(await stateOf(ourReplica, ...UNSENT, 'pending')).toEqual(await stateOf(theirs, ...UNSENT, 'pending'));
      for (const [from, to] of [
        [ours, theirs],
        [theirs, ours],
      ]) {
        await from.say('MIGRATE', '127.0.0.1', String(to.port), 's', '0', '60000', 'COPY', 'REPLACE');
        expect(await stateOf(to)).toEqual(state);
      }
    }
    for (const master of [ours, theirs]) expect(await infoOf(master, 'sync_full')).toBe('1');
    expect(await infoOf(theirReplica, 'unexpected_error_replies')).toBe('0');
  });

  test('trimming that minds groups ends at the same node', async () => {
    const peers = await Promise.all([startOwn(), NEW!.start()]);
    const lines = ['MAXLEN 8 ACKED', 'MAXLEN 5 ACKED', 'MAXLEN ~ 1 LIMIT 4 DELREF'].flatMap((trimming) => [
      'CONFIG SET stream-node-max-entries 3',
      ...SETUP,
      ...Array<string>(9).fill('XADD s * f v'),
      'XREADGROUP GROUP g c COUNT 4 STREAMS s >',
      'XGROUP SETID s g $',
      'XGROUP DESTROY s h',
      `XTRIM s ${trimming}`,
      'XRANGE s - +',
    ]);
    expect(await play(peers[0], lines)).toEqual(await play(peers[1], lines));
  });

  test.each([10, 1600])('an import keeps producers and released entries, with values up to %i bytes', async (count) => {
    const source = await NEW!.start(NO_DELAY);
    const text = Array.from({ length: count }, (_, i) => (i * i).toString(36)).join('');
    const adds = Array.from({ length: count }, (_, i) => `XADD s IDMPAUTO p *  ${text.slice(0, i)}`);
    const changes = (n: number) => [
      `XADD s MAXLEN ~ 9999 IDMP q ${n} * f v`,
      `XADD s IDMPAUTO q * f ${n} g w`,
      `XNACK s g FATAL IDS 1 ${MS}-${n} FORCE`,
      `XDEL s ${MS}-${n + 1}`,
    ];
    await play(source, [...SETUP, 'XCFGSET s IDMP-MAXSIZE 5000', ...adds, ...changes(1)]);
    const { follows, own } = await startBareMirror({ port: source.port });
    await follows();
    await play(source, [...changes(5), ...changes(5)]);
    await expect
      .poll(() => stateOf(own, 'entries', 'iids-duplicates'), SOON)
      .toEqual(await stateOf(source, 'entries', 'iids-duplicates'));
    const again = [...adds, ...changes(1), ...changes(5)];
    expect(await play(own, again)).toEqual(await play(source, again));
  });

  test('an import refuses a stream whose ids of producers it cannot read, until they are gone', async () => {
    const source = await NEW!.start([...NO_DELAY, '--rename-command', 'DUMP', '']);
    await play(source, [...SETUP, 'XADD s IDMP p a * f v']);
    const { follows, own, reports } = await startBareMirror({ port: source.port });
    await reports({ problem: expect.stringContaining('the IDMP ids of a stream cannot be copied') as string });
    await play(source, ['XCFGSET s IDMP-MAXSIZE 7']);
    await follows();
    expect(await own.say('XLEN', 's')).toBe(1);
  });

  test('a copy of 10 MB that catches up gets the ids of producers too', async () => {
    const source = await NEW!.start(['--rename-command', 'PSYNC', '', '--notify-keyspace-events', 'EA']);
    await play(source, [...SETUP, ...Array<string>(200).fill(`XADD s * f ${'x'.repeat(50_000)}`)]);
    const { follows, own } = await startBareMirror({ port: source.port });
    await follows();
    const [id] = await play(source, ['XADD s IDMP p a * f v']);
    await expect.poll(() => own.say('XLEN', 's'), SOON).toBe(201);
    await follows();
    expect(await play(own, ['XADD s IDMP p a * f v'])).toEqual([id]);
  });
});

test.skipIf(OLD === undefined)('an older replica follows producers, and waits while entries are released', async () => {
  const [master, newer, older] = await Promise.all([startOwn(), startOwn(), OLD!.start()]);
  await play(master, [...SETUP, 'XADD s IDMP p a * f v']);
  await Promise.all([follow(older, master), follow(newer, master)]);
  await play(master, ['XCFGSET s IDMP-MAXSIZE 7', 'XADD s IDMP p b * f v', 'XREADGROUP GROUP g c CLAIM 0 STREAMS s >']);
  await Promise.all([untilEqual(master, older), untilEqual(master, newer)]);
  expect(await stateOf(newer)).toEqual(await stateOf(master));
  expect(await infoOf(older, 'unexpected_error_replies')).toBe('0');
  await play(master, [`XNACK s g FAIL IDS 1 ${MS}-1`]);
  await until(() => master.log.some((line) => line.includes('XNACK has released')));
  await play(master, [`XACK s g ${MS}-1`]);
  await untilEqual(master, older);
  expect(await older.say('XPENDING', 's', 'g')).toEqual(await master.say('XPENDING', 's', 'g'));
});
