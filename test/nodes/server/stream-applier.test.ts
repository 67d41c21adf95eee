/**
 * StreamApplier: a stream of units has the same effect, and is relayed byte by byte, however its bytes are divided and
 * however often the connection is lost.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeCommand } from '../../../src/resp';
import { StreamApplier } from '../../../src/nodes/server/replication/stream-applier';
import { Digests } from '../../../src/storage';
import { rounds } from '../../rounds';
import { DirectClient, replayed, JournaledNode } from './journaled';

class Follower {
  readonly journaled = new JournaledNode(3);
  readonly relayed: Buffer[] = [];
  questions = 0;
  readonly applying = new StreamApplier(this.journaled.node, {
    relay: (buffer, start, end) => void this.relayed.push(Buffer.from(buffer.subarray(start, end))),
    acknowledgementRequested: () => void this.questions++,
  });

  digest(): string {
    return new Digests(this.journaled.node.keyspace).ofAll();
  }
}

const NO_CHANGES = ['PING', 'PUBLISH', 'spublish', 'REPLCONF'];

const keys = fc.constantFrom('a', 'b', 'c');
const changes = fc.oneof(
  fc.tuple(fc.constant('RPUSH'), keys, fc.string({ maxLength: 20 })),
  fc.tuple(fc.constant('DEL'), keys),
  fc.tuple(fc.constant('SELECT'), fc.constantFrom('0', '1', '2')),
  fc.tuple(fc.constant('RPUSH'), keys, fc.constant('x'.repeat(3000))),
);
const units = fc.oneof(
  { weight: 4, arbitrary: changes.map((words) => [words]) },
  { weight: 1, arbitrary: fc.constantFrom([['PING']], [['PUBLISH', 'channel', 'what']], [['spublish', 'c', 'w']]) },
  { weight: 1, arbitrary: fc.constant([['REPLCONF', 'GETACK', '*']]) },
  {
    weight: 2,
    arbitrary: fc.array(changes, { minLength: 1, maxLength: 4 }).map((inner) => [['MULTI'], ...inner, ['exec']]),
  },
);

function bytesOf(unit: readonly (readonly string[])[]): Buffer {
  return Buffer.concat(unit.map((words) => encodeCommand(words)));
}

describe('applying a stream', () => {
  it('applies and relays whole units, however the bytes are divided and whenever the connection is lost', async () => {
    await fc.assert(
      fc.property(fc.array(units, { maxLength: 30 }), fc.array(fc.nat(), { maxLength: 20 }), (stream, cuts) => {
        const bytes = Buffer.concat(stream.map(bytesOf));
        const ends = stream.map((_, i) => Buffer.concat(stream.slice(0, i + 1).map(bytesOf)).length);
        const follower = new Follower();
        const { applying } = follower;
        applying.resumeAt(1000);
        let at = 0;
        for (const [i, cut] of [...cuts, bytes.length].entries()) {
          const end = i === cuts.length ? bytes.length : Math.min(bytes.length, at + (cut % 4000));
          expect(applying.received(bytes, at, end)).toBe(true);
          at = end;
          const whole = Math.max(0, ...ends.filter((unitEnd) => unitEnd <= at));
          expect(applying.offset).toBe(1000 + whole);
          if (whole > 0) expect(follower.journaled.node.journal.offset).toBe(applying.offset);
          // Every third time the connection is lost, and the stream continues after the last complete unit.
          if (i % 3 !== 2 || i === cuts.length) continue;
          applying.resumeAt(applying.offset);
          at = applying.offset - 1000;
        }
        if (at < bytes.length) applying.received(bytes, at, bytes.length);
        expect(Buffer.concat(follower.relayed).equals(bytes)).toBe(true);
        const journal = Buffer.concat(stream.filter(([[name]]) => !NO_CHANGES.includes(name)).map(bytesOf));
        const direct = replayed(journal, 0);
        expect(follower.digest()).toBe(new Digests(direct.node.keyspace).ofAll());
        // The commands for the append-only file have the same effect.
        const again = replayed(follower.journaled.taken(), 0);
        expect(new Digests(again.node.keyspace).ofAll()).toBe(follower.digest());
      }),
      { numRuns: rounds(10, 100) },
    );
  });

  it('has the right position at every commit, also before the end of the turn', () => {
    const follower = new Follower();
    const { applying, journaled } = follower;
    const stream = Array.from({ length: 60 }, (_, i) => {
      const pushes = Array.from({ length: i % 5 }, () => ['RPUSH', `key:${i % 7}`, 'x'.repeat(90_000)]);
      return bytesOf(i % 2 === 0 ? [['MULTI'], ...pushes, ['EXEC']] : [['SELECT', String(i % 3)]]);
    });
    const bytes = Buffer.concat(stream);
    const committed: Buffer[] = [];
    const placesAt: number[] = [];
    journaled.node.journal.setFile({
      write(buffer, start, end) {
        committed.push(Buffer.from(buffer.subarray(start, end)));
        placesAt.push(applying.offset);
      },
    });
    expect(applying.received(bytes, 0, bytes.length)).toBe(true);
    expect(placesAt.length).toBeGreaterThan(2);
    for (const [i, offset] of placesAt.entries()) {
      const there = replayed(Buffer.concat(committed.slice(0, i + 1)), 0);
      const here = replayed(bytes.subarray(0, offset), 0);
      expect(new Digests(there.node.keyspace).ofAll()).toBe(new Digests(here.node.keyspace).ofAll());
    }
  });

  it.each([
    ['an inline command', 'SET a 1\r\n'],
    ['an empty line', '\r\n'],
    ['an empty array', '*0\r\n'],
    ['a length that is none', '*x\r\n'],
    ['a word without its end', '*2\r\n$4\r\nPING\r\n$1\r\nabc*1\r\n$4\r\nPING\r\n'],
    ['a reply', '+OK\r\n'],
  ])('says that %s is no stream', (_name, text) => {
    const { applying } = new Follower();
    const bytes = Buffer.concat([bytesOf([['PING']]), Buffer.from(text), bytesOf([['PING']])]);
    expect(applying.received(bytes, 0, bytes.length)).toBe(false);
  });

  it('never throws, whatever it receives', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.oneof(fc.uint8Array({ maxLength: 40 }), units.map(bytesOf)), { maxLength: 10 }),
        (parts) => {
          const { applying } = new Follower();
          for (const part of parts) if (!applying.received(part, 0, part.length)) return;
        },
      ),
      { numRuns: rounds(10, 100) },
    );
  });

  it.each([
    ['a command', [['LPUSH', 'a', '1']], true],
    ['an unknown command', [['NOSUCH', 'a', '1']], false],
    ['a command that a transaction queues', [['MULTI'], ['SET', 'c', '3'], ['NOSUCH', 'a']], false],
    ['a command in a transaction', [['MULTI'], ['SET', 'c', '3'], ['LPUSH', 'a', '1'], ['EXEC']], true],
  ])('stops before %s that fails', (_, failing, needsFullSync) => {
    const { applying, journaled } = new Follower();
    const before = bytesOf([['SET', 'a', '1']]);
    const bytes = Buffer.concat([before, bytesOf(failing), bytesOf([['SET', 'b', '2']])]);
    expect(applying.received(bytes, 0, bytes.length)).toBe(false);
    expect(applying.offset).toBe(before.length);
    expect(applying.failure?.needsFullSync).toBe(needsFullSync);
    const client = new DirectClient(journaled.node, 1);
    expect(client.say('MGET', 'a', 'b')).toBe('*2\r\n$1\r\n1\r\n$-1\r\n');
  });

  it('applies no changes for a database that does not exist', () => {
    const { applying, journaled } = new Follower();
    const bytes = bytesOf([
      ['SELECT', '99'],
      ['SET', 'a', '1'],
    ]);
    expect(applying.received(bytes, 0, bytes.length)).toBe(false);
    expect(new DirectClient(journaled.node, 1).say('DBSIZE')).toBe(':0\r\n');
  });

  it('serves clients that wait for a key, and notifies those that WATCH it', () => {
    const { applying, journaled } = new Follower();
    const waiting = new DirectClient(journaled.node, 1);
    const watching = new DirectClient(journaled.node, 2);
    waiting.say('XREAD', 'BLOCK', '0', 'STREAMS', 's', '$');
    watching.say('WATCH', 'a');
    watching.say('MULTI');
    const bytes = bytesOf([
      ['XADD', 's', '1-1', 'f', 'v'],
      ['SET', 'a', '1'],
    ]);
    applying.received(bytes, 0, bytes.length);
    expect(waiting.waits).toBe(false);
    expect(waiting.say('PING')).toContain('1-1');
    expect(watching.say('EXEC')).toBe('*-1\r\n');
  });
});
