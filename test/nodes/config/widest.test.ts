/**
 * The widest and longest requests that a config server reads get an answer, fit into the frames between config servers,
 * and leave little in the state.
 */
import { expect, test } from 'vitest';
import { PAYLOAD_BYTES_MAX } from '../../../src/parts/peers/frames';
import { encodePayload } from '../../../src/parts/peers/payloads';
import { rounds } from '../../rounds';
import { PlaneCluster } from './plane-cluster';

const MIB = 1024 * 1024;
const WORDS_MAX = 2048;

/** Returns a cluster with one group, and a function that asks one of its followers. */
function start(): { cluster: PlaneCluster; ask: (line: string) => unknown } {
  const cluster = new PlaneCluster([1, 2, 3]);
  const deliver = cluster.deliver.bind(cluster);
  cluster.deliver = (from, to, message) => {
    if (encodePayload(message).length > PAYLOAD_BYTES_MAX) throw new Error(`a ${message.kind} message is too long`);
    deliver(from, to, message);
  };
  const ask = (line: string): unknown => cluster.ask((cluster.leader().id % 3) + 1, line, 600_000);
  for (const line of ['GROUP CREATE 1', 'GROUP ADD 1 server 1 NOCHECK']) ask(line);
  return { cluster, ask };
}

/** One request for each value of the usage line and each long word, and one with the most words. */
function* requestsOf(usage: string, longWords: readonly string[]): Generator<string> {
  const names = usage.replaceAll(/[[\]]| \.\.\./g, '').split(' ');
  const words = names.map((name) =>
    /^[A-Z]|\|/.test(name) ? name.split('|')[0] : name.includes(':') ? 'server:1' : '1',
  );
  for (const [at, name] of names.entries())
    for (const long of /^[a-z]/.test(name) ? longWords : [])
      yield words.map((word, i) => (i === at ? long : word)).join(' ');
  const required = words.slice(0, usage.split(' [')[0].split(' ').length);
  yield [...required, ...Array.from({ length: WORDS_MAX - required.length }, (_, i) => i)].join(' ');
}

test('every command', () => {
  const { ask, cluster } = start();
  const longWords = ['x'.repeat(rounds(20_000, MIB)), '1'.repeat(MIB), '\x01'.repeat(MIB)].slice(0, rounds(1, 3));
  const stateChars = (): number => JSON.stringify(cluster.leader().state).length;
  const faults: string[] = [];
  for (const [usage] of ask('HELP') as string[][]) {
    for (const request of requestsOf(usage, longWords)) {
      const before = stateChars();
      const answer = JSON.stringify(ask(request));
      if (stateChars() - before > 10_000 || /^"-(NOQUORUM|UNKNOWNOUTCOME|.{5000})/.test(answer))
        faults.push(`${request.slice(0, 60)}: ${answer.slice(0, 60)}`);
    }
  }
  expect(faults).toEqual([]);
});

test('a change that is too long to be replicated does not stop the log', () => {
  const { ask, cluster } = start();
  expect(cluster.ask(cluster.leader().id, `SLOTS SET-RULES ${'\x01'.repeat(MIB)}`)).toMatch(/^-ERR a request may have/);
  expect(ask('GROUP CREATE 2')).toBeTypeOf('number');
});

test('users are refused before the view is too long to be forwarded', () => {
  const { ask } = start();
  const answers = Array.from({ length: 32 }, (_, i) => ask(`USER SET u${i} ~${'\x01'.repeat(16_000)}`));
  expect(answers.at(-1)).toMatch(/^-ERR the rules of all users/);
  expect(ask('VIEW GET')).toContain('user u0');
  expect(ask('USER SET u0 resetkeys')).toBeTypeOf('number');
});
