/**
 * A data node answers cluster clients as a node of the newest Redis Cluster does.
 *
 * Each command of the catalogue goes to four places in both clusters, alone and in a transaction, with keys of one slot and
 * of several. What is compared is whether it runs, or with which error it is turned away. Other tests compare the results.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Random, realTimers, within } from '../../../src/base';
import { commands, findKeys, KeyPositions, type CommandSpec } from '../../../src/commands';
import { Client } from '../../../src/net';
import { startCluster, type TestCluster } from '../../../src/public/testing';
import { randomSentence, type Sentence } from '../../fuzz/sentences';
import { PATIENCE_MS } from '../../harness/until';
import { stopAll } from '../../nodes/server/replicas';
import { RedisCluster } from '../../parts/external/servers';
import { installedPeers } from './installed';

const PLACES = ['master', 'other master', 'replica', 'replica after READONLY'] as const;
type Place = (typeof PLACES)[number];

const SENTENCES_PER_COMMAND = 4;
/** These take long, or would change the node or the protocol of the connection. So they are only queued, unless `LINES` has them. */
const DISTURBS =
  /^(SHUTDOWN|P?SYNC|REPLCONF|MONITOR|DEBUG|PFSELFTEST|QUIT|BG|SAVE|FAILOVER|REPLICAOF|SLAVEOF|MIGRATE|CONFIG (SET|REWRITE)|ACL (SETUSER|DELUSER)|CLIENT (KILL|PAUSE|REPLY))/;
const LIBRARY = `#!lua name=lib
  local function get(keys) return redis.call('GET', keys[1]) end
  redis.register_function('writes', get)
  redis.register_function{function_name='reads', callback=get, flags={'no-writes'}}`;
const SCRIPTS = [
  '',
  '#!lua\n',
  ...['no-writes', 'no-cluster', 'allow-cross-slot-keys'].map((flag) => `#!lua flags=${flag}\n`),
].flatMap((head) =>
  [
    "'PING'",
    "'GET','bar'",
    "'SET','bar',1",
    "'GET','b'",
    "'GET','foo'",
    "'MGET','bar','b'",
    "'PUBLISH','foo',1",
    "'SPUBLISH','foo',1",
  ].map((args) => `${head}return redis.call(${args})`),
);
/** What random words do not reach. The first master has `bar` and `b`, in different slots, and another one has `foo`. */
const LINES: readonly Sentence[] = [
  ...`SELECT 0,SELECT 1,MOVE bar 1,COPY bar {bar}2 DB 1,SWAPDB 0 1,REPLICAOF a b,FAILOVER ABORT,WAIT 0 0,WAITAOF 0 0 0,
    SORT bar BY {bar}*,SORT bar BY w*,SORT bar GET w*,SORT bar BY nosort GET #,SORT_RO bar BY w*,MIGRATE 127.0.0.1 1 {bar}none 0 1,
    FCALL reads 1 bar,FCALL writes 1 bar,FCALL_RO reads 1 bar,FCALL_RO writes 1 bar,CLUSTER LINKS,CLUSTER SAVECONFIG,
    CLUSTER COUNT-FAILURE-REPORTS x,CLUSTER SLOT-STATS SLOTSRANGE 0 1,CLUSTER COUNTKEYSINSLOT 5061,CLUSTER GETKEYSINSLOT 5061 1`
    .split(/,\s*/)
    .map((line) => line.split(' ')),
  ...SCRIPTS.flatMap((script) =>
    ['EVAL', 'EVAL_RO'].flatMap((name) => [
      [name, script, '1', 'bar'],
      [name, script, '0'],
    ]),
  ),
];

/** docs/reference/cluster-clients.md gives the reason for each. A pattern matches `command | place | Redis | slotcache`. */
const KNOWN: readonly RegExp[] = [
  /^(SELECT|MOVE|COPY .* DB) .*\| (runs, runs, )?ERR[^|]*\| (runs, runs, )?(runs|ERR)$/,
  /^EVAL.*\| (runs, runs, )?ERR (Command 'mget' in script|Script attempted to access keys that)[^|]*\|[^|]*$/,
  /^EVAL.*SPUBLISH.*non local key\b[^|]*\| [runs, ]*$/,
  /^SORT.*GET option[^|]*\| [runs, ]*$/,
  /^(REPLICAOF|FAILOVER) .*not allowed in cluster mode/,
  /^CLUSTER SLOT-STATS /,
  // Both refuse these, with other words or at another moment.
  /^SORT.*(option of SORT|MOVED).*CROSSSLOT/,
  /^SWAPDB .*\| (runs, )?ERR SWAPDB[^|]*$/,
  /^EVAL.*'SET'.* 0 \| other master \| (runs, runs, )?ERR \|.*non local key/,
  // These differ at a single server too; see docs/reference/compatibility.md.
  /^([HSZ]?SCAN (\S+ )?-1|HSETEX .*XX|XREAD .*MAXCOUNT|CLIENT LIST maxage|SCRIPT DEBUG|MODULE (UN)?LOAD)/,
  /^MIGRATE .*\| runs, [^|]*$/,
];

/** Returns the sentence with keys of one slot and, if it has several keys, of two. */
function withSlots(spec: CommandSpec, words: Sentence): Sentence[] {
  if (words.length < spec.argcMin || words.length > spec.argcMax) return [words];
  const ends = Int32Array.from(words, (_, i) => words.slice(0, i + 1).join('').length);
  const args = {
    argc: words.length,
    buffer: Buffer.from(words.join(''), 'latin1'),
    ends,
    starts: ends.map((end, i) => end - words[i].length),
  };
  const keys = new KeyPositions();
  const positions = Array.from({ length: findKeys(spec, args, keys) }, (_, i) => keys.positions[i]);
  const tagged = (last: string) =>
    words.map((word, at) => (positions.includes(at) ? `{${at === positions.at(-1) ? last : 'bar'}}${at}` : word));
  return positions.length > 1 ? [tagged('bar'), tagged('b')] : [tagged('bar')];
}

class Side {
  private admins: Client[] = [];

  /** @param ports of the first three places */
  constructor(private readonly ports: readonly number[]) {}

  async open(): Promise<void> {
    this.admins = await Promise.all(this.ports.map((port) => Client.connect({ host: '127.0.0.1', port }, realTimers)));
    for (const admin of this.admins.slice(0, 2)) await admin.command('FUNCTION', 'LOAD', 'REPLACE', LIBRARY);
    await this.admins[0].command('WAIT', 1, 0);
  }

  async ask(place: Place, lines: readonly Sentence[]): Promise<string> {
    const at = Math.min(2, PLACES.indexOf(place));
    const client = await Client.connect({ host: '127.0.0.1', port: this.ports[at] }, realTimers);
    const [id] = await client.pipeline([['CLIENT', 'ID'], [place.endsWith('READONLY') ? 'READONLY' : 'READWRITE']]);
    const unblocking = setInterval(() => void this.admins[at].command('CLIENT', 'UNBLOCK', Number(id)), 10);
    const replies = await client.pipeline(lines.map((words) => words.map((word) => Buffer.from(word, 'latin1'))));
    clearInterval(unblocking);
    await client.close();
    return replies.map((reply) => this.outcomeOf(reply)).join(', ');
  }

  async empty(): Promise<void> {
    await this.admins[0].pipeline([['FLUSHALL'], ['WAIT', 1, 0]]);
  }

  private outcomeOf(reply: unknown): string {
    const error = [reply].flat().find((each) => each instanceof Error);
    if (error === undefined) return 'runs';
    const [code, slot, address] = error.message.split(' ');
    if (code === 'MOVED') return `MOVED ${slot} ${address.endsWith(`:${this.ports[0]}`) ? 'master' : 'other'}`;
    return code === 'ERR' && /cluster|slot|replica|unknown (sub)?command/i.test(error.message)
      ? error.message.split(/[.;:]| in a cluster node/)[0]
      : code;
  }
}

describe.runIf(installedPeers().some(({ level }) => level >= 8.8))('beside Redis Cluster', () => {
  let cluster: TestCluster;
  let redis: RedisCluster;

  beforeAll(async () => {
    redis = await RedisCluster.start({ replicas: 1, settings: ['--appendonly', 'yes'] });
    cluster = await startCluster({ clusterClients: true, configs: 1, settings: { 'down-after-ms': 30_000 } });
  });
  afterAll(() => Promise.all([cluster.stop(), stopAll()]));

  test('each command runs, or is turned away, at the same places', async () => {
    const sides = [
      [redis.masters[0], redis.masters[2], redis.replicas[0]!],
      [cluster.node(1), cluster.node(2), cluster.node('1 replica')],
    ].map((nodes) => new Side(nodes.map(({ port }) => port)));
    await Promise.all(sides.map((side) => side.open()));
    const names = new Set(
      String(await redis.masters[0].say('COMMAND', 'LIST'))
        .toUpperCase()
        .replaceAll('|', ' ')
        .split(','),
    );
    const specs = commands.all.filter(({ name }) => names.has(name));
    const random = new Random(1);
    const sentences = specs.flatMap((spec) =>
      Array.from({ length: SENTENCES_PER_COMMAND }, () => withSlots(spec, randomSentence(random, spec))).flat(),
    );
    const differences: string[] = [];
    for (const [text, words] of new Map([...LINES, ...sentences].map((each) => [each.join(' '), each]))) {
      const mayRun = LINES.includes(words) || !DISTURBS.test(text);
      // Redis leaves out the reply to a wrong password within a transaction.
      const isAlone = /SUBSCRIBE$|^(QUIT|AUTH|HELLO)$/.test(words[0]);
      const forms =
        mayRun && !isAlone ? [[words], [['MULTI'], words, ['EXEC']]] : [isAlone ? [words] : [['MULTI'], words]];
      for (const lines of forms) {
        for (const place of [...PLACES].reverse()) {
          const [theirs, ours] = await Promise.all(
            sides.map((side) => within(realTimers, PATIENCE_MS, `the ${place}, for ${text},`, side.ask(place, lines))),
          );
          if (theirs !== ours) differences.push([JSON.stringify(text).slice(1, -1), place, theirs, ours].join(' | '));
        }
        await Promise.all(sides.map((side) => side.empty()));
      }
    }
    expect(specs.length).toBeGreaterThan(350);
    expect(differences.filter((each) => !KNOWN.some((pattern) => pattern.test(each)))).toEqual([]);
    expect(KNOWN.filter((pattern) => !differences.some((each) => pattern.test(each)))).toEqual([]);
  });

  test('the types of modules and the commands of Valkey follow the same rule', async () => {
    const side = new Side([cluster.node(1), cluster.node(2), cluster.node('1 replica')].map(({ port }) => port));
    await side.open();
    const random = new Random(1);
    for (const spec of commands.all.filter(({ name }) =>
      /^(BF\.|JSON\.|DELIFEQ|B?LMOVEM|S(DIFF|UNION)CARD)/.test(name),
    )) {
      const [words] = withSlots(spec, randomSentence(random, spec));
      const hasKey = words.some((word) => word.startsWith('{bar}'));
      const outcomes = await Promise.all(PLACES.map((place) => side.ask(place, [words])));
      expect(
        outcomes.map((each) => each === 'MOVED 5061 master'),
        spec.name,
      ).toEqual([false, hasKey, hasKey, hasKey && spec.isWrite]);
    }
  });
});
