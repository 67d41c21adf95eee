/**
 * A data node with files, for tests: in a new directory of the real disk, or on a simulated disk.
 */
import { Random, realWorld, type World } from '../../../../src/base';
import { Client } from '../../../../src/net';
import { DataNode, serverSettings } from '../../../../src/nodes/server';
import { SimulatedDisk } from '../../../../src/testing/disk';
import { memoryClient } from '../../../harness/memory-client';
import { until } from '../../../harness/until';

const nodes = new Set<StoredNode>();

/** Stops all nodes. Must be called after each test. */
export async function endAll(): Promise<void> {
  await Promise.all([...nodes].map((each) => each.stop()));
}

/** A simulated disk with the directory `/data`, to be given as `files`. */
export function simulatedDisk(seed = 1): SimulatedDisk {
  return new SimulatedDisk(new Random(seed), { directories: ['/data'] });
}

export type Settings = Readonly<Record<string, string>>;

export class StoredNode {
  readonly log: string[] = [];
  readonly node: DataNode;
  readonly failures: Error[] = [];
  private ownClient: Client | null = null;

  constructor(settings: Settings, overrides: Partial<World> = {}) {
    const table = serverSettings();
    table.assign({ port: 0, save: '', 'enable-debug-command': 'yes', ...settings });
    const world = realWorld({ log: (_level, message) => void this.log.push(message), ...overrides });
    this.node = new DataNode(world, table);
    this.node.on('failed', (error) => this.failures.push(error));
    nodes.add(this);
  }

  static async start(settings: Settings, overrides: Partial<World> = {}): Promise<StoredNode> {
    const stored = new StoredNode(settings, overrides);
    await stored.node.start();
    return stored;
  }

  /** A new client. */
  client(): Client {
    return memoryClient(this.node);
  }

  /** Sends a command, with blanks between the arguments. */
  say(line: string): ReturnType<Client['command']> {
    this.ownClient ??= this.client();
    return this.ownClient.command(...line.split(' '));
  }

  /** The value of a field of INFO. */
  async info(field: string): Promise<string> {
    const text = String(await this.say('INFO everything'));
    return new RegExp(`^${field}:(.*)\r$`, 'm').exec(text)?.[1] ?? '';
  }

  /** Resolves when a field of INFO has this value. */
  async reaches(field: string, value: string): Promise<void> {
    await until(`${field} is ${value}`, async () => (await this.info(field)) === value);
  }

  /** Stops without a save, so that the files stay as they are. */
  stop(): Promise<void> {
    nodes.delete(this);
    this.node.settings.assign({ 'shutdown-on-sigterm': 'nosave' });
    return this.node.stop();
  }
}
