/**
 * DifferentialFuzzer: sends the same random commands to our data node and to a real redis-server, and compares all
 * replies and then all keys.
 *
 * Commands come in rounds. Each round starts with an empty keyspace and has its own seed, so it can be repeated. In
 * half of the rounds a client watches a key during each command, to compare which commands change it. At
 * the end of a round, content, encoding and time to live of all keys are compared. Each server must be able to
 * restore the dumps of the other. When all keys of our node are deleted, its keyspace must not use any memory.
 *
 * If a round ends in a difference, it is shortened: sentences are removed as long as a difference remains.
 */
import { Bytes, Random, realWorld, splitArguments } from '../../src/base';
import { commands, type CommandSpec } from '../../src/commands';
import { DataNode, serverSettings } from '../../src/nodes/server';
import { forEachKey } from '../../src/storage';
import { AS_ORACLE, OracleStage } from '../compatibility/oracle/oracle-stage';
import { MemorySession } from '../compatibility/transcripts/our-stages';
import { command, type StageSession } from '../compatibility/transcripts/session';
import { areSame, comparable, hasNewerOption, isSpoken, mustNotWait } from './comparison';
import { inspection } from './inspection';
import { randomSentence, type Sentence } from './sentences';
import { KEYS, one, randomKey } from './words';

export interface Difference {
  /** The shortest conversation that was found. The servers answer its last sentence differently. */
  readonly sentences: readonly Sentence[];
  readonly ours: string;
  readonly theirs: string;
}

/** With small limits, collections change their encoding within a round. */
const SMALL_LIMITS = [
  ['hash-max-listpack-entries', '6'],
  ['set-max-intset-entries', '6'],
  ['zset-max-listpack-entries', '6'],
  ['list-max-listpack-size', '4'],
  ['stream-node-max-entries', '3'],
] as const;
const USUAL_LIMITS = [
  ['hash-max-listpack-entries', '128'],
  ['set-max-intset-entries', '512'],
  ['zset-max-listpack-entries', '128'],
  ['list-max-listpack-size', '-2'],
  ['stream-node-max-entries', '100'],
] as const;

/** Probability that a sentence also gets the last words of another one, so that options are repeated or exclude each other. */
const DOUBLED = 0.05;

/**
 * Commands that are sent without WATCH. Our node counts XGROUP DESTROY as a change of the key, and also a BITFIELD that
 * makes a value longer but then does not write because of OVERFLOW FAIL; Redis does not. Whether GT and LT allow an
 * expiry can depend on a millisecond.
 */
const NOT_WATCHED = /^(XGROUP DESTROY|BITFIELD .* FAIL|P?EXPIRE(AT)? .* (GT|LT))\b/i;

export class DifferentialFuzzer {
  private readonly node: DataNode;
  private readonly judge = new OracleStage(2, 'judge');
  private readonly specs: readonly CommandSpec[];
  private ours!: StageSession;
  private theirs!: StageSession;
  /** Whether a SORT was sent in this round. */
  private hasSorted = false;
  /** Number of sentences that were sent to each server. */
  spoken = 0;

  constructor(families: readonly string[]) {
    const settings = serverSettings();
    settings.assign({ port: 0, 'enable-debug-command': 'yes' });
    this.node = new DataNode(realWorld(), settings);
    this.specs = commands.all.filter(
      (spec) => isSpoken(spec) && (families.length === 0 || families.includes(spec.family)),
    );
  }

  async open(): Promise<void> {
    this.ours = new MemorySession(this.node.connectInMemory());
    await this.ours.send(command('CONFIG', 'SET', ...Object.entries(AS_ORACLE).flat()));
    this.theirs = await this.judge.open();
  }

  async close(): Promise<void> {
    await this.theirs.close();
    await this.judge.close();
    await this.node.stop();
  }

  /** Sends `count` sentences and compares the replies. Returns the first difference, shortened, or null. */
  async round(seed: number, count: number): Promise<Difference | null> {
    const random = new Random(seed);
    const sentences: Sentence[] = limits(seed);
    const isWatching = seed % 4 >= 2;
    for (let i = 0; i < count; i++) {
      const spec = this.specs[random.below(this.specs.length)];
      let sentence: Sentence;
      do {
        sentence = randomSentence(random, spec);
        if (random.fraction() < DOUBLED) sentence = [...sentence, ...lastWords(random, randomSentence(random, spec))];
      } while (hasNewerOption(sentence));
      if (mustNotWait(spec)) sentences.push(['MULTI'], sentence, ['EXEC']);
      else if (isWatching && !NOT_WATCHED.test(sentence.join(' ')))
        sentences.push(['WATCH', watchedKey(random, spec, sentence)], sentence, ['MULTI'], ['EXEC']);
      else sentences.push(sentence);
    }
    this.spoken += count;
    const difference = await this.play(sentences);
    return difference === null ? null : await this.shorten(difference);
  }

  /** Sends a conversation to both servers. Returns the first difference and the sentences that led to it, or null. */
  private async play(sentences: readonly Sentence[]): Promise<Difference | null> {
    // The last conversation may have ended inside a transaction.
    await this.both(['DISCARD']);
    await this.both(['FLUSHALL']);
    this.hasSorted = false;
    const said = await this.speak(sentences);
    if (said !== null) return said;
    const keys = await this.everyKey();
    const seen = await this.speak(inspection(keys));
    if (seen !== null) return { ...seen, sentences: [...sentences, seen.sentences[seen.sentences.length - 1]] };
    return this.exchange(sentences, keys);
  }

  /** Each server restores the dumps of the other and must get the same values. */
  private async exchange(sentences: readonly Sentence[], keys: readonly string[]): Promise<Difference | null> {
    const dumps = keys.map((key): Sentence => ['DUMP', key]);
    const [ours, theirs] = await Promise.all([tell(this.ours, dumps), tell(this.theirs, dumps)]);
    const [here, there] = await Promise.all([restored(this.ours, keys, theirs), restored(this.theirs, keys, ours)]);
    for (const [said, name] of [
      [here, 'ours, of their dump'],
      [there, 'theirs, of our dump'],
    ] as const) {
      const wrong = said.findIndex(([value, copy]) => value !== copy);
      if (wrong < 0) continue;
      const [value, copy] = said[wrong];
      return { sentences, ours: `${name} of ${keys[wrong]}: ${copy}`, theirs: `should be: ${value}` };
    }
    const bytes = this.bytesLeft();
    if (bytes !== 0) return { sentences, ours: `${bytes} bytes are taken when all keys are deleted`, theirs: '0' };
    return null;
  }

  private async speak(sentences: readonly Sentence[]): Promise<Difference | null> {
    const [ours, theirs] = await Promise.all([tell(this.ours, sentences), tell(this.theirs, sentences)]);
    for (let i = 0; i < sentences.length; i++) {
      // The reply of EXEC belongs to the command that was queued before it.
      const said = i > 0 && sentences[i][0] === 'EXEC' ? sentences[i - 1] : sentences[i];
      const spec = specOf(said);
      const [a, b] = [comparable(spec, ours[i]), comparable(spec, theirs[i])];
      // After a SORT, Redis keeps the sorted set in its large encoding.
      if (spec?.name.startsWith('SORT') === true) this.hasSorted = true;
      if (this.hasSorted && spec?.name === 'OBJECT ENCODING' && b === '"skiplist"') continue;
      if (!areSame(said, a, b)) return { sentences: sentences.slice(0, i + 1), ours: a, theirs: b };
    }
    return null;
  }

  /** Deletes all our keys one by one. Returns the bytes that the keyspace still uses. */
  private bytesLeft(): number {
    const { keyspace } = this.node;
    for (const database of keyspace.usedDatabases()) {
      const names: Buffer[] = [];
      forEachKey(database, (record) => names.push(keyspace.records.key(record, new Bytes()).copy()));
      for (const name of names) database.delete(new Bytes(name));
    }
    keyspace.reclaim(() => false);
    return keyspace.arena.usedBytes;
  }

  /** Removes sentences, first many at a time and then one by one, as long as a difference remains. */
  private async shorten(difference: Difference): Promise<Difference> {
    let best = difference;
    for (let size = best.sentences.length >> 1; size >= 1; size >>= 1) {
      for (let from = Math.max(0, best.sentences.length - 1 - size); ; from -= size) {
        const start = Math.max(0, from);
        const last = best.sentences.length - 1;
        const shorter = [...best.sentences.slice(0, start), ...best.sentences.slice(Math.min(last, start + size))];
        if (shorter.length < best.sentences.length) best = (await this.play(withoutWaits(shorter))) ?? best;
        if (start === 0) break;
      }
    }
    return best;
  }

  private async everyKey(): Promise<string[]> {
    const reply = await this.theirs.send(command('KEYS', '*'));
    return [...reply.matchAll(/^\s*\d+[)~] "(\{t\}[a-z]\d)"$/gm)].map((match) => match[1]);
  }

  private async both(sentence: Sentence): Promise<void> {
    await Promise.all([this.ours.send(command(...sentence)), this.theirs.send(command(...sentence))]);
  }
}

function lastWords(random: Random, sentence: Sentence): Sentence {
  return sentence.slice(-1 - random.below(3));
}

/** A key of the sentence, or another one if it has none. */
function watchedKey(random: Random, spec: CommandSpec, sentence: Sentence): string {
  const keys = sentence.filter((word) => KEYS.includes(word));
  return keys.length > 0 ? one(random, keys) : randomKey(random, spec.family);
}

/** Removes a MULTI or EXEC without its partner, and commands that would block outside a transaction. */
function withoutWaits(sentences: readonly Sentence[]): Sentence[] {
  const kept: Sentence[] = [];
  for (let i = 0; i < sentences.length; i++) {
    const [name] = sentences[i];
    if (name === 'MULTI' && sentences[i + 1]?.[0] === 'EXEC') {
      kept.push(...sentences.slice(i, i + 2));
      i++;
    } else if (name === 'MULTI' && (sentences[i + 2]?.[0] ?? 'EXEC') === 'EXEC') {
      kept.push(...sentences.slice(i, i + 3));
      i += 2;
    } else if (name !== 'MULTI' && name !== 'EXEC') {
      const spec = specOf(sentences[i]);
      if (spec === undefined || !mustNotWait(spec)) kept.push(sentences[i]);
    }
  }
  return kept;
}

function limits(seed: number): Sentence[] {
  return (seed % 2 === 0 ? SMALL_LIMITS : USUAL_LIMITS).map(([name, value]) => ['CONFIG', 'SET', name, value]);
}

/**
 * Restores the dump of each key under another name. Returns the digests of the existing value and of the restored
 * copy.
 */
async function restored(
  session: StageSession,
  keys: readonly string[],
  dumps: readonly string[],
): Promise<[value: string, copy: string][]> {
  const replies = await tell(
    session,
    keys.flatMap((key, i): Sentence[] => [
      ['RESTORE', COPY, '0', payloadOf(dumps[i]), 'REPLACE'],
      // The digest includes whether there is a time to live. That was compared before.
      ['PERSIST', key],
      ['DEBUG', 'DIGEST-VALUE', key],
      ['DEBUG', 'DIGEST-VALUE', COPY],
    ]),
  );
  return keys.map((_, i) => {
    const [outcome, , value, copy] = replies.slice(i * 4, i * 4 + 4);
    return [value, outcome === 'OK' ? copy : outcome];
  });
}

const COPY = '{t}copy';

/** The bytes of a bulk string. The session shows it quoted, with one character per byte. */
function payloadOf(shown: string): string {
  return splitArguments(Buffer.from(shown))?.[0]?.toString('latin1') ?? '';
}

function tell(session: StageSession, sentences: readonly Sentence[]): Promise<string[]> {
  return Promise.all(sentences.map((words) => session.send(words.map((word) => Buffer.from(word, 'latin1')))));
}

function specOf(sentence: Sentence): CommandSpec | undefined {
  const name = sentence[0].toUpperCase();
  return specs.get(`${name} ${sentence[1]?.toUpperCase()}`) ?? specs.get(name);
}

const specs = new Map(commands.all.map((spec) => [spec.name, spec]));
