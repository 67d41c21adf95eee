/**
 * ClusterNode: one member of a test cluster. It keeps its name, its port and its disk across restarts.
 */
import { Random, type Log, type TestClock, type World } from '../../base';
import type { ConfigNode } from '../../nodes/config';
import type { ProxyNode } from '../../nodes/proxy';
import type { DataNode } from '../../nodes/server';
import { SimulatedDisk } from '../disk';
import { HOST, urlOf } from '../runtime/endpoint';
import type { TestNetwork } from '../runtime/test-network';
import { TestProcess } from '../runtime/test-process';

export type AnyNode = ConfigNode | DataNode | ProxyNode;

export interface NodeContext {
  readonly network: TestNetwork;
  readonly clock: TestClock;
  readonly log: Log;
}

export class ClusterNode<Node extends AnyNode = AnyNode> {
  readonly host = HOST;
  /** The node of the current run. */
  node!: Node;
  runner: TestProcess;

  /** @internal */
  constructor(
    /** `config 1`, `server 1.2` (group and number) or `proxy 1`. */
    readonly name: string,
    readonly port: number,
    private readonly context: NodeContext,
    private readonly make: (world: World) => Node,
  ) {
    this.runner = this.processOn(new SimulatedDisk(new Random(1)));
  }

  get url(): string {
    return urlOf(this, this.node.settings);
  }

  get isRunning(): boolean {
    return this.runner.state === 'running';
  }

  reaches(other: ClusterNode): boolean {
    return this.isRunning && other.isRunning && !this.context.network.isCut(this.runner, other.runner);
  }

  start(): Promise<void> {
    if (this.runner.state === 'dead') this.runner = this.processOn(this.runner.disk!.crash(new Random(1), 'process'));
    this.node = this.make(this.runner.world);
    return this.node.start();
  }

  private processOn(disk: SimulatedDisk): TestProcess {
    const { clock, log, network } = this.context;
    return new TestProcess(this.name, network, clock, disk, (level, message) => log(level, `${this.name}: ${message}`));
  }
}
