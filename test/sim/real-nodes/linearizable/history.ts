/**
 * History: what clients have asked of the keys of one hash tag, and what they were told. The stage `linearizable` and the
 * drill of that name share it. It knows nothing of the cluster, and excuses no loss.
 *
 * The keys are a register, a counter, a log and a queue. Each write has a unique value. A job is a transaction that appends
 * its value to the log and to the queue, and an order is one that appends it to the log and publishes it. After the final read, `judge` applies these rules:
 *
 * - lost: the log has each acknowledged value, and each job is in the queue unless a pop may have taken it, and could not put it back.
 * - linearizable: the checker accepts the register, the counter, and the length of the log.
 * - shown: a pop returns only jobs that the log has, and a subscriber hears only such orders.
 * - twice: no value is in the log twice, and no job is taken twice.
 * - late: a write with an unknown outcome does not run after a newer write of its client to that key was acknowledged.
 *
 * The checker is slow if many outcomes are unknown. Unique values avoid that: such a write has run if somebody has seen
 * it, and can otherwise be left out.
 */
import type { Reply } from '../../../../src/resp';
import { isLinearizable, type RegisterOperation } from '../../models/linearizability';
import { Violation } from '../../models/violation';
import type { Words } from '../script';
import { outcomeOf, type Outcome } from '../system/ledger';

const STEPS_MAX = 2_000_000;
const POP_SECONDS = 0.5;
/** It returns the former value, so a comparison that fails is a read. */
const COMPARE_AND_SET = `local old = redis.call('GET', KEYS[1])
  if (old or 'value-null') == 'value-' .. ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return old`;

type Key = 'register' | 'counter' | 'log' | 'queue';

interface Kind {
  readonly key: Key;
  readonly isRead?: true;
  readonly commands: (keys: Record<Key, string>, value: string, expected: number | null) => readonly Words[];
}

const KINDS = {
  get: { key: 'register', isRead: true, commands: ({ register }) => [['GET', register]] },
  set: { key: 'register', commands: ({ register }, value) => [['SET', register, value]] },
  'compare and set': {
    key: 'register',
    commands: ({ register }, value, expected) => [['EVAL', COMPARE_AND_SET, 1, register, String(expected), value]],
  },
  swap: {
    key: 'register',
    commands: ({ register }, value) => [['MULTI'], ['GET', register], ['SET', register, value], ['EXEC']],
  },
  count: { key: 'counter', isRead: true, commands: ({ counter }) => [['GET', counter]] },
  increment: { key: 'counter', commands: ({ counter }) => [['INCR', counter]] },
  length: { key: 'log', isRead: true, commands: ({ log }) => [['LLEN', log]] },
  append: { key: 'log', commands: ({ log }, value) => [['RPUSH', log, value]] },
  job: {
    key: 'log',
    commands: ({ log, queue }, value) => [['MULTI'], ['RPUSH', log, value], ['RPUSH', queue, value], ['EXEC']],
  },
  order: {
    key: 'log',
    commands: ({ log }, value) => [['MULTI'], ['RPUSH', log, value], ['PUBLISH', log, value], ['EXEC']],
  },
  pop: { key: 'queue', commands: ({ queue }) => [['BLPOP', queue, POP_SECONDS]] },
} satisfies Record<string, Kind>;
export type KindName = keyof typeof KINDS;

/** What each kind of client sends. */
export const ROLES = {
  writer: ['set', 'set', 'compare and set', 'swap', 'increment', 'append', 'append', 'job', 'order', 'get'],
  reader: ['get', 'get', 'count', 'length'],
  consumer: ['pop'],
} as const satisfies Record<string, readonly KindName[]>;
export type Role = keyof typeof ROLES;

export class Call {
  outcome: Outcome = 'unknown';
  /** When the client got the reply, or gave up. */
  endedMs = Infinity;
  /** The number in the reply: a value, a count or a length. */
  seen: number | null = null;
  readonly key: Key;
  readonly isRead: boolean;

  constructor(
    readonly kind: KindName,
    readonly client: string,
    readonly id: number,
    readonly expected: number | null,
    readonly commands: readonly Words[],
    readonly calledMs: number,
  ) {
    const { isRead, key }: Kind = KINDS[kind];
    this.key = key;
    this.isRead = isRead === true;
  }

  get isAcknowledged(): boolean {
    return this.outcome === 'acknowledged';
  }

  /** @param reply that of the last command. Without one, it is an error that begins with CLOSED. */
  end(reply: Reply, nowMs: number): void {
    const result = Array.isArray(reply) ? (reply[this.kind === 'pop' ? 1 : 0] as Reply) : reply;
    this.endedMs = nowMs;
    this.outcome = outcomeOf(result);
    if (this.isAcknowledged && this.kind !== 'set') this.seen = numberIn(result);
  }

  toString(): string {
    const times = `${this.calledMs.toFixed(1)} to ${this.endedMs.toFixed(1)} ms`;
    return `${this.kind} ${this.id} of ${this.client} (${times}, ${this.outcome}, saw ${this.seen})`;
  }
}

/** Whether the bytes of the older write were delayed where no server can prevent it. */
export type Excuse = (older: Call, newer: Call) => boolean;
/** Returns those of the missing jobs that these pops, whose outcomes are unknown, do not explain. */
export type JobExcuse = (missing: readonly Call[], pops: readonly Call[]) => readonly Call[];
const ANY_POP_MAY_LOSE: JobExcuse = (missing, pops) => missing.slice(pops.length);
type Step = RegisterOperation & { readonly call: Call };

export class History {
  readonly calls: Call[] = [];
  /** The ids of the orders that subscribers have heard on the channel. */
  readonly heard = new Set<number>();
  /** Their replies are for `judge`. All clients must have stopped before. */
  readonly finalReads: readonly Words[];
  private readonly keys: Record<Key, string>;
  private lastSeen: number | null = null;

  /** @param nextId returns numbers that no other history has */
  constructor(
    readonly tag: string,
    private readonly nextId: () => number,
  ) {
    const [register, counter, log, queue] = ['register', 'counter', 'log', 'queue'].map((key) => `{${tag}}${key}`);
    this.keys = { register, counter, log, queue };
    this.finalReads = [
      ['GET', register],
      ['GET', counter],
      ['LRANGE', log, 0, -1],
      ['LRANGE', queue, 0, -1],
    ];
  }

  get channel(): string {
    return this.keys.log;
  }

  begin(kind: KindName, client: string, nowMs: number): Call {
    const id = this.nextId();
    const commands = (KINDS[kind] as Kind).commands(this.keys, `value-${id}`, this.lastSeen);
    this.calls.push(new Call(kind, client, id, this.lastSeen, commands, nowMs));
    return this.calls.at(-1)!;
  }

  end(call: Call, reply: Reply, nowMs: number): void {
    call.end(reply, nowMs);
    if (call.key === 'register' && call.isAcknowledged) this.lastSeen = call.isRead ? call.seen : call.id;
  }

  /** Returns one violation for each value that is lost, shown, doubled or late, and for each key that is not linearizable. */
  judge(finalReplies: readonly Reply[], nowMs: number, isExcused: Excuse, unexplained = ANY_POP_MAY_LOSE): Violation[] {
    const [register, counter] = finalReplies;
    const [log, queue] = finalReplies.slice(2).map((list) => (list as Reply[]).map((value) => numberIn(value)!));
    this.begin('get', 'the final read', nowMs).end(register, nowMs);
    this.begin('count', 'the final read', nowMs).end(counter, nowMs);
    this.begin('length', 'the final read', nowMs).end(log.length, nowMs);
    const broken = {
      ...this.checkLists(log, queue, unexplained),
      linearizable: [this.registerSteps(), this.growthSteps('counter'), this.growthSteps('log')].flatMap(contradiction),
      late: this.lateWrites(log, isExcused),
    };
    return Object.entries(broken).flatMap(([rule, texts]) =>
      texts.map((text) => new Violation(rule, `{${this.tag}}: ${text}`)),
    );
  }

  private callsOf(key: Key): Call[] {
    return this.calls.filter((call) => call.key === key);
  }

  private checkLists(
    log: readonly number[],
    queue: readonly number[],
    unexplained: JobExcuse,
  ): Record<'lost' | 'shown' | 'twice', string[]> {
    const logged = new Set(log);
    const pops = this.callsOf('queue');
    const delivered = [...pops.flatMap(({ seen }) => seen ?? []), ...queue];
    const writes = this.callsOf('log').filter(({ isRead }) => !isRead);
    const lost = writes.filter(({ id, isAcknowledged }) => isAcknowledged && !logged.has(id));
    const missing = writes.filter(({ id, kind }) => kind === 'job' && logged.has(id) && !delivered.includes(id));
    const unknownPops = pops.filter(({ outcome }) => outcome === 'unknown');
    return {
      lost: [
        ...lost.map((call) => `the log lacks ${String(call)}`),
        ...unexplained(missing, unknownPops).map((call) => `nobody gets ${String(call)}`),
      ],
      shown: [
        ...delivered.filter((id) => !logged.has(id)).map((id) => `the queue had ${id}, which the log lacks`),
        ...[...this.heard].filter((id) => !logged.has(id)).map((id) => `a subscriber heard ${id}, which the log lacks`),
      ],
      twice: [
        ...repeatedIn(log).map((id) => `the log has ${id} twice`),
        ...repeatedIn(delivered).map((id) => `the queue delivers ${id} twice`),
      ],
    };
  }

  private registerSteps(): Step[] {
    const calls = this.callsOf('register');
    return calls.flatMap((call): Step[] => {
      const { calledMs: calledAt, endedMs, expected, id, kind, outcome, seen } = call;
      if (outcome === 'refused') return [];
      const witnesses = outcome === 'unknown' ? calls.filter((each) => each.seen === id) : [call];
      if (witnesses.length === 0) return [];
      const returnedAt = outcome === 'unknown' ? firstEndOf(witnesses, calledAt) : endedMs;
      const step = { call, calledAt, returnedAt, value: id, found: true };
      if (kind === 'compare and set' && (outcome === 'unknown' || seen === expected))
        return [{ ...step, does: 'cas', expected }];
      if (kind === 'set' || outcome === 'unknown') return [{ ...step, does: 'write' }];
      return [kind === 'swap' ? { ...step, does: 'cas', expected: seen } : { ...step, does: 'read', value: seen }];
    });
  }

  /** A write that returns n has changed n - 1 to n. The earliest writes with unknown outcomes get the numbers that are left. */
  private growthSteps(key: Key): Step[] {
    const calls = this.callsOf(key);
    const answered = calls.filter(({ isAcknowledged }) => isAcknowledged);
    const taken = new Set(answered.filter(({ isRead }) => !isRead).map(({ seen }) => seen));
    const left = Array.from({ length: calls.at(-1)!.seen ?? 0 }, (_, i) => i + 1).filter((each) => !taken.has(each));
    const stepOf = (call: Call, count: number, returnedAt: number): Step => ({
      call,
      does: call.isRead ? 'read' : 'cas',
      value: count === 0 ? null : count,
      expected: count === 1 ? null : count - 1,
      found: true,
      calledAt: call.calledMs,
      returnedAt,
    });
    const unknown = calls.filter(({ isRead, outcome }) => !isRead && outcome === 'unknown').slice(0, left.length);
    return [
      ...answered.map((call) => stepOf(call, call.seen ?? 0, call.endedMs)),
      ...unknown.map((call, i) => {
        const witnesses = answered.filter(({ seen }) => (seen ?? 0) >= left[i]);
        return stepOf(call, left[i], firstEndOf(witnesses, call.calledMs));
      }),
    ];
  }

  private lateWrites(log: readonly number[], isExcused: Excuse): string[] {
    const { calls } = this;
    const hasRunAfter = (older: Call, newer: Call): boolean =>
      older.key === 'log'
        ? log.includes(newer.id) && log.indexOf(older.id) > log.indexOf(newer.id)
        : calls.some(({ calledMs, key, seen }) => key === 'register' && seen === older.id && calledMs > newer.endedMs);
    const writes = calls.filter(({ isRead, key }) => !isRead && (key === 'log' || key === 'register'));
    return writes.flatMap((older, i) => {
      if (older.outcome !== 'unknown') return [];
      const newer = writes
        .slice(i)
        .find((each) => each.client === older.client && each.key === older.key && hasWritten(each));
      if (newer === undefined || !hasRunAfter(older, newer) || isExcused(older, newer)) return [];
      return `${String(older)} has run after ${String(newer)}`;
    });
  }
}

/** Like an application, a client repeats a write that has failed, and then looks at its result. */
export function followUpOf(last: Call | undefined, beforeLast: Call | undefined): KindName | null {
  if (last === undefined || last.isRead || last.kind === 'pop') return null;
  if (!last.isAcknowledged) return last.kind;
  return last.key === 'register' && beforeLast?.outcome === 'unknown' ? 'get' : null;
}

function hasWritten({ expected, isAcknowledged, kind, seen }: Call): boolean {
  return isAcknowledged && (kind !== 'compare and set' || seen === expected);
}

function numberIn(reply: Reply): number | null {
  return reply === null ? null : Number(String(reply).replace('value-', ''));
}

function firstEndOf(calls: readonly Call[], earliestMs: number): number {
  return Math.max(
    earliestMs,
    calls.reduce((firstMs, { endedMs }) => Math.min(firstMs, endedMs), Infinity),
  );
}

function repeatedIn(ids: readonly number[]): number[] {
  return [...ids].sort((a, b) => a - b).filter((id, i, sorted) => id === sorted[i - 1]);
}

/** Names the first reply that no order explains. The list is empty if the steps are linearizable. */
function contradiction(steps: readonly Step[]): string[] {
  const verdict = isLinearizable(steps, STEPS_MAX);
  if (verdict === true) return [];
  if (verdict === null) return [`the checker cannot decide about the ${steps[0].call.key}`];
  const byReturn = [...steps].sort((a, b) => a.returnedAt - b.returnedAt);
  let good = -1;
  let bad = byReturn.length - 1;
  while (bad - good > 1) {
    const middle = (good + bad) >> 1;
    const untilMs = byReturn[middle].returnedAt;
    const begun = steps.filter(({ calledAt }) => calledAt <= untilMs);
    const known = begun.map((step) => (step.returnedAt <= untilMs ? step : { ...step, returnedAt: Infinity }));
    if (isLinearizable(known, STEPS_MAX) === false) bad = middle;
    else good = middle;
  }
  return [`no order explains ${String(byReturn[bad].call)}`];
}
