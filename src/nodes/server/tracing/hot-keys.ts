/**
 * HotKeys: one measurement of HOTKEYS, from its START to its STOP. It finds the keys that cost the most time and bytes.
 *
 * The cost of a command is divided equally among its keys. The commands of a transaction count one by one, and a script
 * counts as a whole for the keys that it declares. Keys with the same name in different databases count as one, as in
 * Redis. Tracing calls this class only while it is active.
 */
import { stringOfBytes, type ProcessGauge, type World } from '../../../base';
import { findKeys, KeyPositions, type CommandSpec } from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import type { Session } from '../session';

/** A ranking has at most twice as many keys. */
const KEPT_KEYS = 1024;
/** Longer names are cut. */
const KEY_BYTES_MAX = 1024;

export interface HotKeysOptions {
  readonly metrics: ReadonlySet<'CPU' | 'NET'>;
  readonly count: number;
  /** It is 0 if only STOP ends the measurement. */
  readonly duration: number;
  /** One of so many commands is counted for its keys, with that weight. */
  readonly sample: number;
}

type Times = Readonly<Record<'ms' | 'userMs' | 'systemMs', number>>;

export class HotKeys {
  readonly startedAtMs: number;
  /** The rankings by microseconds and by bytes; null if that metric was not asked for. */
  readonly byTime: Ranking | null;
  readonly byBytes: Ranking | null;
  /** The costs of all commands, also of those without keys. */
  microseconds = 0;
  bytes = 0;
  /** The time that the counting itself has taken. */
  ownMs = 0;

  private readonly start: Times;
  private end: Times | null = null;
  /** When the running command began; null during the command that starts the measurement. */
  private commandStartMs: number | null = null;
  private repliedBefore = 0;
  private readonly keys = new KeyPositions();

  constructor(
    private readonly node: { readonly world: World; readonly processGauge: ProcessGauge },
    readonly options: HotKeysOptions,
  ) {
    this.byTime = options.metrics.has('CPU') ? new Ranking() : null;
    this.byBytes = options.metrics.has('NET') ? new Ranking() : null;
    this.startedAtMs = node.world.clock.wallMs();
    this.start = this.now();
  }

  get isActive(): boolean {
    return this.end === null;
  }

  /** The duration of the measurement, and the CPU time of the process in it. */
  get elapsed(): Times {
    const { start } = this;
    const { ms, userMs, systemMs } = this.end ?? this.now();
    return {
      ms: Math.min(ms - start.ms, this.durationMs),
      userMs: userMs - start.userMs,
      systemMs: systemMs - start.systemMs,
    };
  }

  stop(): void {
    this.end ??= this.now();
  }

  /** Only commands can see whether the duration is over, so the first one after it stops the measurement. */
  beforeCommand(session: Session): void {
    this.commandStartMs = this.node.world.clock.monotonicMs();
    this.repliedBefore = session.repliedBytes;
    if (this.commandStartMs - this.start.ms >= this.durationMs) this.stop();
  }

  /** @param isRetry whether the command was blocked, so that its request has been counted */
  afterCommand(session: Session, spec: CommandSpec, args: ReceivedCommand, isRetry: boolean): void {
    if (this.commandStartMs === null) return;
    const { clock, random } = this.node.world;
    const { sample } = this.options;
    const endMs = clock.monotonicMs();
    const microseconds = (endMs - this.commandStartMs) * 1000;
    const bytes =
      (isRetry ? 0 : args.commandEnd - args.commandStart) + Math.max(0, session.repliedBytes - this.repliedBefore);
    this.microseconds += microseconds;
    this.bytes += bytes;
    if (spec.family === 'pubsub' || (sample > 1 && random.below(sample) !== 0)) return;
    const count = findKeys(spec, args, this.keys);
    for (let i = 0; i < count; i++) {
      const at = this.keys.positions[i];
      const key = stringOfBytes(args.buffer, args.starts[at], Math.min(args.ends[at], args.starts[at] + KEY_BYTES_MAX));
      this.byTime?.add(key, (microseconds * sample) / count);
      this.byBytes?.add(key, (bytes * sample) / count);
    }
    this.ownMs += clock.monotonicMs() - endMs;
  }

  private get durationMs(): number {
    return this.options.duration * 1000 || Infinity;
  }

  private now(): Times {
    const { userMicroseconds, systemMicroseconds } = this.node.processGauge.cpu();
    return {
      ms: this.node.world.clock.monotonicMs(),
      userMs: userMicroseconds / 1000,
      systemMs: systemMicroseconds / 1000,
    };
  }
}

/**
 * The sums of the heaviest keys, in limited memory. When the table is full, its lighter half is dropped. A key that enters
 * later is credited with the most that it may have lost in this way, so that it can displace keys that were hot earlier.
 * The credit is not reported, so a sum is never too high. It lacks at most 1 / KEPT_KEYS of the total.
 */
export class Ranking {
  total = 0;
  private readonly entries = new Map<string, { sum: number; readonly credit: number }>();
  private credit = 0;

  add(key: string, amount: number): void {
    this.total += amount;
    const entry = this.entries.get(key);
    if (entry === undefined) this.entries.set(key, { sum: amount, credit: this.credit });
    else entry.sum += amount;
    if (this.entries.size === 2 * KEPT_KEYS) this.dropLighterHalf();
  }

  top(count: number): [key: string, sum: number][] {
    const sums = Array.from(this.entries, ([key, { sum }]): [string, number] => [key, Math.ceil(sum)]);
    return sums.sort((a, b) => b[1] - a[1]).slice(0, count);
  }

  private dropLighterHalf(): void {
    this.credit = Float64Array.from(this.entries.values(), ({ sum, credit }) => sum + credit).sort()[KEPT_KEYS];
    for (const [key, { sum, credit }] of this.entries) if (sum + credit <= this.credit) this.entries.delete(key);
  }
}
