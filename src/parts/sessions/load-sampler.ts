/**
 * LoadSampler: a random sample of the last commands, from which the hot keys and the load by user, client, command and prefix
 * are estimated.
 *
 * Each command is sampled where its client is connected, because only that node knows who has sent it: a proxy samples its
 * clients, and a data node those that have come without a proxy. So the estimates of all nodes add up to the whole load.
 *
 * A command that is not sampled costs one decrement. Each command has the same chance, one in `period`, and then stands for
 * that many. So the period can change at any time without bias. It follows the load, and under a light load it is 1.
 */
import Denque from 'denque';
import { ascii, decodeUtf8, groupBy, Random, stringOfBytes, sum, type Clock } from '../../base';
import { findKeys, FLAG_ADMIN, FLAG_READONLY, hostIn, KeyPositions } from '../../commands';
import type { CallSession, CommandSpec } from '../../commands';
import type { ReceivedCommand } from '../../resp';
import { crc32 } from '../../slots';

export const LOAD_TICK_MS = 1000;
/** With fewer samples, a high rate may be chance. */
export const HOT_SAMPLES_MIN = 4;
/** Longer keys are cut. */
export const HOT_KEY_BYTES_MAX = 512;
export const NAME_CHARS_MAX = 100;
const HOT_KEYS_IN_METRICS = 20;

const KEPT = { ms: 5000, samples: 2000 };
/** So many commands per second are sampled at least. A key with 2 % of the load then has about 10 of the kept samples. */
const SAMPLES_PER_SECOND = 100;
/** More samples than those are taken only from this period on, so that they cost little for each command. */
const CHEAP_PERIOD = 32;
/** After a sudden rise of the load, the period doubles each time that so many further samples are taken. */
const SAMPLES_PER_DOUBLING = 16;
/** It keeps the countdown a small integer, also in a node that runs no timers. */
const PERIOD_MAX = 2 ** 20;

/** All texts have one character per byte. */
export interface Sample {
  readonly atMs: number;
  /** The number of commands that it stands for. */
  readonly weight: number;
  readonly spec: CommandSpec;
  readonly user: string;
  readonly name: string;
  readonly address: string;
  readonly database: number;
  /** One of the command's keys, chosen at random; null if it has none. */
  readonly key: string | null;
  readonly keyCount: number;
  readonly requestBytes: number;
  /** The caller adds them when it knows them. */
  replyBytes: number;
}

/** What some commands have in common, with their rates per second. All texts have one character per byte. */
export interface LoadRow {
  readonly name: string;
  /** That of a key; else 0. */
  readonly database: number;
  readonly requests: number;
  readonly writes: number;
  /** Of requests and replies. */
  readonly bytes: number;
  /** Of the requests that write. */
  readonly writtenBytes: number;
  readonly samples: number;
  /** Who sends the most of them. A client without a name is known by its host. */
  readonly user: string;
  readonly client: string;
}

export class LoadSampler {
  /** Callers decrement it for each command, and call `sample` at 0. */
  countdown = 1;
  private period = 1;
  private readonly samples = new Denque<Sample>();
  /** The samples since the last tick, and the commands that they stand for. */
  private taken = 0;
  private counted = 0;
  private tickMs: number;
  /** A generator of its own leaves the random numbers of the node independent of the load. */
  private readonly random = new Random(1);
  private readonly positions = new KeyPositions();

  /** @param samplesPerSecondMax a higher rate finds a new hot key sooner */
  constructor(
    private readonly clock: Clock,
    private readonly samplesPerSecondMax = SAMPLES_PER_SECOND,
  ) {
    this.tickMs = clock.monotonicMs();
  }

  /** Returns null for a command that is no load of an application. */
  sample(session: CallSession, database: number, spec: CommandSpec, args: ReceivedCommand): Sample | null {
    const { period: weight, positions, samples } = this;
    this.skip();
    if ((spec.flags & FLAG_ADMIN) !== 0 || spec.name === 'PROXY CARD' || !session.authenticated) return null;
    const keyCount = Math.max(0, findKeys(spec, args, positions));
    const at = keyCount === 0 ? 0 : positions.positions[this.random.below(keyCount)];
    const start = args.starts[at];
    const sample: Sample = {
      atMs: this.clock.monotonicMs(),
      weight,
      spec,
      user: session.user?.name ?? 'default',
      name: session.name,
      address: session.connection.remoteAddress,
      database,
      key: at === 0 ? null : stringOfBytes(args.buffer, start, Math.min(args.ends[at], start + HOT_KEY_BYTES_MAX)),
      keyCount,
      requestBytes: args.commandEnd - args.commandStart,
      replyBytes: 0,
    };
    if (samples.push(sample) > KEPT.samples) samples.shift();
    return sample;
  }

  /** Takes the place of `sample` for a command that is to be left out. */
  skip(): void {
    const { period } = this;
    const takenMax = 2 * (period < CHEAP_PERIOD ? SAMPLES_PER_SECOND : this.samplesPerSecondMax);
    this.counted += period;
    this.taken++;
    this.setPeriod(this.taken > takenMax && this.taken % SAMPLES_PER_DOUBLING === 0 ? 2 * period : period);
  }

  /** Must be called every LOAD_TICK_MS. */
  tick(): void {
    const { samples } = this;
    const nowMs = this.clock.monotonicMs();
    const rate = (1000 * this.counted) / Math.max(1, nowMs - this.tickMs);
    const wanted = Math.min(Math.max(SAMPLES_PER_SECOND, rate / CHEAP_PERIOD), this.samplesPerSecondMax);
    this.setPeriod(Math.max(1, Math.round(rate / wanted)));
    this.taken = 0;
    this.counted = 0;
    this.tickMs = nowMs;
    while (!samples.isEmpty() && samples.peekFront()!.atMs < nowMs - KEPT.ms) samples.shift();
  }

  /** The load of the last `withinMs`, by one of the names that `namesOf` gives each command, or by several. */
  rows(namesOf: (sample: Sample) => readonly string[], withinMs = KEPT.ms): LoadRow[] {
    const nowMs = this.clock.monotonicMs();
    const recent = this.samples.toArray().filter(({ atMs }) => atMs >= nowMs - withinMs);
    // A load that has just begun has its full rate, but a single command is no load of thousands per second.
    const seconds = Math.max(Math.min(withinMs, LOAD_TICK_MS), nowMs - (recent.at(0)?.atMs ?? nowMs)) / 1000;
    const byKey = namesOf === keyOf;
    return mergeRows(recent.flatMap((each) => namesOf(each).map((name) => rowOf(each, name, byKey, seconds))));
  }

  /** The keys with the most requests come first. */
  keys(withinMs?: number): LoadRow[] {
    return this.rows(keyOf, withinMs);
  }

  /** For a metrics port, which has no password. @param showsKeys whether a key is shown instead of its CRC-32 */
  hotKeyRates(rateMin: number, showsKeys: boolean): [key: string, requests: number][] {
    return this.keys()
      .filter(({ requests, samples }) => requests >= rateMin && samples >= HOT_SAMPLES_MIN)
      .slice(0, HOT_KEYS_IN_METRICS)
      .map(({ name, requests }) => [
        showsKeys ? decodeUtf8(name) : (crc32(ascii(name), 0, name.length) >>> 0).toString(16),
        Math.round(requests),
      ]);
  }

  /** The distance to the next sample has a geometric distribution, so it can be drawn anew at any time. */
  private setPeriod(period: number): void {
    this.period = Math.min(period, PERIOD_MAX);
    this.countdown = (1 + Math.log1p(-this.random.fraction()) / Math.log1p(-1 / this.period)) | 0;
  }
}

/** Adds up the rows with the same name. Those with the most requests come first. */
export function mergeRows(rows: readonly LoadRow[]): LoadRow[] {
  return Array.from(groupBy(rows, ({ database, name }) => `${database} ${name}`).values(), (all): LoadRow => {
    if (all.length === 1) return all[0];
    const senders = [...groupBy(all, ({ client, user }) => `${user} ${client}`).values()];
    const [[busiest]] = senders.sort((a, b) => totalOf(b, 'requests') - totalOf(a, 'requests'));
    return {
      ...busiest,
      requests: totalOf(all, 'requests'),
      writes: totalOf(all, 'writes'),
      bytes: totalOf(all, 'bytes'),
      writtenBytes: totalOf(all, 'writtenBytes'),
      samples: totalOf(all, 'samples'),
    };
  }).sort((a, b) => b.requests - a.requests);
}

export function clientOf({ address, name }: Sample): string {
  return name.slice(0, NAME_CHARS_MAX) || hostIn(address);
}

function keyOf({ key }: Sample): string[] {
  return key === null ? [] : [key];
}

function rowOf(sample: Sample, name: string, isKey: boolean, seconds: number): LoadRow {
  const { database, keyCount, replyBytes, requestBytes, spec, user, weight } = sample;
  const rate = weight / seconds;
  // The chosen key stands for all keys of its command.
  const requests = isKey ? rate * keyCount : rate;
  const writes = keyCount > 0 && (spec.flags & FLAG_READONLY) === 0;
  return {
    name,
    database: isKey ? database : 0,
    requests,
    writes: writes ? requests : 0,
    bytes: rate * (requestBytes + replyBytes),
    writtenBytes: writes ? rate * requestBytes : 0,
    samples: 1,
    user: user.slice(0, NAME_CHARS_MAX),
    client: clientOf(sample),
  };
}

function totalOf(rows: readonly LoadRow[], field: Exclude<keyof LoadRow, 'name' | 'user' | 'client'>): number {
  return sum(rows, (row) => row[field]);
}
