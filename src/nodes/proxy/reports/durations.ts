/**
 * How long commands waited for a server, from the turn that sent them to the turn that read the reply.
 */
import Denque from 'denque';
import { commands, FLAG_READONLY, type CommandSpec } from '../../../commands';
import { Histogram } from '../../../parts/metrics';

export const COMMAND_CLASSES = ['read', 'write', 'script', 'admin'] as const;
const ADMIN = COMMAND_CLASSES.indexOf('admin');
const CLASS_BY_ID = Uint8Array.from(commands.all, (spec) => COMMAND_CLASSES.indexOf(classOf(spec)));

function classOf({ family, flags, isWrite, name }: CommandSpec): (typeof COMMAND_CLASSES)[number] {
  if (family === 'scripting') return 'script';
  if (isWrite || name === 'EXEC' || name.endsWith('PUBLISH')) return 'write';
  return (flags & FLAG_READONLY) === 0 ? 'admin' : 'read';
}

export class Durations {
  readonly histogram = new Histogram();
  totalMs = 0;

  static sumOf(all: readonly Durations[]): Durations {
    const sum = new Durations();
    for (const { histogram, totalMs } of all) {
      sum.histogram.add(histogram);
      sum.totalMs += totalMs;
    }
    return sum;
  }
}

/** Times the commands of one connection. */
export class CommandTimer {
  private readonly classesInFlight = new Denque<number>();

  constructor(private readonly byClass: readonly Durations[]) {}

  /** @param spec null for a command of the proxy itself */
  sent(spec: CommandSpec | null): void {
    this.classesInFlight.push(spec === null ? ADMIN : CLASS_BY_ID[spec.id]);
  }

  answered(count: number, durationMs: number): void {
    const bucket = Histogram.bucketOf(durationMs * 1000);
    for (let i = 0; i < count; i++) {
      const durations = this.byClass[this.classesInFlight.shift() ?? ADMIN];
      durations.histogram.counts[bucket]++;
      durations.totalMs += durationMs;
    }
  }
}
