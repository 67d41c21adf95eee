/**
 * A data node that is managed by fake config servers, on a virtual clock. The test sets the duty in their answers, and
 * advances the time.
 */
import { Random, type World } from '../../../src/base';
import type { SimulatedDisk } from '../../../src/testing/disk';
import type { Reply } from '../../../src/resp';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { SLOT_COUNT } from '../../../src/slots';
import { memoryClient } from '../../harness/memory-client';
import { fakeConfigServers, VirtualTime, type FakeServer } from '../../parts/views/virtual';

export const LEASE_MS = 800;

/** The answer of the config servers to renewals. Fields that are not given keep their values. */
export interface LeaseReply {
  leaseMs: number;
  view: number;
  duty: string;
  group: number;
  epoch: number;
  host: string;
  port: number;
  stream: string;
  offset: number;
  cluster?: string;
}

const DEFAULT_REPLY: LeaseReply = {
  leaseMs: 0,
  view: 1,
  duty: 'wait',
  group: 1,
  epoch: 1,
  host: '',
  port: 0,
  stream: '',
  offset: -1,
};

/** Fake config servers that all give the same answers. */
export class FakeControlPlane {
  private orders = DEFAULT_REPLY;

  constructor(readonly servers: readonly FakeServer[]) {
    this.say({});
  }

  say(orders: Partial<LeaseReply>): void {
    this.orders = { ...this.orders, ...orders };
    const { leaseMs, view, duty, group, epoch, host, port, stream, offset, cluster } = this.orders;
    const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
    const whole = (value: number): string => `:${value}\r\n`;
    const parts = [whole(leaseMs), whole(view), bulk(duty), whole(group), whole(epoch), bulk(host), whole(port)];
    parts.push(bulk(stream), whole(offset), ...(cluster === undefined ? [] : [bulk(cluster)]));
    for (const server of this.servers) server.renewal = `*${parts.length}\r\n${parts.join('')}`;
  }

  /** Sends a view with the group of the answers. Its members have these node ids and ports from 7000; the first is master. */
  publish(nodes: readonly (string | undefined)[], state = 'serving'): void {
    const { cluster, epoch, group, view } = this.orders;
    const members = nodes.map((node, at) => ({
      host: '127.0.0.1',
      port: 7000 + at,
      zone: '',
      role: at === 0 ? 'master' : 'replica',
      node,
    }));
    const parts = {
      cluster,
      groups: [{ id: group, epoch, state, engine: 'slotcache', members }],
      slots: [[0, SLOT_COUNT - 1, group]],
    };
    for (const session of this.servers.flatMap(({ sessions }) => sessions)) session.push(view, parts);
  }

  serve(view = 1, epoch = 1): void {
    this.say({ duty: 'serve', leaseMs: LEASE_MS, view, epoch });
  }

  follow(port: number, view: number, epoch: number, stream = '', offset = -1): void {
    this.say({ duty: 'follow', leaseMs: 0, host: '127.0.0.1', port, view, epoch, stream, offset });
  }

  /** The config servers stop answering. */
  stopAnswering(): void {
    for (const server of this.servers) server.state = 'silent';
  }

  answerAgain(): void {
    for (const server of this.servers) server.state = 'up';
  }
}

/** The state of a command that was sent. */
export interface Outcome {
  reply: Reply | Error | undefined;
}

/** Settings that make a node managed by the three servers of `fakeConfigServers`. */
export const MANAGED = { save: '', port: '0', 'config-servers': 'config1:6390 config2:6390 config3:6390' };

export class ManagedNode {
  private static runs = 0;
  readonly time = new VirtualTime();
  readonly world: World;
  readonly node: DataNode;
  readonly config: FakeControlPlane;

  private constructor(settings: Readonly<Record<string, string>>, disk?: SimulatedDisk) {
    const table = serverSettings();
    table.assign({ ...MANAGED, ...settings });
    const { connect, servers } = fakeConfigServers(this.time);
    this.config = new FakeControlPlane(servers);
    this.world = Object.assign(this.time.world, disk && { files: disk, random: new Random(++ManagedNode.runs) });
    if (disk !== undefined) disk.onPending = () => queueMicrotask(() => void disk.runPending(1));
    this.node = new DataNode(this.world, table);
    this.node.controlPlane!.connect = connect;
    // The master does not exist: only the role matters here.
    this.node.replication.replicaRole.connect = () => undefined;
  }

  static async start(
    settings: Readonly<Record<string, string>> = {},
    disk?: SimulatedDisk,
    isCutOff = false,
  ): Promise<ManagedNode> {
    const managed = new ManagedNode(settings, disk);
    if (isCutOff) managed.config.stopAnswering();
    const started = managed.node.start();
    started.catch(() => undefined);
    for (let i = 0; i < 20; i++) {
      await settled();
      managed.time.pass(1);
    }
    await started;
    managed.time.pass(50);
    return managed;
  }

  /** A node with the duty `serve`. */
  static async master(settings: Readonly<Record<string, string>> = {}): Promise<ManagedNode> {
    const managed = await ManagedNode.start(settings);
    managed.config.serve();
    managed.time.pass(200);
    return managed;
  }

  /** A new client, which sends commands as lines. The outcome is filled in as time passes. */
  client(): (line: string) => Outcome {
    const client = memoryClient(this.node);
    return (line) => {
      const outcome: Outcome = { reply: undefined };
      client.command(...line.split(' ')).then(
        (reply) => (outcome.reply = reply),
        (error: Error) => (outcome.reply = error),
      );
      return outcome;
    };
  }

  /** Advances the time and lets promises resolve. */
  async pass(ms: number): Promise<void> {
    this.time.pass(ms);
    await settled();
  }

  /** The reply to one command of a new client, as text; "nothing" if it has not arrived. */
  async ask(line: string, ms = 2): Promise<string> {
    const outcome = this.client()(line);
    await this.pass(ms);
    return textOf(outcome);
  }

  async field(name: string): Promise<string> {
    return new RegExp(`^${name}:(.*?)\r?$`, 'm').exec(await this.ask('INFO everything'))?.[1] ?? '';
  }

  async stop(): Promise<void> {
    const stopped = this.node.stop();
    for (let i = 0; i < 20; i++) await this.pass(200);
    await stopped;
  }
}

export function textOf({ reply }: Outcome): string {
  if (reply === undefined) return 'nothing';
  return reply instanceof Error ? reply.message : String(reply);
}

/** Lets promises resolve. */
async function settled(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}
