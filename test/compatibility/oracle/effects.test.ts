/**
 * Compares what each command propagates to our journal with what a real redis-server writes to its append-only
 * file.
 *
 * Both get the same commands. After each command, both files must have grown by the same commands. Only SELECT,
 * upper and lower case, and exact times may differ. Where our node differs on purpose, the entry in effects.ts
 * has the expected commands and the reason: Redis 7.2 behaves so, while the oracle is 7.0, or our commands are
 * more exact, so that replicas have equal data to the last byte.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { sleep, until } from '../../harness/until';
import { EFFECTS } from './effects';
import { entriesOf, JournaledNode, type DirectClient } from '../../nodes/server/journaled';
import { command, type StageSession } from '../transcripts/session';
import { OracleStage } from './oracle-stage';

class JudgedFile {
  private readonly oracle = new OracleStage(2, 'journaling oracle');
  private session!: StageSession;
  private waiter!: StageSession;
  private path = '';
  private read = 0;

  get skipped(): string | null {
    return this.oracle.skipped;
  }

  async open(): Promise<void> {
    this.session = await this.oracle.open();
    this.waiter = await this.oracle.open();
    await this.say('CONFIG SET auto-aof-rewrite-percentage 0 appendfsync always');
    await this.say('CONFIG SET appendonly yes');
    await this.say('DEBUG SET-ACTIVE-EXPIRE 0');
    const folder = /"([^"]*)"\s*$/.exec(await this.say('CONFIG GET dir'))![1];
    await until(async () => (await this.say('INFO persistence')).includes('aof_rewrite_in_progress:0'));
    const files = join(folder, 'appendonlydir');
    this.path = join(
      files,
      readdirSync(files).find((name) => name.endsWith('.incr.aof'))!,
    );
  }

  /** Sends a command. Returns what it added to the file. */
  async entries(line: string): Promise<string[][]> {
    if (line.startsWith('b: ')) {
      void this.waiter.send(command(...line.slice(3).split(' ')));
      await until(async () => (await this.say('INFO clients')).includes('blocked_clients:1'));
    } else {
      await this.say(line);
    }
    const bytes = readFileSync(this.path);
    const entries = entriesOf(bytes.subarray(this.read));
    this.read = bytes.length;
    return entries;
  }

  async close(): Promise<void> {
    await Promise.all([this.session.close(), this.waiter.close()]);
    await this.oracle.close();
  }

  private say(line: string): Promise<string> {
    return this.session.send(command(...line.split(' ')));
  }
}

class OurJournal {
  private readonly leader = new JournaledNode();
  private readonly client: DirectClient = this.leader.client();
  private readonly waiter: DirectClient = this.leader.client();
  private read = 0;

  entries(line: string, nowMs: number): string[][] {
    this.leader.nowMs = nowMs;
    const client = line.startsWith('b: ') ? this.waiter : this.client;
    client.say(...line.replace('b: ', '').split(' '));
    const bytes = this.leader.taken();
    const entries = entriesOf(bytes.subarray(this.read));
    this.read = bytes.length;
    return entries;
  }
}

/** Formats entries as lines, without the parts that may differ. */
function comparable(entries: readonly (readonly string[])[], nowMs: number): string[] {
  const lines: string[] = [];
  for (const words of entries) {
    const [name, ...more] = words.map((word) => momentOf(word, nowMs).toLowerCase());
    if (name === 'select') continue;
    const isDrawn = name === 'srem' && more[0] === 's' && more[1] !== 'a' && more[1] !== 'missing';
    lines.push([name, ...more.map((word, i) => (isDrawn && i > 0 ? '<member>' : word))].join(' '));
  }
  return lines;
}

/**
 * Replaces a time near now, or a stream id with such a time, by its distance from now. It is rounded to ten
 * seconds, because tests may be slow.
 */
function momentOf(word: string, nowMs: number): string {
  const match = /^(\d{13})(-\d+)?$/.exec(word);
  if (match === null) return word;
  const seconds = Math.round((Number(match[1]) - nowMs) / 10_000) * 10;
  return Math.abs(seconds) > 86_400 ? word : `now+${seconds}s${match[2] ?? ''}`;
}

const judge = new JudgedFile();

describe.skipIf(judge.skipped !== null)('the journal and the append-only file of a redis-server', () => {
  beforeAll(() => judge.open());
  afterAll(() => judge.close());

  test.each(Object.keys(EFFECTS))('%s', async (topic) => {
    const ours = new OurJournal();
    await judge.entries('FLUSHALL');
    for (const line of EFFECTS[topic]) {
      const say = typeof line === 'string' ? line : line.say;
      if (say === 'wait') {
        await sleep(60);
        continue;
      }
      const nowMs = Date.now();
      const left = comparable(ours.entries(say, nowMs), nowMs);
      const judged = comparable(await judge.entries(say), nowMs);
      if (typeof line === 'string') {
        expect({ say, left }).toEqual({ say, left: judged });
      } else {
        expect({ say, left }).toEqual({ say, left: line.ours });
        expect(left, `${say} does not differ any more`).not.toEqual(judged);
      }
    }
  });
});
