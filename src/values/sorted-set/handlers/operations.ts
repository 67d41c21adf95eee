/**
 * Unions, intersections and differences of sorted sets, which are replied, counted or stored. Members of plain sets
 * take part with the score 1.
 *
 * Many sources share cursors (set/operands.ts). Results are built in a tally outside the JavaScript heap: they must be
 * sorted before the first member can be replied, and complete before the destination is changed, because that may
 * be one of the sources. All of this happens within one command,
 * so combining millions of members blocks other clients, as in Redis.
 *
 * Sources are processed from the smallest to the largest. That makes intersections fast. Clients can notice the
 * order, because sums of scores may round differently in another order.
 */
import { Bytes, parseDouble } from '../../../base';
import { BRIEF_ELEMENTS_MAX, LIMIT_NEGATIVE, WRONG_TYPE, type Call, type Handler } from '../../../parts/call';
import { replyName, SYNTAX_ERROR, type Handlers } from '../../../commands';
import { TYPE_SET, TYPE_SORTED_SET } from '../../../storage';
import { bySize, CURSORS_MAX, ManyOperands, type Operands } from '../../set/operands';
import { MemberSet } from '../../set/set';
import type { sortedSet } from '../commands';
import { SortedSet } from '../sorted-set';
import { withTally, type Tally } from '../tally';
import { propagateStored, storeDraft } from './replies';

const BAD_WEIGHT = 'ERR weight value is not a float';

/** Combines two scores of the same member. */
type Aggregate = (score: number, other: number) => number;

/** The sum of opposite infinities is 0. */
const sum: Aggregate = (score, other) => orZero(score + other);
const least: Aggregate = (score, other) => (other < score ? other : score);
const greatest: Aggregate = (score, other) => (other > score ? other : score);

/** The arguments of a command that combines sets. */
interface Combination {
  /** In the order of the arguments. */
  readonly sources: Operands<Source>;
  /** The weight of each key; null if all are 1. */
  weights: Float64Array | null;
  aggregate: Aggregate;
  /** AGGREGATE COUNT: each score is taken as 1. */
  counts: boolean;
  /** Whether any AGGREGATE says COUNT, which servers before Redis 8.8 refuse. */
  namesCount: boolean;
  withScores: boolean;
  /** The limit of ZINTERCARD; 0 for none. */
  limit: number;
}

/** The options that a command accepts. */
interface Options {
  readonly weights?: boolean;
  readonly withScores?: boolean;
  readonly limit?: boolean;
}

const DIFFERENCE: Options = { withScores: true };
const COMBINED: Options = { weights: true, withScores: true };
const COMBINED_AND_STORED: Options = { weights: true };

type Make = (combination: Combination, result: Tally) => void;

export const sortedSetOperationHandlers = {
  ZDIFF: (call) => replyResult(call, DIFFERENCE, subtract),
  ZDIFFSTORE: (call) => storeResult(call, {}, subtract),
  ZINTER: (call) => replyResult(call, COMBINED, intersect),

  ZINTERCARD(call) {
    const combination = parse(call, 1, { limit: true });
    if (combination === null) return;
    const { limit } = combination;
    const ordered = smallestFirst(combination.sources);
    const smallest = ordered.at(0)!;
    let found = 0;
    for (smallest.start(); (limit === 0 || found < limit) && smallest.next();) {
      if (isInAllOthers(smallest.name(member), ordered)) found++;
    }
    call.reply.integer(found);
  },

  ZINTERSTORE: (call) => storeResult(call, COMBINED_AND_STORED, intersect),
  ZUNION: (call) => replyResult(call, COMBINED, unite),
  ZUNIONSTORE: (call) => storeResult(call, COMBINED_AND_STORED, unite),
} satisfies Partial<Handlers<typeof sortedSet, Handler>>;

/** The current member. */
const member = new Bytes();

/** A set or sorted set that is combined with others. */
class Source {
  constructor(
    private readonly set: MemberSet | SortedSet,
    /** The number of its key in the command. */
    readonly key: number,
  ) {}

  get length(): number {
    return this.set.length;
  }

  start(): void {
    this.set.start();
  }

  next(): boolean {
    return this.set.next();
  }

  name(into: Bytes): Bytes {
    return this.set.name(into);
  }

  has(name: Bytes): boolean {
    return this.set.has(name);
  }

  /** The score of the current member. */
  get score(): number {
    return this.set instanceof SortedSet ? this.set.score : 1;
  }

  /** The score of a member; NaN if there is no such member. */
  scoreOf(name: Bytes): number {
    if (this.set instanceof SortedSet) return this.set.scoreOf(name);
    return this.set.has(name) ? 1 : NaN;
  }
}

function unite({ sources, aggregate, counts, weights }: Combination, result: Tally): void {
  for (const source of smallestFirst(sources)) {
    for (source.start(); source.next();) {
      const name = source.name(member);
      const score = orZero((counts ? 1 : source.score) * (weights?.[source.key] ?? 1));
      const number = result.numberOf(name);
      const known = result.scores[number];
      result.scores[number] = Number.isNaN(known) ? score : aggregate(known, score);
    }
  }
}

function intersect({ sources, aggregate, counts, weights }: Combination, result: Tally): void {
  const ordered = smallestFirst(sources);
  const smallest = ordered.at(0)!;
  search: for (smallest.start(); smallest.next();) {
    const name = smallest.name(member);
    let score = orZero((counts ? 1 : smallest.score) * (weights?.[smallest.key] ?? 1));
    for (let i = 1; i < sources.length; i++) {
      const source = ordered.at(i)!;
      const other = source.scoreOf(name);
      if (Number.isNaN(other)) continue search;
      score = aggregate(score, (counts ? 1 : other) * (weights?.[source.key] ?? 1));
    }
    result.add(score, name);
  }
}

function subtract({ sources }: Combination, result: Tally): void {
  const first = sources.at(0)!;
  for (first.start(); first.next();) {
    const name = first.name(member);
    if (!isInAnyOther(name, sources)) result.add(first.score, name);
  }
}

function isInAllOthers(name: Bytes, sources: Operands<Source>): boolean {
  for (let i = 1; i < sources.length; i++) if (!sources.at(i)!.has(name)) return false;
  return true;
}

function isInAnyOther(name: Bytes, sources: Operands<Source>): boolean {
  for (let i = 1; i < sources.length; i++) if (sources.at(i)!.has(name)) return true;
  return false;
}

function smallestFirst(sources: Operands<Source>): Operands<Source> {
  return bySize(sources, 1);
}

function orZero(score: number): number {
  return Number.isNaN(score) ? 0 : score;
}

function replyResult(call: Call, options: Options, make: Make): void {
  const combination = parse(call, 1, options);
  if (combination === null) return;
  withTally(call.keyspace, (result) => {
    make(combination, result);
    result.sort();
    const { reply } = call;
    const { withScores } = combination;
    const hasPairs = withScores && reply.protocol === 3;
    if (result.length > BRIEF_ELEMENTS_MAX) call.timeAlone();
    reply.array(withScores && !hasPairs ? 2 * result.length : result.length);
    for (let rank = 0; rank < result.length; rank++) {
      if (hasPairs) reply.array(2);
      reply.bulk(result.nameAt(rank));
      if (withScores) reply.double(result.scoreAt(rank));
    }
  });
}

function storeResult(call: Call, options: Options, make: Make): void {
  const combination = parse(call, 2, options);
  if (combination === null) return;
  const { changes } = call.node;
  withTally(call.keyspace, (result) => {
    make(combination, result);
    result.sort();
    storeDraft(call, 1, (draft) => draft.fill(result));
  });
  if (combination.namesCount && call.node.changes > changes) propagateStored(call, 1);
}

/**
 * Parses the arguments from `numkeys` (argument i) on; null after the error reply. Keys are looked up before the
 * options are parsed.
 */
function parse(call: Call, i: number, options: Options): Combination | null {
  const count = call.clampedInteger(i);
  if (Number.isNaN(count)) return null;
  if (count < 1) return call.failWith(null, noInputKey(replyName(call.spec)));
  if (count > call.argc - i - 1) return call.failWith(null, SYNTAX_ERROR);
  const sources = openAll(call, i + 1, count);
  if (sources === null) return null;
  const combination: Combination = {
    sources,
    weights: null,
    aggregate: sum,
    counts: false,
    namesCount: false,
    withScores: false,
    limit: 0,
  };
  for (let at = i + 1 + count; at < call.argc;) {
    const taken = parseOption(call, at, options, combination);
    if (taken === 0) return null;
    at += taken;
  }
  return combination;
}

/** Parses the option in argument i. Returns the number of its arguments, or 0 after the error reply. */
function parseOption(call: Call, i: number, options: Options, combination: Combination): number {
  const { sources } = combination;
  const left = call.argc - i;
  if (options.weights === true && left > sources.length && call.is(i, 'weights')) {
    const weights = (combination.weights = new Float64Array(sources.length));
    for (let index = 0; index < weights.length; index++) {
      weights[index] = parseDouble(call.arg(i + 1 + index));
      if (!Number.isNaN(weights[index])) continue;
      return call.failWith(0, BAD_WEIGHT);
    }
    return 1 + sources.length;
  }
  if (options.weights === true && left > 1 && call.is(i, 'aggregate')) {
    const aggregate = aggregateAt(call, i + 1);
    if (aggregate === null) return 0;
    combination.aggregate = aggregate;
    combination.counts = call.is(i + 1, 'count');
    combination.namesCount ||= combination.counts;
    return 2;
  }
  if (options.withScores === true && call.is(i, 'withscores')) {
    combination.withScores = true;
    return 1;
  }
  if (options.limit === true && left > 1 && call.is(i, 'limit')) {
    combination.limit = call.natural(i + 1, LIMIT_NEGATIVE);
    return Number.isNaN(combination.limit) ? 0 : 2;
  }
  return call.failWith(0, SYNTAX_ERROR);
}

function aggregateAt(call: Call, i: number): Aggregate | null {
  if (call.is(i, 'sum') || call.is(i, 'count')) return sum;
  if (call.is(i, 'min')) return least;
  if (call.is(i, 'max')) return greatest;
  return call.failWith(null, SYNTAX_ERROR);
}

/** Opens the sources under `count` keys, beginning with argument `first`; null after the error reply. */
function openAll(call: Call, first: number, count: number): Operands<Source> | null {
  const { sets, sortedSets, keyspace } = call;
  const records = count > CURSORS_MAX ? new Uint32Array(count) : null;
  const sources: Source[] = [];
  let setCount = 0;
  for (let i = first; i < first + count; i++) {
    const record = call.lookup(i);
    const type = record === 0 ? TYPE_SORTED_SET : keyspace.records.type(record);
    if (type !== TYPE_SORTED_SET && type !== TYPE_SET) return call.failWith(null, WRONG_TYPE);
    if (records !== null) {
      records[i - first] = record;
      continue;
    }
    const collection =
      type === TYPE_SET
        ? (sets[setCount++] ??= new MemberSet(keyspace))
        : (sortedSets[sources.length - setCount] ??= new SortedSet(keyspace));
    collection.open(call.database, call.arg(i), record);
    sources.push(new Source(collection, i - first));
  }
  return records === null ? sources : manySources(call, first, records);
}

function manySources(call: Call, first: number, records: Uint32Array): Operands<Source> {
  const { database, keyspace, sets, sortedSets } = call;
  while (sets.length < 2) sets.push(new MemberSet(keyspace));
  while (sortedSets.length < 2) sortedSets.push(new SortedSet(keyspace));
  return new ManyOperands(records.length, (key, cursor) => {
    const record = records[key];
    const collection = record !== 0 && keyspace.records.type(record) === TYPE_SET ? sets[cursor] : sortedSets[cursor];
    collection.open(database, call.arg(first + key), record);
    return new Source(collection, key);
  });
}

function noInputKey(name: string): string {
  return `ERR at least 1 input key is needed for '${name}' command`;
}
