/**
 * A data node in memory for tests, with a manual clock and clients that send commands as lines.
 */
import { realWorld, type LogLevel, type World } from '../../../src/base';
import { Client } from '../../../src/net';
import { DataNode } from '../../../src/nodes/server/data-node';
import { serverSettings } from '../../../src/nodes/server/settings';
import { memoryClient } from '../../harness/memory-client';

export type Say = (line: string) => ReturnType<Client['command']>;

export class TestNode {
  nowMs = 1_700_000_000_000;
  readonly log: [LogLevel, string][] = [];
  readonly world: World = realWorld({
    clock: { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs },
    log: (level, message) => void this.log.push([level, message]),
  });
  readonly node: DataNode;

  constructor(settings: Readonly<Record<string, string>> = {}, configFile: string | null = null) {
    const table = serverSettings();
    table.assign({ save: '', ...settings });
    this.node = new DataNode(this.world, table, configFile);
  }

  /** A new client. It sends a line as one command, with blanks between the arguments. */
  client(): Say {
    const client = memoryClient(this.node);
    return (line) => client.command(...line.split(' '));
  }

  /** Delivers everything that was sent in memory. */
  async settle(): Promise<void> {
    for (let i = 0; i < 10; i++) await new Promise((resolve) => setImmediate(resolve));
  }
}

/** A reply that must be a string. */
export async function textOf(reply: ReturnType<Say>): Promise<string> {
  const value = await reply;
  if (typeof value !== 'string') throw new Error('the reply is no string');
  return value;
}
