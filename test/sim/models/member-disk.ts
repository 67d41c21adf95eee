/**
 * MemberDisk: the disk of a simulated machine that takes part in Raft, and the log on it.
 *
 * Most Raft seeds use a CrashingLog. The others use the real DiskLog, with small segments, on a SimulatedDisk. That
 * disk tears writes in progress, loses unsynced data, and can fail a sync and then lose the data of that sync. The
 * disk performs one operation at a time, each with a random delay. Its contents survive a crash of the process. A
 * power loss removes data that were not durable. RaftChecks sees everything that the node saves and loads.
 */
import { CacheError, Random } from '../../../src/base';
import { DiskLog, type LogStorage, type NodeId, type SavedLog } from '../../../src/raft';
import { CrashingLog } from './crashing-log';
import { SimulatedDisk } from '../../../src/testing/disk';
import type { CheckedNode, RaftChecks } from './raft/raft-checks';
import type { SimulatedMachine } from './simulated-machine';
import { Violation } from './violation';

/** The kind of disks in a simulation. */
export interface DiskPlan {
  readonly storage: 'crashing-log' | 'disk-log';
  /** A power loss keeps any subset of the unsynced changes to directories, not only the first ones. */
  readonly isHarshDisk: boolean;
  /** Mean duration of one operation. */
  readonly syncMeanMs: number;
}

/** The node that uses the disk. */
export interface DiskOwner {
  readonly id: NodeId;
  readonly machine: SimulatedMachine;
  /** The node in the current process. */
  checked(): CheckedNode;
  /** Called when a save starts. */
  saveStarted?(): void;
}

const DIRECTORY = '/data/raft';
const SEGMENT_BYTES_MAX = 2000;
const SEGMENT_NAME = /\d$/;

export class MemberDisk {
  syncMeanMs: number;
  /** Number of starts that cut off an incomplete record at the end of the last segment. */
  tornTails = 0;
  private readonly crashingLog: CrashingLog;
  private disk: SimulatedDisk;
  private isBusy = false;
  private name = '';

  constructor(
    private readonly owner: DiskOwner,
    readonly plan: DiskPlan,
    private readonly checks: RaftChecks,
    private readonly random: Random,
  ) {
    this.syncMeanMs = plan.syncMeanMs;
    this.crashingLog = new CrashingLog(random, (done) => this.sync(done));
    this.disk = new SimulatedDisk(this.draw(), { directories: ['/data'], isHarsh: plan.isHarshDisk });
  }

  /** Identifies the contents of the disk. Known after `open`. */
  get incarnation(): string {
    return this.name;
  }

  /** Opens the log for a process that starts now. @throws Violation C4: durable data are missing */
  open(): LogStorage {
    this.isBusy = false;
    if (this.plan.storage === 'crashing-log') {
      this.name = `disk-${this.owner.id}`;
      return this.watch(this.crashingLog.open());
    }
    // A process that failed left its lock and its open files behind. The next process needs a disk without them.
    this.crash('process');
    const options = { id: this.owner.id, random: this.draw(), segmentBytesMax: SEGMENT_BYTES_MAX };
    const log = new DiskLog(this.disk, DIRECTORY, options);
    const bytesBefore = this.lastSegmentBytes();
    const saved = this.load(log);
    this.name = log.incarnation;
    // A start that cuts nothing off adds a record, so a smaller file means a torn tail.
    for (const [path, bytes] of bytesBefore) if ((this.disk.size(path) ?? bytes) < bytes) this.tornTails++;
    return this.watch({
      load: () => saved,
      append: (...operation) => log.append(...operation),
      saveSnapshot: (...operation) => log.saveSnapshot(...operation),
      close: () => log.close(),
    });
  }

  /** Simulates a crash of the process or a power loss. */
  crash(kill: 'process' | 'power'): void {
    this.disk = this.disk.crash(this.draw(), kill);
  }

  /** Makes the next sync fail. The data of that sync are lost. */
  failNextSync(): void {
    this.disk.failNext('sync', 'EIO');
  }

  /** No fault of this disk may damage a log. A log that refuses to load has lost data that it reported as durable. */
  private load(log: DiskLog): SavedLog {
    try {
      return log.load();
    } catch (error) {
      if (error instanceof CacheError && error.code === 'BAD_LOG') throw new Violation('C4', error.message);
      throw error;
    }
  }

  private draw(): Random {
    return new Random(this.random.uint32());
  }

  /** The path and size of the last segment. Empty if there is no segment. */
  private lastSegmentBytes(): [path: string, bytes: number][] {
    const name = this.disk
      .list(DIRECTORY)
      .filter((each) => SEGMENT_NAME.test(each))
      .at(-1);
    if (name === undefined) return [];
    const path = `${DIRECTORY}/${name}`;
    return [[path, this.disk.size(path) ?? 0]];
  }

  private watch(storage: LogStorage): LogStorage {
    const { checks, owner } = this;
    const { id } = owner;
    return {
      load: () => {
        const saved = storage.load();
        checks.loaded(id, saved);
        return saved;
      },
      append: (hardState, entries, done) => {
        checks.saving(owner.checked(), entries);
        storage.append(hardState, entries, (error) => {
          if (error === null && entries.length > 0) checks.saved(id, entries[entries.length - 1].index);
          done(error);
        });
        this.began();
      },
      saveSnapshot: (snapshot, hardState, done) => {
        checks.savingSnapshot(id, snapshot);
        storage.saveSnapshot(snapshot, hardState, (error) => {
          if (error === null) checks.savedSnapshot(id);
          done(error);
        });
        this.began();
      },
      close: () => storage.close(),
    };
  }

  private began(): void {
    this.owner.saveStarted?.();
    this.work();
  }

  /** Performs the pending disk operations one after the other, each with its delay. */
  private work(): void {
    if (this.isBusy || this.disk.pendingOperations === 0) return;
    this.isBusy = true;
    this.sync(() => {
      this.isBusy = false;
      this.disk.runPending(1);
      this.work();
    });
  }

  private sync(done: () => void): void {
    const { machine } = this.owner;
    const { life } = machine;
    const delayMs = -this.syncMeanMs * Math.log(1 - this.random.fraction());
    machine.time.after(delayMs, () => {
      if (life === machine.life) machine.run(done);
    });
  }
}
