/**
 * RestartSequence: runs a data node several times on the same data, and checks after each start what it has loaded.
 *
 * The loaded state must be the state after some unit of the history. That unit must not be earlier than the
 * durability model allows for the worst crash since the last successful load. The history then continues from that
 * unit, and later units are removed.
 */
import type { Random } from '../../src/base';
import type { DiskOperation, SimulatedDisk } from '../../src/testing/disk';
import { History, type State } from './disk-history';
import { DiskLife, type TrialContext, type Values } from './disk-life';
import { DurabilityModel, type Kill, type Source } from './durability-model';
import { VirtualTime } from './disk-time';

interface Death {
  readonly kill: Kill;
  readonly atMs: number;
  /** Whether the disk was too slow for the guarantee of `everysec`. */
  readonly wasSlow: boolean;
}

const NO_DEATH: Death = { kill: 'process', atMs: Infinity, wasSlow: false };

export interface Begin {
  readonly values: Values;
  /** The machine crashes in this disk operation, counted from the start. */
  readonly dieIn?: number;
  /** Whether the start may fail because of the disk. */
  readonly mayFail?: boolean;
}

export class RestartSequence {
  readonly context: TrialContext;
  deaths = 0;
  /** For each power loss under "everysec" that lost acknowledged writes: the age of the oldest lost one, in ms. */
  readonly lostMs: number[] = [];
  private death: Death = NO_DEATH;

  constructor(
    private readonly random: Random,
    private disk: SimulatedDisk,
    source: Source,
  ) {
    this.context = { time: new VirtualTime(), history: new History(), durability: new DurabilityModel(), source };
  }

  /** Starts the next run. If the loaded state is wrong, the run has a `fault`. */
  async begin({ values, dieIn, mayFail = false }: Begin): Promise<DiskLife> {
    const life = new DiskLife(this.context, this.disk, this.random.uint32(), values);
    if (dieIn !== undefined) life.dieIn(dieIn);
    const { kill } = this.death;
    const isLost = kill === 'power' && this.context.durability.mayLackSyncedData;
    const state = await life.start([...(mayFail ? ['FILE_FAILED'] : []), ...(isLost ? ['BAD_AOF'] : [])]);
    if (state !== null) life.fault ??= this.compare(state, values);
    return life;
  }

  /** Makes the next disk operation of this kind fail. */
  failNext(operation: DiskOperation, errno: string): void {
    this.disk.failNext(operation, errno);
  }

  end(life: DiskLife, kill: Kill): void {
    const wasSlow = this.death.wasSlow || life.isDiskSlow;
    if (this.death === NO_DEATH || (kill === 'power' && this.death.kill === 'process')) {
      this.death = { kill, atMs: this.context.time.nowMs, wasSlow };
    }
    this.disk = life.die(this.random, kill);
    this.deaths++;
  }

  private compare(state: State, values: Values): string | null {
    const { history, durability, source, time } = this.context;
    const { kill, atMs, wasSlow } = this.death;
    this.death = NO_DEATH;
    if (source === 'rdb' && durability.isSaveStale) {
      history.restart(state);
      durability.continueFrom(history.last, source);
      return null;
    }
    const must = durability.mustFind(kill, source, atMs, wasSlow);
    const found = history.find(state, time.nowMs);
    if (found < must) {
      const wanted = history.stateAfter(Math.max(found, must));
      return (
        `after ${kill}, from ${source}: found unit ${found} of ${history.last}, but unit ${must} was promised\n` +
        differences(state, wanted)
      );
    }
    if (source === 'aof' && kill === 'power' && values['appendfsync'] === 'everysec' && !wasSlow) {
      const lostMs = durability.oldestLostMs(found, atMs);
      if (lostMs > 0) this.lostMs.push(lostMs);
    }
    history.cut(found);
    durability.continueFrom(found, source);
    return null;
  }
}

/** Describes the keys that differ between two states. */
function differences(found: State, wanted: State): string {
  const lines: string[] = [];
  for (const key of new Set([...found.keys(), ...wanted.keys()])) {
    const [a, b] = [found.get(key)?.text, wanted.get(key)?.text];
    if (a !== b) lines.push(`${JSON.stringify(key)} is ${a ?? 'missing'}, not ${b ?? 'missing'}`);
  }
  return lines.join('\n');
}
