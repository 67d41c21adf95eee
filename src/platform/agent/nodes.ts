/**
 * Nodes: all nodes of this host, and the commands that change them. Those for one node run one after another.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { World } from '../../base';
import { Faults } from './faults';
import { FormerFolders } from './former-folders';
import type { Installation } from './installation';
import { canListen } from './node-requests';
import { NAME_PATTERN, POLL_MS, type NodeSpec, type NodeTls } from './protocol';
import { SupervisedNode, type NodeHost } from './supervised-node';
import { Queues } from './queues';

const SYNC_BACKENDS_MS = 5000;
const TIDY_MS = 5000;
/** No node has this name. */
const TIDYING = '.former';

export class Nodes implements NodeHost {
  readonly queues = new Queues();
  readonly byId = new Map<string, SupervisedNode>();
  readonly faults: Faults;
  readonly former: FormerFolders;
  private readonly folder: string;
  private cancelTimers: (() => void)[] = [];

  constructor(
    readonly world: World,
    readonly installation: Installation,
    readonly changed: () => void,
  ) {
    this.folder = join(installation.directory, 'nodes');
    this.faults = new Faults(world, join(installation.directory, 'drills.json'), this.byId);
    this.former = new FormerFolders(world, installation.directory);
  }

  /** Adopts the nodes that run, and starts those that should. */
  start(): void {
    this.adopt();
    this.byId.forEach((node) => node.resume());
  }

  adopt(): void {
    const { files, timers } = this.world;
    files.makeDirectory(this.folder);
    files.syncDirectory(this.installation.directory);
    for (const id of files.list(this.folder).filter((name) => NAME_PATTERN.test(name))) {
      const node = SupervisedNode.load(this, id);
      if (node !== null) this.byId.set(id, node);
    }
    this.faults.start();
    this.cancelTimers = [
      timers.every(POLL_MS, () => this.byId.forEach((node) => this.inBackground(node, node.inspect()))),
      timers.every(SYNC_BACKENDS_MS, () => this.byId.forEach((node) => this.repairBackends(node))),
      timers.every(TIDY_MS, () => void this.queues.run(TIDYING, () => this.former.tidy())),
    ];
  }

  /** Stops supervising the nodes. Their processes keep running. */
  release(): void {
    this.cancelTimers.forEach((cancel) => cancel());
    this.faults.stop();
    this.byId.forEach((node) => node.release());
  }

  isKeptDown(node: SupervisedNode): boolean {
    return this.faults.keepsDown(node);
  }

  ensure(spec: NodeSpec): Promise<void> {
    return this.queues.run(spec.id, () => this.nodeFor(spec).ensure(spec));
  }

  restart(commandId: string, spec: NodeSpec): Promise<void> {
    return this.queues.run(spec.id, () => this.nodeFor(spec).restart(commandId, spec));
  }

  certify(id: string, tls: NodeTls): Promise<void> {
    return this.queues.run(id, async () => this.byId.get(id)?.certify(tls));
  }

  stop(id: string): Promise<void> {
    return this.queues.run(id, async () => this.byId.get(id)?.stop());
  }

  remove(id: string, setsAside = false): Promise<void> {
    return this.queues.run(id, async () => {
      await this.byId.get(id)?.kill();
      this.byId.delete(id);
      this.changed();
      // This is done for an unknown node too, whose removal may have been interrupted.
      if (setsAside) this.former.add(id, this.installation.directoryOf(id));
      await rm(this.installation.directoryOf(id), { recursive: true, force: true });
      this.world.files.syncDirectory(this.folder);
    });
  }

  purge(cluster: string): Promise<void> {
    const { directory } = this.installation;
    return this.queues.run(TIDYING, async () => {
      for (const name of this.world.files.list(directory))
        if (/^former-(.+)-server-\d+-\d{13,}$/.exec(name)?.[1] === cluster)
          await rm(join(directory, name), { recursive: true, force: true });
    });
  }

  /** Checks one port after another, because two checks of one port would disturb each other. */
  busyPorts(ports: readonly number[]): Promise<number[]> {
    return this.queues.run('', async () => {
      const busy: number[] = [];
      for (const port of ports) if (!(await canListen(this.installation.address, port))) busy.push(port);
      return busy;
    });
  }

  /** Does not wait for other commands: the log may tell why they take long. */
  lastLines(id: string, count: number): string {
    const node = this.byId.get(id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node.lastLines(count);
  }

  private nodeFor(spec: NodeSpec): SupervisedNode {
    this.installation.check(spec);
    return this.byId.getOrInsertComputed(spec.id, () => SupervisedNode.create(this, spec));
  }

  private repairBackends(node: SupervisedNode): void {
    const { spec, status } = node;
    if (spec.balancer?.engine !== 'haproxy' || status.state !== 'running' || this.queues.isBusy(spec.id)) return;
    const repair = this.queues.run(spec.id, () => this.installation.syncBackends(spec));
    this.inBackground(node, repair);
  }

  private inBackground({ spec }: SupervisedNode, work: Promise<void>): void {
    work.catch((error: Error) => this.world.log('warning', `Node ${spec.id}: ${error.message}`));
  }
}
