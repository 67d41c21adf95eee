/**
 * Compares what our command table says about each command with a real redis-server.
 *
 * The installed server is usually older (7.0) than the Redis that we implement (7.2). What Redis changed between
 * these versions is listed in DIFFERENCES by command name. Any other difference is an error of ours.
 */
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { commandDocs, commandInfo, type ReplyTree } from '../../src/commands/replies';
import { commands, replyName, type CommandSpec } from '../../src/commands';
import { isKnownToOracle, OracleStage, oracleVersion } from '../compatibility/oracle/oracle-stage';

class Oracle extends OracleStage {
  get address(): { host: string; port: number } {
    return { host: this.host, port: this.port };
  }
}

interface Facts {
  readonly arity: number;
  readonly flags: readonly string[];
  readonly range: readonly number[];
  readonly categories: readonly string[];
  readonly tips: readonly string[];
  readonly keySpecs: readonly unknown[];
}

const NODES_ALL_OK = ['request_policy:all_nodes', 'response_policy:all_succeeded'];

/** Facts that are different in 7.2 and 7.0, with the values of 7.2. */
const DIFFERENCES: Readonly<Record<string, Partial<Facts>>> = {
  // Redis gives a position for the keys after KEYS, and calls it incomplete. We call it unknown.
  MIGRATE: { keySpecs: [expect.anything(), expect.anything()] },
  MSETNX: { tips: [] },
  RANDOMKEY: { tips: ['nondeterministic_output', 'request_policy:all_shards', 'response_policy:special'] },
  SCAN: { tips: ['nondeterministic_output', 'request_policy:special', 'response_policy:special'] },
  WAIT: { flags: ['blocking'], categories: ['@blocking', '@connection', '@slow'] },
  'COMMAND GETKEYS': { arity: -3 },
  'COMMAND GETKEYSANDFLAGS': { arity: -3 },
  'ACL DELUSER': { tips: NODES_ALL_OK },
  'ACL SAVE': { tips: NODES_ALL_OK },
  'ACL SETUSER': { tips: NODES_ALL_OK },
  'LATENCY RESET': { tips: ['request_policy:all_nodes', 'response_policy:agg_sum'] },
  'CONFIG RESETSTAT': { tips: NODES_ALL_OK },
  'CONFIG REWRITE': { tips: NODES_ALL_OK },
  // In 7.2 scripts may call blocking commands, which then do not wait.
  BLMOVE: { flags: ['blocking', 'denyoom', 'write'] },
  BLPOP: { flags: ['blocking', 'write'] },
  BRPOP: { flags: ['blocking', 'write'] },
  BRPOPLPUSH: { flags: ['blocking', 'denyoom', 'write'] },
  BZPOPMAX: { flags: ['blocking', 'fast', 'write'] },
  BZPOPMIN: { flags: ['blocking', 'fast', 'write'] },
  // 7.2 added WITHSCORE.
  ZRANK: { arity: -3 },
  ZREVRANK: { arity: -3 },
};

/** Commands that the server does not have, because they are ours or newer, and those that it does not report. */
const HIDDEN = commands.all
  .filter((spec) => !isKnownToOracle(spec) || spec.name.startsWith('DEBUG '))
  .map(({ name }) => name);

/** Converts a tree to what ioredis returns over RESP2: sets and maps are arrays. */
function plain(tree: ReplyTree): unknown {
  if (tree === null || typeof tree !== 'object') return tree;
  if (tree.kind === 'status') return tree.text;
  if (tree.kind === 'map') return tree.pairs.flatMap(([key, value]) => [plain(key), plain(value)]);
  return tree.items.map(plain);
}

/** The facts in an entry of COMMAND INFO, with sorted sets. */
function factsOf(entry: unknown): Facts {
  const [, arity, flags, first, last, step, categories, tips, keySpecs] = entry as [
    string,
    number,
    string[],
    number,
    number,
    number,
    string[],
    string[],
    unknown[][],
  ];
  const sorted = (words: string[]): string[] => [...words].sort();
  return {
    arity,
    flags: sorted(flags),
    range: [first, last, step],
    categories: sorted(categories),
    tips: sorted(tips),
    keySpecs: keySpecs.map(withoutNotes),
  };
}

/** A key spec without its notes, which are free text. */
function withoutNotes(spec: unknown[]): unknown[] {
  return spec[0] === 'notes' ? spec.slice(2) : spec;
}

/** A flat list of names and values as an object. */
function objectOf(list: readonly unknown[]): Record<string, unknown> {
  const object: Record<string, unknown> = {};
  for (let i = 0; i < list.length; i += 2) object[String(list[i])] = list[i + 1];
  return object;
}

/**
 * The parts of a COMMAND DOCS argument that matter to a client: nesting, tokens, types and flags, but not names and
 * versions.
 */
function shapeOf(argument: unknown): unknown {
  const { type, token, flags, key_spec_index, arguments: parts } = objectOf(argument as unknown[]);
  return { type, token, flags, key_spec_index, parts: (parts as unknown[] | undefined)?.map(shapeOf) };
}

/**
 * Commands whose argument tree differs in shape from that of Redis 7.0, either because 7.2 changed it or because
 * ours says the same in another way. PFMERGE needs no source and GEOHASH and GEOPOS need no member, BITOP names its
 * operations, GEORADIUS has STORE or STOREDIST, HSCAN has NOVALUES, ZRANK has WITHSCORE, REPLICAOF has NO ONE. Redis 8
 * added options to SET and XADD. FAILOVER's host and port are a block of their own here. PSUBSCRIBE has no block.
 */
const OTHER_SHAPES = [
  'PSUBSCRIBE',
  'MIGRATE',
  'CLIENT KILL',
  'FAILOVER',
  'REPLICAOF',
  'SLAVEOF',
  'CLIENT LIST',
  'CONFIG GET',
  'COMMAND GETKEYS',
  'COMMAND GETKEYSANDFLAGS',
  'PFMERGE',
  'BITOP',
  'GEOHASH',
  'GEOPOS',
  'GEORADIUS',
  'GEORADIUSBYMEMBER',
  'GEOSEARCH',
  'GEOSEARCHSTORE',
  'HSCAN',
  'SET',
  'XADD',
  'XINFO STREAM',
  'XTRIM',
  'ZRANK',
  'ZREVRANK',
  // These have options of later versions.
  'BGSAVE',
  'MODULE LOADEX',
  'XREAD',
  'XREADGROUP',
  'ZINTER',
  'ZINTERSTORE',
  'ZSCAN',
  'ZUNION',
  'ZUNIONSTORE',
];

describe.skipIf(oracleVersion === null)('compared with a real redis-server', () => {
  const oracle = new Oracle(2);
  let redis: Redis;

  beforeAll(async () => {
    await (await oracle.open()).close();
    redis = new Redis(oracle.address);
  });

  afterAll(async () => {
    redis?.disconnect();
    await oracle.close();
  });

  const known = commands.all.filter(({ name }) => !HIDDEN.includes(name));

  async function docsOf(spec: CommandSpec): Promise<Record<string, unknown>> {
    const [, docs] = (await redis.call('COMMAND', 'DOCS', replyName(spec))) as [string, unknown[]];
    return objectOf(docs);
  }

  it('every command has the declared arity, flags, keys, categories and tips', async () => {
    for (const spec of known) {
      const [entry] = (await redis.call('COMMAND', 'INFO', replyName(spec))) as unknown[];
      const hint = `redis-server ${oracleVersion} has no ${spec.name}: declare it 'notInRedis', or correct 'since'`;
      expect(entry, hint).not.toBeNull();
      expect(factsOf(plain(commandInfo(spec, () => []))), spec.name).toEqual({
        ...factsOf(entry),
        ...DIFFERENCES[spec.name],
      });
    }
  });

  it('every container has the same subcommands, except new ones', async () => {
    for (const spec of commands.roots.filter((each) => each.subcommands !== null && !HIDDEN.includes(each.name))) {
      const [entry] = (await redis.call('COMMAND', 'INFO', spec.name)) as [unknown[]];
      const theirs = (entry[9] as unknown[][]).map(([name]) => name);
      const ours = (plain(commandInfo(spec, () => [])) as unknown[][])[9].map((each) => (each as unknown[])[0]);
      const newNames = HIDDEN.map((name) => name.toLowerCase().replace(' ', '|'));
      expect(theirs, spec.name).toEqual(
        expect.arrayContaining(ours.filter((name) => !newNames.includes(String(name)))),
      );
    }
  });

  it('every command has the declared version and group', async () => {
    for (const spec of known) {
      const { since, group } = await docsOf(spec);
      // Redis lists this one apart from RESTORE.
      const family: string = spec.name === 'RESTORE-ASKING' ? 'server' : spec.family;
      expect({ since: spec.declaration.since, group: family }, spec.name).toEqual({ since, group });
    }
  });

  it('every command has arguments of the declared shape', async () => {
    for (const spec of known.filter(({ name }) => !OTHER_SHAPES.includes(name))) {
      const theirs = (await docsOf(spec)).arguments as unknown[] | undefined;
      const ours = objectOf(plain(commandDocs(spec)) as unknown[]).arguments as unknown[] | undefined;
      expect.soft(ours?.map(shapeOf), spec.name).toEqual(theirs?.map(shapeOf));
    }
  });
});
