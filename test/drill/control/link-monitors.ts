/**
 * Link monitors: evidence that a link was broken, and that others were not. One process in each zone sends a
 * datagram to each of the others every ten milliseconds, and records when datagrams arrive.
 *
 * They use datagrams because TCP cannot test one direction alone: its acknowledgements need both. A link that a
 * fault blocks must be silent from shortly after the fault until the repair. Datagrams must arrive over all
 * other links.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { machineOffsetMs, ZoneProcess, type ZoneWork } from './zone-process';
import type { Zone } from '../../harness/zones';

export const LINK_MONITOR = 'zone-link-monitor';

const PORT = 7399;
const EVERY_MS = 10;
/**
 * Datagrams that arrived before the fault may be processed this much later, when the receiving process is
 * scheduled.
 */
const GRACE_MS = 250;
/** The minimum share of datagrams that must arrive over a working link. It is low because the machine may be busy. */
const HEARD_SHARE_MIN = 0.2;

/** Arrival times of datagrams, by the sending host. */
type Heard = Readonly<Record<string, readonly number[]>>;

/** The work of the process. Its arguments are its own host and those of the others. */
export const monitorLinks: ZoneWork = async ([host, ...others]) => {
  const heard: Record<string, number[]> = Object.fromEntries(others.map((other) => [other, []]));
  const socket = createSocket('udp4');
  socket.on('message', (_bytes, { address }) => heard[address]?.push(performance.now()));
  socket.bind(PORT, host);
  await once(socket, 'listening');
  const timer = setInterval(() => {
    // Errors are expected while the network is broken.
    for (const other of others) socket.send('', PORT, other, () => undefined);
  }, EVERY_MS);
  return () => {
    clearInterval(timer);
    socket.close();
    const offsetMs = machineOffsetMs();
    const records = Object.entries(heard).map(([other, times]) => [other, times.map((ms) => ms + offsetMs)] as const);
    return Promise.resolve(Object.fromEntries(records));
  };
};

/** One direction of the link between two zones. */
export type Direction = readonly [from: Zone, to: Zone];

export class LinkMonitors {
  private readonly heard = new Map<Zone, Heard>();

  private constructor(private readonly processes: ReadonlyMap<Zone, ZoneProcess>) {}

  /** Starts a monitor in each zone. Resolves when all listen. */
  static async begin(zones: readonly Zone[]): Promise<LinkMonitors> {
    const started = zones.map(async (zone) => {
      const others = zones.filter((each) => each !== zone).map(({ host }) => host);
      return [zone, await ZoneProcess.start(zone, LINK_MONITOR, [zone.host, ...others])] as const;
    });
    return new LinkMonitors(new Map(await Promise.all(started)));
  }

  /** Ends the monitors and collects their records. The other methods need them. */
  async end(): Promise<void> {
    for (const [zone, process] of this.processes) this.heard.set(zone, (await process.end()) as Heard);
  }

  /** Returns the directions that were open although they should have been blocked in this period. */
  notBlocked(ways: readonly Direction[], fromMs: number, untilMs: number): string[] {
    return ways.flatMap(([from, to]) => {
      const count = this.arrived([from, to], fromMs + GRACE_MS, untilMs).length;
      return count === 0 ? [] : [`${count} datagrams from ${from.host} arrived at ${to.host} over a blocked link`];
    });
  }

  /** Returns the directions that were blocked although they should have been open in this period. */
  notOpen(ways: readonly Direction[], fromMs: number, untilMs: number): string[] {
    const due = (untilMs - fromMs) / EVERY_MS;
    return ways.flatMap(([from, to]) => {
      const count = this.arrived([from, to], fromMs, untilMs).length;
      return count >= due * HEARD_SHARE_MIN
        ? []
        : [
            `only ${count} of ${due.toFixed(0)} datagrams from ${from.host} to ${to.host} arrived: the link should have worked`,
          ];
    });
  }

  /** Counts the pauses of at least `leastMs` in one direction. */
  countSilences(way: Direction, leastMs: number, fromMs: number, untilMs: number): number {
    const times = [fromMs, ...this.arrived(way, fromMs, untilMs), untilMs];
    return times.filter((ms, i) => i > 0 && ms - times[i - 1] >= leastMs).length;
  }

  private arrived([from, to]: Direction, fromMs: number, untilMs: number): number[] {
    const offsetMs = machineOffsetMs();
    const times = this.heard.get(to)![from.host].map((ms) => ms - offsetMs);
    return times.filter((ms) => ms >= fromMs && ms < untilMs);
  }
}

/** Returns both directions between two zones. */
export function between(one: Zone, other: Zone): Direction[] {
  return [
    [one, other],
    [other, one],
  ];
}
