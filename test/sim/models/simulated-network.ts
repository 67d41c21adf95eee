/**
 * SimulatedNetwork: the links between the machines, with delays and faults.
 *
 * Any two machines have one link for each direction. A message on a link arrives after a random delay (a minimum plus
 * an exponentially distributed part, so messages can overtake each other). It can also arrive twice or get lost. A
 * link can be cut; messages in transit are then lost. A link can be clogged; messages then arrive together, after the
 * clog has ended. Each direction is cut separately, because one-way failures also happen in real switches. The owner
 * of the simulation decides which links are cut, and when.
 *
 * simulated-tcp.ts simulates TCP connections over this network.
 */
import type { Random } from '../../../src/base';
import type { SimulatedMachine } from './simulated-machine';
import type { SimulatedTime } from './simulated-time';

/** The quality of the network. It applies until the simulation sets another one. */
export interface NetworkWeather {
  /** Minimum delay, and mean of the random delay that is added, ms. */
  readonly delayMinMs: number;
  readonly delayMeanMs: number;
  /** Probabilities, per message. */
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** Probability of a very late message: up to `STRAGGLING_MS_MAX` late. */
  readonly straggleRate: number;
}

export const FAIR_WEATHER: NetworkWeather = {
  delayMinMs: 0.2,
  delayMeanMs: 0.3,
  lossRate: 0,
  duplicateRate: 0,
  straggleRate: 0,
};

const STRAGGLING_MS_MAX = 1500;

export class SimulatedNetwork {
  weather: NetworkWeather = FAIR_WEATHER;
  /** Messages lost because of a cut, since the beginning. A cut that loses no message had no effect. */
  messagesCut = 0;
  private readonly isCutFrom = new Map<number, Set<number>>();
  private readonly clogged = new Map<number, number>();

  constructor(
    readonly time: SimulatedTime,
    private readonly random: Random,
  ) {}

  /** Sends a message. `arrive` is called in a turn of the other machine: once, twice, late, or never. */
  send(from: SimulatedMachine, to: SimulatedMachine, arrive: () => void): void {
    const { lossRate, duplicateRate } = this.weather;
    if (lossRate > 0 && this.random.fraction() < lossRate) return;
    this.carry(from, to, arrive);
    if (duplicateRate > 0 && this.random.fraction() < duplicateRate) this.carry(from, to, arrive);
  }

  /** The delay of a message that is sent on this link now, ms. */
  delayMs(from: number, to: number): number {
    const { delayMinMs, delayMeanMs } = this.weather;
    const clogMs = Math.max(0, (this.clogged.get(linkOf(from, to)) ?? 0) - this.time.nowMs);
    return clogMs + delayMinMs - delayMeanMs * Math.log(1 - this.random.fraction());
  }

  isCut(from: number, to: number): boolean {
    return this.isCutFrom.get(from)?.has(to) === true;
  }

  /** Cuts one direction. The other direction does not change. */
  cut(from: number, to: number): void {
    if (from === to) return;
    let targets = this.isCutFrom.get(from);
    if (targets === undefined) this.isCutFrom.set(from, (targets = new Set()));
    targets.add(to);
  }

  mend(from: number, to: number): void {
    this.isCutFrom.get(from)?.delete(to);
  }

  /**
   * Delays messages on this link until `durationMs` from now. Each message arrives after that, plus its usual delay.
   */
  clog(from: number, to: number, durationMs: number): void {
    this.clogged.set(linkOf(from, to), this.time.nowMs + durationMs);
  }

  /** Repairs all links. */
  healAll(): void {
    this.isCutFrom.clear();
    this.clogged.clear();
  }

  private carry(from: SimulatedMachine, to: SimulatedMachine, arrive: () => void): void {
    const { life } = to;
    const { straggleRate } = this.weather;
    const isLate = straggleRate > 0 && this.random.fraction() < straggleRate;
    const lateMs = isLate ? this.random.fraction() * STRAGGLING_MS_MAX : 0;
    this.time.after(lateMs + this.delayMs(from.index, to.index), () => {
      if (this.isCut(from.index, to.index)) this.messagesCut++;
      else if (life === to.life) to.run(arrive);
    });
  }
}

function linkOf(from: number, to: number): number {
  return from * 1024 + to;
}
