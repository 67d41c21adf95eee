/** A walk writes many pending entries in slices, as they were when it began. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Random, replaceFileLater } from '../../../src/base';
import { Replayer } from '../../../src/nodes/server/replay';
import { loadRdb } from '../../../src/operations';
import { COMMAND, CommandParser, defaultProtocolLimits } from '../../../src/resp';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { makeFolder } from '../../harness/folder';
import { memoryClient } from '../../harness/memory-client';
import { TestNode } from '../../nodes/server/nodes';
import { RedisPeer } from '../../nodes/server/replicas';
import { rounds } from '../../rounds';
import { load, valuesOf, Walked } from './walked';

const ENTRIES = 2200;
const SEEDS = Array.from({ length: rounds(2, 20) }, (_, i) => i + 1);

/** Two groups have delivered all entries, of which the stream has kept `length`. */
function filled(length: number): Walked {
  const walked = new Walked();
  for (let i = 1; i <= ENTRIES; i++) walked.say(`XADD s ${i}-0 n ${i}`);
  for (const group of ['g0', 'g1']) {
    walked.say(`XGROUP CREATE s ${group} 0`);
    for (let i = 0; i < ENTRIES / 100; i++) walked.say(`XREADGROUP GROUP ${group} c${i % 5} COUNT 100 STREAMS s >`);
  }
  walked.say('XCLAIM s g0 few 0 7-0 RETRYCOUNT 9', `XTRIM s MAXLEN ${length}`);
  return walked;
}

function changeUntilEnd(walked: Walked, random: Random): Buffer {
  for (let step = 0; step === 0 || !walked.slice(random.below(4)); step++) {
    const [group, consumer, id] = [`g${random.below(2)}`, `c${random.below(6)}`, `${1 + random.below(ENTRIES)}-0`];
    const usual = [
      `XACK s ${group} ${id}`,
      `XCLAIM s ${group} ${consumer} 0 ${id} FORCE`,
      `XAUTOCLAIM s ${group} ${consumer} 0 ${id} COUNT 2`,
      `XNACK s ${group} FAIL IDS 1 ${id}`,
      `XDELEX s DELREF IDS 1 ${id}`,
      `XREADGROUP GROUP ${group} ${consumer} COUNT 3 STREAMS s ${id}`,
      `XREADGROUP GROUP ${group} ${consumer} COUNT 3 STREAMS s >`,
      `XGROUP SETID s ${group} ${id}`,
      `XGROUP CREATE s ${group} 0`,
      'XADD s * n new',
    ];
    const rare = [`XGROUP DELCONSUMER s ${group} ${consumer}`, `XGROUP DESTROY s ${group}`, 'COPY s t REPLACE'];
    walked.keyspace.setTime((walked.subject.nowMs += 1));
    walked.say(random.below(100) === 0 ? rare[random.below(rare.length)] : usual[random.below(usual.length)]);
  }
  return walked.finish();
}

function* commandsIn(bytes: Buffer): Generator<CommandParser> {
  const parser = new CommandParser(defaultProtocolLimits());
  parser.feed(bytes, 0, bytes.length);
  while (parser.next() === COMMAND) yield parser;
}

test.each(SEEDS)('as an RDB, with seed %i', (seed) => {
  const walked = filled(seed % 2 === 0 ? 0 : 1500);
  const values = valuesOf(walked.keyspace);
  walked.beginRdb();
  expect(valuesOf(load(changeUntilEnd(walked, new Random(seed))))).toEqual(values);
  walked.expectNothingLeft();
});

test.each(SEEDS)('as short commands, with seed %i', (seed) => {
  // The payloads are equal only if whole nodes were trimmed.
  const walked = filled(seed % 2 === 0 ? 0 : 1501);
  expect(walked.speak('XNACK s g1 FAIL IDS 2 2000-0 900-0'.split(' '))).toBe(':2\r\n');
  const payload = walked.speak(['DUMP', 's']);
  walked.beginCommands();
  const receiver = new Walked();
  receiver.keyspace.setTime((receiver.subject.nowMs += 5000));
  const replayer = new Replayer(receiver.subject.node);
  for (const command of commandsIn(changeUntilEnd(walked, new Random(seed)))) {
    const error = command.commandEnd - command.commandStart > 1000 ? 'too long' : replayer.execute(command);
    if (error !== null) expect.fail(error);
  }
  expect(receiver.speak(['DUMP', 's']) === payload).toBe(true);
});

test.each(['beginRdb', 'beginCommands'] as const)('and no slice after %s writes more than a few', (begin) => {
  const walk = filled(0)[begin]();
  while (!walk.run(() => true)) expect(walk.out.take().length + walk.asideBytes).toBeLessThan(10_000);
});

test('a restore shows the readers of the stream only its real entries', async () => {
  const walked = filled(1);
  const target = new TestNode();
  const path = join(makeFolder(), 'backup.rdb');
  walked.beginRdb();
  const { sha256 } = await replaceFileLater(target.world.files, path, [walked.finish(), Buffer.alloc(8)]);
  const read = target.client()('XREAD BLOCK 0 STREAMS s 0');
  await loadRdb(target.world, { path, sha256 }, memoryClient(target.node), new AbortController().signal, () => {});
  expect(await read).toEqual([['s', [[`${ENTRIES}-0`, ['n', `${ENTRIES}`]]]]]);
  expect(await target.client()('XPENDING s g1')).toContain(ENTRIES);
});

test.skipIf(oracleVersion === null)('as commands that Redis understands', async ({ onTestFinished }) => {
  const walked = filled(1500);
  const redis = await RedisPeer.start();
  onTestFinished(() => redis.stop());
  walked.beginCommands();
  const replies = [];
  for (const { argc, buffer, starts, ends } of commandsIn(changeUntilEnd(walked, new Random(1))))
    replies.push(
      redis.say(...Array.from({ length: argc }, (_, i) => Buffer.from(buffer.subarray(starts[i], ends[i])))),
    );
  await Promise.all(replies);
  expect(await redis.say('XLEN', 's')).toBe(1500);
  expect(await redis.say('XPENDING', 's', 'g1')).toEqual([ENTRIES, '1-0', `${ENTRIES}-0`, expect.any(Array)]);
  expect(await redis.say('XPENDING', 's', 'g0', '7', '7', '1')).toEqual([['7-0', 'few', expect.any(Number), 9]]);
});
