/**
 * Real config servers on virtual time, as the pods of a StatefulSet: their settings never change, a name leads nowhere
 * for a while after each start, and the address of a stopped pod refuses nothing. The rules of safety are checked all
 * the time.
 */
import { assert, Random } from '../../../../src/base';
import { configMetrics, ConfigNode, configSettings, type ControlAnswer } from '../../../../src/nodes/config';
import { DiskCrash, SimulatedDisk } from '../../../../src/testing/disk';
import type { Network } from '../../../../src/net';
import { VirtualNetwork, type Host } from '../../../sim/virtual-network';
import { VirtualTime } from '../../../sim/virtual-time';

type Given = Parameters<ConfigNode['settings']['assign']>[0];
export type Style = 'by place' | 'numbered' | 'numbered with groups';

const STEP_MS = 5;

export class Pod {
  node!: ConfigNode;
  host!: Host;
  disk = new SimulatedDisk(new Random(1));
  isUp = false;
  readonly lines: string[] = [];
  /** When the name of this pod begins to resolve, for each other pod. */
  private readonly resolvesAtMs = new Map<Pod, number>();

  constructor(
    private readonly pods: Pods,
    readonly place: number,
    public given: Given,
  ) {}

  get name(): string {
    return `config-${this.place}`;
  }

  get isListening(): boolean {
    return this.isUp && this.node.addresses.length > 0;
  }

  get isReady(): boolean {
    return this.isUp && configMetrics(this.node).isReady();
  }

  start(): void {
    const { disk, name, pods } = this;
    const { all, network, random, time } = pods;
    const host = network.newHost(this.place, name);
    const { clock, timers } = host.machine;
    for (const other of all) this.resolvesAtMs.set(other, time.nowMs + random.fraction() * pods.staleMsMax);
    disk.onPending = () => void timers.after(5 * random.fraction(), () => disk.runPending(1));
    const connect: Network['connect'] = (address, ...rest) => {
      const target = all.find((pod) => 'host' in address && pod.name === address.host);
      if (target?.isUp && time.nowMs >= (target.resolvesAtMs.get(this) ?? 0)) host.connect(address, ...rest);
    };
    const world = {
      clock,
      // A timer for a remainder of rounding must let time pass.
      timers: { ...timers, after: (delayMs: number, task: () => void) => timers.after(delayMs + 0.001, task) },
      random: new Random(random.uint32()),
      files: disk,
      log: (_level: string, line: string) => void this.lines.push(`${time.nowMs.toFixed()} ${name}: ${line}`),
      network: { connect, listen: host.listen },
    };
    const settings = configSettings();
    settings.assign({ bind: [name], 'cluster-secret': 'secret', ...this.given });
    this.host = host;
    this.isUp = true;
    this.node = new ConfigNode(world, settings);
    this.node.on('failed', (error) => pods.caught(error));
    this.node.start().catch((error: Error) => pods.caught(error));
  }

  /** Ends the process, or cuts the power. */
  kill(): void {
    if (!this.isUp) return;
    const { random } = this.pods;
    const kind = random.below(2) === 0 ? 'power' : 'process';
    this.isUp = false;
    this.host.kill(kind);
    this.disk = this.disk.crash(random, kind);
  }

  loseDisk(): void {
    this.kill();
    this.disk = new SimulatedDisk(new Random(1));
  }
}

export class Pods {
  readonly time = new VirtualTime();
  readonly random: Random;
  readonly network: VirtualNetwork;
  readonly all: Pod[];
  staleMsMax = 0;
  private failure: Error | null = null;
  /** Things that can have only one value, such as the leader of a term. */
  private readonly facts = new Map<string, string>();
  private acknowledgedGroups: number[] = [];
  private lastGroup = 0;

  constructor(seed: number, style: Style, count = 3) {
    this.random = new Random(seed);
    this.network = new VirtualNetwork(this.time, this.random, 5);
    const places = Array.from({ length: count }, (_, i) => i + 1);
    const peers = places.map((place) => `${style === 'by place' ? '' : `${place}@`}config-${place}:16390`);
    const common = { peers, ...(style === 'numbered with groups' && { groups: 1 }) };
    this.all = places.map((id) => new Pod(this, id, style === 'by place' ? common : { ...common, id }));
  }

  get leader(): Pod | undefined {
    return this.all.find((pod) => pod.isListening && pod.node.plane.isLeader);
  }

  get numbers(): number[] {
    return this.all.map(({ node }) => node.plane.id);
  }

  any(): Pod {
    return this.all[this.random.below(this.all.length)];
  }

  /** Another cluster may be founded from now on. */
  forgetCluster(): void {
    this.facts.clear();
    this.acknowledgedGroups = [];
  }

  /** Requests a change, which must last if it is acknowledged. */
  write(): void {
    const group = ++this.lastGroup;
    this.request(`GROUP CREATE ${group}`, ({ kind }) => kind === 'value' && this.acknowledgedGroups.push(group));
  }

  async ask(command: string): Promise<void> {
    let isDone = false;
    this.request(command, ({ kind }) => (isDone = kind === 'value'));
    await this.until(() => isDone, command);
  }

  /** Starts what is stopped, and waits until exactly these pods vote, are ready, and have all changes. */
  async settle(): Promise<void> {
    const isWhole = ({ isReady, node: { plane } }: Pod): boolean =>
      isReady &&
      plane.voters.join() === this.numbers.sort((a, b) => a - b).join() &&
      this.acknowledgedGroups.every((group) => plane.state.view.group(group) != null);
    this.network.healAll();
    await this.until(() => {
      for (const pod of this.all) if (!pod.isUp) pod.start();
      return this.leader !== undefined && this.all.every(isWhole);
    }, 'a whole cluster');
  }

  async until(isSo: () => boolean, what: string, limitMs = 30_000): Promise<void> {
    for (let leftMs = limitMs; !isSo(); leftMs -= STEP_MS) {
      if (leftMs < 0) throw new Error([`no ${what}`, ...this.all.flatMap(({ lines }) => lines.slice(-12))].join('\n'));
      await this.run(STEP_MS);
    }
  }

  async run(durationMs: number): Promise<void> {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= STEP_MS) {
      // The start of a node continues in promises.
      await new Promise((resolve) => process.nextTick(resolve));
      try {
        this.time.run(STEP_MS);
      } catch (error) {
        this.caught(error as Error);
      }
      if (this.failure !== null) throw this.failure;
      for (const pod of this.all) if (pod.isListening) this.check(pod);
    }
  }

  /** Kills the pod whose disk has crashed. Any other error ends the test. */
  caught(error: Error): void {
    if (!(error instanceof DiskCrash)) this.failure ??= error;
    for (const pod of this.all) {
      try {
        pod.disk.list('.');
      } catch {
        pod.kill();
      }
    }
  }

  private request(command: string, done: (answer: ControlAnswer) => void): void {
    const { leader } = this;
    leader?.host.machine.timers.after(0, () => leader.node.plane.request(command.split(' '), 'test', done));
  }

  private check({ node: { plane } }: Pod): void {
    const { id, identity, raft, state } = plane;
    // A server that has voted or has heard a leader is past the first term.
    if (raft.term > 1) this.note(`the disk of number ${id}`, identity.incarnation);
    if (raft.isLeader) this.note(`the leader of term ${raft.term}`, identity.incarnation);
    if (state.clusterId !== '') this.note('the cluster', state.clusterId);
  }

  private note(what: string, value: string): void {
    assert((this.facts.get(what) ?? value) === value, `${what} does not change`);
    this.facts.set(what, value);
  }
}
