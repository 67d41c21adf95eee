/**
 * Traffic: random writes of all command families to a master, from several clients at once. They include
 * commands of the fuzzer, transactions, several databases, values that grow large, keys that expire soon,
 * blocking commands, and now and then a flush or swap of a database.
 *
 * The resulting data are not known in advance: tests compare the replicas with their master.
 */
import { CacheError, Random } from '../../src/base';
import { commands, FLAG_WRITE, type CommandSpec } from '../../src/commands';
import type { Client } from '../../src/net';
import { isSpoken, mustNotWait } from '../fuzz/comparison';
import { manyElements, type Elements } from '../fuzz/many-elements';
import { randomSentence, type Sentence } from '../fuzz/sentences';
import { KEYS, one } from '../fuzz/words';
import { sleep } from '../harness/until';
import { DATABASES } from './keyspaces';
import type { Member } from './member';

/** Larger than the limits for packed values. */
export const LARGE: Elements = { most: 60, names: 200, longest: 3000 };

const CLIENTS = 4;
/**
 * The pipelining depth of each client, and its pause after each step. The pause makes servers of different
 * speed comparable.
 */
const DEPTH = 4;
const REST_MS = 1;
const FLUSH_OR_SWAP_SHARE = 0.0005;

/**
 * Commands that the fuzzer leaves out. They are safe here: replicas receive the master's random choice (SPOP),
 * and may store the cached count (PFCOUNT).
 */
const ALSO_SENT: ReadonlySet<string> = new Set(['SPOP', 'PFCOUNT']);
const SPECS = commands.all.filter(
  (spec) => ALSO_SENT.has(spec.name) || (isSpoken(spec) && (spec.flags & FLAG_WRITE) !== 0),
);

const FLUSHES_AND_SWAPS: readonly Sentence[] = [
  ['FLUSHDB'],
  ['FLUSHALL'],
  ['SWAPDB', '0', '1'],
  ['SWAPDB', '2', '1'],
  ['SWAPDB', '1', '3'],
];

const BLOCKING_COMMANDS: readonly Sentence[] = [
  ['BLPOP', '{t}l1', '{t}l2', '0.05'],
  ['BRPOP', '{t}l3', '0.05'],
  ['BLMOVE', '{t}l1', '{t}l3', 'LEFT', 'RIGHT', '0.05'],
  ['BLMPOP', '0.05', '2', '{t}l2', '{t}l3', 'LEFT', 'COUNT', '2'],
  ['BZPOPMIN', '{t}z1', '{t}z2', '0.05'],
  ['BZMPOP', '0.05', '1', '{t}z3', 'MAX', 'COUNT', '3'],
  ['XREADGROUP', 'GROUP', 'g1', 'c1', 'BLOCK', '50', 'STREAMS', '{t}x1', '>'],
];

export class Traffic {
  /** The number of commands that succeeded, and of those that got an error. */
  done = 0;
  refused = 0;
  private isEnding = false;
  private readonly writing: Promise<void>[] = [];

  private constructor(private readonly random: Random) {}

  static async begin(member: Member, seed: number): Promise<Traffic> {
    const traffic = new Traffic(new Random(seed));
    for (let i = 0; i <= CLIENTS; i++) {
      const client = await member.connect();
      // The last client sends blocking commands, one at a time.
      const depth = i < CLIENTS ? DEPTH : 1;
      traffic.writing.push(traffic.write(client, depth, i < CLIENTS ? randomSentences : blockingCommand));
    }
    return traffic;
  }

  /** Stops the traffic. Resolves when every command has a reply, or the server has ended. */
  async end(): Promise<void> {
    this.isEnding = true;
    await Promise.all(this.writing);
  }

  private async write(client: Client, depth: number, next: (random: Random) => Sentence[]): Promise<void> {
    const lane = async (): Promise<void> => {
      while (!this.isEnding) {
        await Promise.all(next(this.random).map((words) => this.send(client, words)));
        await sleep(REST_MS);
      }
    };
    try {
      await Promise.all(Array.from({ length: depth }, lane));
    } catch (error) {
      if (!(error instanceof CacheError) || error.code !== 'CLOSED') throw error;
    } finally {
      await client.close();
    }
  }

  private async send(client: Client, words: Sentence): Promise<void> {
    try {
      await client.command(...words);
      this.done++;
    } catch (error) {
      if (!(error instanceof CacheError) || error.code !== 'REPLY') throw error;
      this.refused++;
    }
  }
}

function blockingCommand(random: Random): Sentence[] {
  return [one(random, BLOCKING_COMMANDS)];
}

/** Returns commands to send together, in this order. */
function randomSentences(random: Random): Sentence[] {
  if (random.fraction() < FLUSH_OR_SWAP_SHARE) return [one(random, FLUSHES_AND_SWAPS)];
  const chance = random.fraction();
  if (chance < 0.04) return [['SELECT', String(random.below(DATABASES))]];
  if (chance < 0.1) return [['SET', `brief:${random.below(50)}`, 'v', 'PX', String(1 + random.below(300))]];
  if (chance < 0.14) return [['PEXPIRE', one(random, KEYS), String(1 + random.below(300))]];
  if (chance < 0.24) return [manyElements(random, LARGE)];
  if (chance < 0.3) return [['SET', `key:${random.below(500)}`, 'x'.repeat(random.below(600))]];
  if (chance < 0.4) return [['MULTI'], ...Array.from({ length: random.below(5) }, () => sentence(random)), ['EXEC']];
  const spec = one<CommandSpec>(random, SPECS);
  const words = randomSentence(random, spec);
  return mustNotWait(spec) ? [['MULTI'], words, ['EXEC']] : [words];
}

function sentence(random: Random): Sentence {
  return randomSentence(random, one<CommandSpec>(random, SPECS));
}
