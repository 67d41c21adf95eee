/**
 * A master and its replica in one process with simulated time. Time passes only when the test advances it, and
 * deferred work runs when `settle` is called. Their link is real except for the network: it transfers bytes in
 * memory, and can be cut.
 *
 * A run of thousands of commands therefore takes milliseconds, and a failing run can be repeated from its seed.
 */
import { Random, realWorld } from '../../../src/base';
import type { Connection } from '../../../src/net';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { DirectClient } from '../../nodes/server/journaled';
import { VirtualTime } from '../../sim/virtual-time';

const RETRY_MS = 1100;

export class SimulatedPair {
  readonly master: DataNode;
  readonly replica: DataNode;
  private readonly time = new VirtualTime(1_700_000_000_000);
  private link: Connection | null = null;
  private clients = 0;

  constructor(seed: number, values: Readonly<Record<string, string | number>> = {}) {
    const make = (ownSeed: number): DataNode => {
      const settings = serverSettings();
      settings.assign({
        port: 0,
        save: '',
        'enable-debug-command': 'yes',
        'repl-diskless-sync-delay': 0,
        'repl-diskless-load': 'swapdb',
        ...values,
      });
      const clock = { wallMs: () => this.time.nowMs, monotonicMs: () => this.time.nowMs - 1_600_000_000_000 };
      return new DataNode(realWorld({ timers: this.time.timers, clock, random: new Random(ownSeed) }), settings);
    };
    this.master = make(seed);
    this.replica = make(seed + 1);
    this.replica.connectInMemory();
    this.replica.replication.replicaRole.connect = (_address, handler, opened) => {
      const end = this.master.connectInMemory();
      end.attach(handler);
      this.link = end.connection;
      opened(end.connection);
    };
    this.replica.replication.follow({ host: 'master', port: 1 });
    this.advance(RETRY_MS);
  }

  /** Makes a client of one of the nodes. */
  client(node: DataNode): DirectClient {
    return new DirectClient(node, 1000 + this.clients++);
  }

  settle(): void {
    this.time.run(0);
  }

  /** The clock jumps, and each timer that is due runs once. */
  advance(durationMs: number): void {
    this.time.freeze(durationMs);
    this.settle();
  }

  /** Closes the connection. The replica reconnects after a second and continues. */
  cutLink(): void {
    this.link?.destroy();
    this.settle();
  }

  /** Advances time until the replica has caught up and all keys that are due have expired. */
  catchUp(): void {
    for (let tries = 0; tries < 5; tries++) {
      this.advance(RETRY_MS);
      const { replicaRole: following } = this.replica.replication;
      if (following.isConnected && following.offset === this.master.replication.offset) return;
    }
    throw new Error('the replica does not catch up with its master');
  }

  async stop(): Promise<void> {
    const stopped = [this.replica.stop(), this.master.stop()];
    this.settle();
    await Promise.all(stopped);
  }
}
