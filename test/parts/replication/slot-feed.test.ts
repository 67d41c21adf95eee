/**
 * The slot feed. At equal offsets, the receiver must have the same data in the copied slots as their owner, and
 * its other slots must be unchanged.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { commands } from '../../../src/commands';
import { SlotFeed } from '../../../src/parts/replication';
import { encodeCommand } from '../../../src/resp';
import { DatabaseModes, slotOf } from '../../../src/slots';
import { ExpiryCycle } from '../../../src/storage';
import { isSpoken } from '../../fuzz/comparison';
import { manyElements } from '../../fuzz/many-elements';
import { randomSentence, type Sentence } from '../../fuzz/sentences';
import { TIGHT_LIMITS } from '../../fuzz/keyspace-stress';
import { KEYS, one } from '../../fuzz/words';
import { rounds } from '../../rounds';
import { contentsOf, entriesOf, JournaledNode, type DirectClient } from '../../nodes/server/journaled';
import { SlotReceiver } from './slot-receiver';

const RUNS = rounds(5, 100);
const SENTENCES = 150;
/** Limits above which values are copied in parts. */
const LARGE = { elements: 4, nodes: 1, streamNodes: Infinity };
const SETTINGS = Object.fromEntries(Object.entries(TIGHT_LIMITS).map(([name, value]) => [name, String(value)]));
const NEVER = (): boolean => false;
const ALWAYS = (): boolean => true;

const RARE: ReadonlySet<string> = new Set(['FLUSHALL', 'FLUSHDB', 'SWAPDB']);
const SPECS = commands.all.filter((spec) => spec.isWrite && isSpoken(spec, 'ours') && !RARE.has(spec.name));
/** Commands with several keys, which may be inside and outside of the copied slots. */
const CROSSING = SPECS.filter(({ name }) =>
  /^(DEL|UNLINK|MSET|MSETNX|RENAME|RENAMENX|COPY|MOVE|SMOVE|LMOVE|RPOPLPUSH|SORT|BITOP|PFMERGE|GEOSEARCHSTORE|.*(UNION|INTER|DIFF|RANGE)STORE)$/.test(
    name,
  ),
);

/** Removes the hash tag, so that each key has a slot of its own. */
const withoutHashTag = (word: string): string => word.replace('{t}', '');

/** An owner of slots that gets random commands, and a receiver that follows some of the slots. */
class Trial {
  readonly random: Random;
  readonly owner: JournaledNode;
  readonly slots: readonly number[];
  readonly receiver: SlotReceiver;
  readonly client: DirectClient;
  private readonly modes: DatabaseModes;
  private readonly cycle: ExpiryCycle;
  private readonly before: Readonly<Record<string, string>>;
  feed: SlotFeed | null = null;

  constructor(seed: number) {
    this.random = new Random(seed);
    const policy = ['allkeys-lfu', 'allkeys-s3fifo'][seed % 4] ?? 'noeviction';
    this.owner = new JournaledNode(seed, { ...SETTINGS, 'maxmemory-policy': policy });
    this.client = this.owner.client();
    this.cycle = new ExpiryCycle(this.owner.node.keyspace);
    this.slots = KEYS.filter(() => this.random.fraction() < 0.5).map((key) => slotOf(withoutHashTag(key)));
    this.receiver = new SlotReceiver(this.slots, SETTINGS);
    // In half of the trials, one whole database is copied and another is not.
    const homes = seed % 2 === 0 ? [] : [this.slots.at(0) ?? 0, 1];
    this.modes = new DatabaseModes(homes.map((home, i) => ({ database: (seed + i) % 3, mode: 'whole', home })));
    for (const { node } of [this.owner, this.receiver.subject]) node.keyspace.placement.modes = this.modes;
    const other = this.receiver.subject.client();
    for (const key of KEYS) other.say('SET', withoutHashTag(key), 'the receiver’s own');
    this.before = this.outside(contentsOf(this.receiver.subject, other));
  }

  speak(sentence: Sentence): void {
    const words = sentence.map(withoutHashTag);
    this.client.say(...words);
  }

  disturb(): void {
    const { random, owner } = this;
    const chance = random.fraction();
    if (chance < 0.04) owner.nowMs += random.below(3000);
    else if (chance < 0.05) this.cycle.run(NEVER);
    else if (chance < 0.07) this.evictOne();
    else if (chance < 0.075) this.speak(one(random, [['FLUSHDB'], ['SWAPDB', '0', '1'], ['FLUSHALL']]));
    else if (chance < 0.085 && this.modes.signature !== '') this.speak(['FLUSHDB']);
    else if (chance < 0.1) this.speak(['SELECT', String(random.below(3))]);
    else if (chance < 0.14) this.speak(['PEXPIRE', one(random, KEYS), String(1 + random.below(3000))]);
    else if (chance < 0.18) this.speak(['MULTI']);
    else if (chance < 0.24) this.speak(['EXEC']);
    else if (chance < 0.34) this.speak(manyElements(random));
    else if (chance < 0.6) this.speak(randomSentence(random, one(random, CROSSING)));
    else if (!this.client.waits) this.speak(randomSentence(random, one(random, SPECS)));
    if (this.client.waits) this.client.say('CLIENT', 'UNBLOCK', 'nobody');
  }

  /** Evicts a key, as if memory were full. */
  private evictOne(): void {
    const database = this.owner.node.keyspace.database(this.random.below(3));
    const record = database.randomRecord();
    if (record !== 0) database.evict(record);
  }

  slice(): void {
    let looks = this.random.below(4);
    this.feed?.run(() => --looks < 0);
  }

  /** Lets the receiver catch up with the owner, and compares them. */
  compare(): void {
    const { owner, receiver, feed } = this;
    const observer = owner.client();
    // Deletes expired keys now, and propagates that to the receiver.
    owner.node.keyspace.setTime(owner.nowMs);
    this.cycle.run(NEVER);
    const expected = this.inside(contentsOf(owner, observer));
    observer.disconnect();
    owner.node.journal.commit();
    while (!feed!.run(ALWAYS));
    expect(feed!.offset).toBe(owner.node.journal.offset);
    expect(feed!.pendingBytes).toBe(0);
    const contents = contentsOf(receiver.subject, receiver.subject.client());
    expect(this.inside(contents)).toEqual(expected);
    expect(this.outside(contents)).toEqual(this.before);
  }

  private inside(contents: Readonly<Record<string, string>>): Record<string, string> {
    return this.divide(contents, true);
  }

  private outside(contents: Readonly<Record<string, string>>): Record<string, string> {
    return this.divide(contents, false);
  }

  private divide(contents: Readonly<Record<string, string>>, isInside: boolean): Record<string, string> {
    const chosen = (name: string): boolean =>
      this.slots.includes(
        this.modes.slotOf(Number.parseInt(name), slotOf(Buffer.from(name.slice(name.indexOf(' ') + 1), 'latin1'))),
      );
    return Object.fromEntries(Object.entries(contents).filter(([name]) => chosen(name) === isInside));
  }

  begin(): void {
    const { node } = this.owner;
    this.feed = new SlotFeed(node, this.slots, this.receiver, LARGE);
  }
}

test('after any commands, the receiver has equal data at equal offsets, and its other slots are unchanged', async () => {
  await fc.assert(
    fc.property(fc.noShrink(fc.nat()), (seed) => {
      const trial = new Trial(seed);
      for (let i = 0; i < SENTENCES / 3; i++) trial.disturb();
      trial.begin();
      for (let i = 0; i < SENTENCES; i++) {
        trial.disturb();
        const chance = trial.random.fraction();
        if (chance < 0.3) trial.owner.node.journal.commit();
        if (chance < 0.1) trial.slice();
        if (chance > 0.97) trial.compare();
      }
      trial.compare();
      trial.feed!.close();
      expect(trial.owner.node.keyspace.walks.isAny).toBe(false);
    }),
    { numRuns: Number(process.env.RUNS ?? RUNS), seed: Number(process.env.SEED ?? 20_261_122) },
  );
});

describe('the feed of changes', () => {
  /**
   * Returns what the feed of `a`, `b` and `c` sends for these turns. The commands of `before` run before the
   * copy begins.
   */
  function forwarded(before: string, ...turns: readonly string[]): string[] {
    const owner = new JournaledNode();
    const { node } = owner;
    const client = owner.client();
    const say = (turn: string): void => {
      for (const line of turn.split('; ')) client.say(...line.split(' '));
      node.journal.commit();
    };
    const chunks: Buffer[] = [];
    say(before);
    const feed = new SlotFeed(node, ['a', 'b', 'c'].map(slotOf), {
      begin: () => void chunks.push(encodeCommand(['begin'])),
      write: (bytes) => chunks.push(Buffer.from(bytes)) > 0,
    });
    while (!feed.run(NEVER));
    chunks.length = 0;
    for (const turn of turns) {
      say(turn);
      feed.run(NEVER);
      expect(feed.offset).toBe(node.journal.offset);
    }
    feed.close();
    const entries = entriesOf(Buffer.concat(chunks));
    return entries.map(([name, ...words]) => [name, ...(name === 'RESTORE' ? words.slice(0, 1) : words)].join(' '));
  }

  test.each([
    ['commands on keys of the slots are sent unchanged', '', 'SET a 1; LPUSH b x', 'SELECT 0; SET a 1; LPUSH b x'],
    ['commands on other keys are not sent', '', 'SET x 1; DEL x', ''],
    ['commands that only read keys of the slots are not sent', 'SADD a 1', 'SUNIONSTORE x a; COPY a y', ''],
    [
      'a transaction keeps its remaining commands together',
      '',
      'MULTI; SET a 1; SET x 1; SET b 1; EXEC',
      'SELECT 0; MULTI; SET a 1; SET b 1; EXEC',
    ],
    ['a transaction without remaining commands is left out', '', 'MULTI; SET x 1; SET y 1; EXEC', ''],
    [
      'SELECT is sent only when the database changes',
      '',
      'SELECT 3; SET a 1; SET x 1; SELECT 0; SET x 1; SELECT 3; SET b 1',
      'SELECT 3; SET a 1; SET b 1',
    ],
    [
      'a database change within a transaction',
      '',
      'MULTI; SET a 1; SELECT 2; SET b 1; EXEC',
      'SELECT 0; MULTI; SET a 1; SELECT 2; SET b 1; EXEC',
    ],
    ['DEL keeps only keys of the slots', 'MSET a 1 x 1 b 1', 'UNLINK x a b', 'SELECT 0; DEL a b'],
    ['MSET keeps only keys of the slots', '', 'MSET x 1 a 2 y 3 c 4', 'SELECT 0; MSET a 2 c 4'],
    ['MSETNX is sent as its effect', '', 'MSETNX x 1 a 2', 'SELECT 0; MSET a 2'],
    ['a result from other slots is sent as a value', 'SADD x 1', 'SUNIONSTORE b a x', 'SELECT 0; RESTORE b'],
    [
      'a key that leaves the slots is deleted, a key that enters is sent as a value',
      'SET a 1; SET x 2',
      'RENAME a y; RENAME x c',
      'SELECT 0; DEL a; SELECT 0; SET c 2',
    ],
    [
      'later changes of such a value are included in it',
      'SADD x 1',
      'COPY x a; SADD a 2; SADD b 1',
      'SELECT 0; SADD b 1; SELECT 0; RESTORE a',
    ],
    [
      'a result computed from such a value is sent as a value too',
      'SADD x 1',
      'COPY x a; SUNIONSTORE b a; SADD c 1',
      'SELECT 0; SADD c 1; SELECT 0; RESTORE a; RESTORE b',
    ],
    ['COPY to another database', 'SET x 1', 'COPY x a DB 2', 'SELECT 0; DEL a; SELECT 2; SET a 1'],
    ['MOVE changes a key in two databases', 'SET x 1', 'COPY x a; MOVE a 4', 'SELECT 0; DEL a; SELECT 4; SET a 1'],
    [
      'the result of SORT is sent as a value, because it may depend on any key',
      'RPUSH a 2 1; MSET w1 2 w2 1',
      'SORT a BY w* STORE b',
      'SELECT 0; MULTI; DEL b; RPUSH b 2 1; EXEC',
    ],
    [
      'SELECT is sent again after a value',
      'SELECT 1; SET x 1; SELECT 0; SET x 1',
      'SET a 1; SELECT 1; COPY x b; SELECT 0',
      'SELECT 0; SET a 1; SELECT 1; SET b 1; SELECT 0; SET c 1',
      'SET c 1',
    ],
    [
      'the copy starts again after a database was flushed',
      'SET a 1; SET x 1',
      'SET b 1; SELECT 5; FLUSHDB',
      'begin; SELECT 0; SET a 1; SET b 1',
    ],
    ['and after databases were swapped', 'SET a 1', 'SWAPDB 0 3', 'begin; SELECT 3; SET a 1'],
  ])('%s', (_, before, say, handed, sayThen = '') => {
    expect(forwarded(before, say, sayThen).join('; ')).toBe(handed);
  });
});

test('nothing counts as pending once it is sent, however many keys have changed ahead of the copy', () => {
  const owner = new JournaledNode();
  const client = owner.client();
  for (let i = 0; i < 2000; i++) client.say('SET', `{q}${i}`, 'old');
  const feed = new SlotFeed(owner.node, [slotOf('{q}')], { begin() {}, write: () => true });
  for (let i = 0; i < 4000; i += 2) client.say('SET', `{q}${i}`, 'new');
  owner.node.journal.commit();
  expect(feed.pendingBytes).toBeGreaterThan(0);
  for (let slices = 0; slices < 10; slices++) feed.run(ALWAYS);
  expect([feed.phase, feed.pendingBytes]).toEqual(['copying', 0]);
  feed.close();
});
