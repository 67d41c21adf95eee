/**
 * Faults: what drills do to the nodes of this host, and until when.
 *
 * A fault is stored before it takes effect, and marked as over only after it was undone. The effects follow from the
 * stored faults and may be applied any number of times. So a new agent continues where the last one was killed.
 */
import { join } from 'node:path';
import { replaceFile, type World } from '../../base';
import { settingOf } from './node-settings';
import type { AgentCommand, Fault } from './protocol';
import { readState, writeState } from './state-files';
import type { SupervisedNode } from './supervised-node';

interface ActiveFault {
  readonly drill: string;
  readonly fault: Fault;
  readonly untilMs: number;
  /** `crash` and `freeze` hit only the process that ran at the beginning. */
  readonly targets: readonly { readonly node: string; readonly run: string }[];
}

interface FaultsRecord {
  readonly active: readonly ActiveFault[];
  /** The last drills that have ended. */
  readonly over: readonly string[];
}

const FAULT_FILE = 'faults.json';
const OVER_MAX = 256;

export class Faults {
  private record: FaultsRecord;
  private cancelTimer = (): void => {};

  constructor(
    private readonly world: World,
    private readonly path: string,
    private readonly nodes: ReadonlyMap<string, SupervisedNode>,
  ) {
    this.record = readState<FaultsRecord>(world.files, path) ?? { active: [], over: [] };
  }

  /** Resumes the faults of an earlier agent. */
  start(): void {
    this.record.active.forEach((fault) => this.apply(fault));
    this.endAtDeadline();
  }

  stop(): void {
    this.cancelTimer();
  }

  begin({ drill, nodes, fault, durationMs }: AgentCommand<'begin-fault'>): void {
    const { active, over } = this.record;
    if (over.includes(drill) || active.some((each) => each.drill === drill)) return;
    const targets = nodes.map((id) => {
      const node = this.nodes.get(id);
      if (node === undefined) throw new Error(`there is no node ${id}`);
      if (needsFile(fault) && settingOf(node.spec, 'fault-file') !== FAULT_FILE) {
        throw new Error(`the fault ${fault.kind} needs the setting 'fault-file ${FAULT_FILE}', which ${id} lacks`);
      }
      return { node: id, run: runOf(node) };
    });
    const begun = { drill, fault, targets, untilMs: this.world.clock.wallMs() + durationMs };
    const record = { active: [...active, begun], over };
    writeState(this.world.files, this.path, record);
    this.record = record;
    this.world.log(
      'warning',
      `Drill ${JSON.stringify(drill)}: ${fault.kind} of ${nodes.join(' ')} for ${durationMs} ms`,
    );
    this.endAtDeadline();
    this.apply(begun);
  }

  end(drill: string): void {
    const { active, over } = this.record;
    const ended = active.find((each) => each.drill === drill);
    this.record = {
      active: active.filter((each) => each !== ended),
      over: [...over.filter((each) => each !== drill), drill].slice(-OVER_MAX),
    };
    if (ended !== undefined) {
      this.apply(ended);
      this.world.log('notice', `Drill ${JSON.stringify(drill)} has ended`);
    }
    writeState(this.world.files, this.path, this.record);
  }

  keepsDown(node: SupervisedNode): boolean {
    return this.faultsOf(node).some(({ fault }) => fault.kind === 'kill');
  }

  private faultsOf(node: SupervisedNode): ActiveFault[] {
    return this.record.active.filter(({ fault, targets }) => {
      const isForOneRun = fault.kind === 'crash' || fault.kind === 'freeze';
      return targets.some((target) => target.node === node.spec.id && (!isForOneRun || target.run === runOf(node)));
    });
  }

  /** Brings the nodes of a fault that has begun or ended in line with all faults that are active. */
  private apply({ fault, targets }: ActiveFault): void {
    for (const node of targets.flatMap((target) => this.nodes.get(target.node) ?? [])) {
      const isActive = this.faultsOf(node).some((each) => each.fault.kind === fault.kind);
      if (needsFile(fault)) {
        this.writeFaultFile(node);
      } else if (fault.kind === 'freeze') {
        node.current?.signalGroup(isActive && !node.current.record.mustEnd ? 'SIGSTOP' : 'SIGCONT');
      } else if (isActive) {
        node.current?.killForDrill(fault.kind);
      } else if (fault.kind === 'kill') {
        node.resume();
      }
    }
  }

  private writeFaultFile(node: SupervisedNode): void {
    const faults = this.faultsOf(node).filter(({ fault }) => needsFile(fault));
    const path = join(node.directory, FAULT_FILE);
    if (faults.length === 0) return this.world.files.remove(path);
    const content = {
      untilMs: Math.max(...faults.map(({ untilMs }) => untilMs)),
      unreachable: faults.flatMap(({ fault }) => (fault.kind === 'partition' ? fault.addresses : [])),
      isDiskFull: faults.some(({ fault }) => fault.kind === 'disk-full'),
    };
    replaceFile(this.world.files, path, JSON.stringify(content));
  }

  private endAtDeadline(): void {
    const { clock, log, timers } = this.world;
    this.cancelTimer();
    if (this.record.active.length === 0) return;
    const firstMs = Math.min(...this.record.active.map(({ untilMs }) => untilMs));
    // The timer decides, so that a clock that is set back meanwhile does not prolong a fault.
    this.cancelTimer = timers.after(Math.max(0, firstMs - clock.wallMs()), () => {
      for (const { drill } of this.record.active.filter(({ untilMs }) => untilMs <= firstMs)) {
        try {
          this.end(drill);
        } catch (error) {
          log('warning', (error as Error).message);
        }
      }
      this.endAtDeadline();
    });
  }
}

function needsFile({ kind }: Fault): boolean {
  return kind === 'partition' || kind === 'disk-full';
}

function runOf({ current }: SupervisedNode): string {
  return current === null ? '' : `${current.record.pid} ${current.record.start}`;
}
