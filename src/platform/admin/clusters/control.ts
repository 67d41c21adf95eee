/**
 * Commands from cache-admin to the nodes of a cluster. Each call has a connection of its own.
 */
import { CacheError, within, type Timers } from '../../../base';
import { infoField } from '../../../parts/metrics';
import type { Client } from '../../../net';
import type { CommandArgument, Reply } from '../../../resp';
import { clusterCan, ClusterView, SLOT_COUNT, slotsText } from '../../../slots';
import { accessOf, connectWith, type ConnectOptions } from './access';
import { endpointOf, nodesOf, type ClusterRecord, type NodeRecord } from './records';

/** A little more than a config server waits for a long change. */
const CHANGE_MS_MAX = 65_000;
const READ_MS_MAX = 5000;
const CANNOT_DECIDE = /^(NOQUORUM|UNKNOWNOUTCOME)\b/;

/** What the masters estimate for each slot. */
export interface SlotMeasures {
  readonly bytes: readonly number[];
  readonly load: readonly number[];
}

export class Control {
  constructor(
    readonly timers: Timers,
    private readonly cluster: ClusterRecord,
  ) {}

  /** Opens a connection in RESP3, logged in. The caller closes it. */
  connect(node: NodeRecord, options?: ConnectOptions): Promise<Client> {
    return connectWith(this.timers, accessOf(this.cluster, node), options);
  }

  /** Sends a command to one node. Maps in the reply become objects. */
  async ask<Answer>(node: NodeRecord, words: readonly CommandArgument[], limitMs = READ_MS_MAX): Promise<Answer> {
    const client = await this.connect(node);
    try {
      return plainOf(await within(this.timers, limitMs, node.id, client.command(...words))) as Answer;
    } finally {
      void client.close();
    }
  }

  /** Asks the first config server that can answer. Rejects with REPLY if it refuses, otherwise with CONNECT_FAILED. */
  read<Answer>(...words: CommandArgument[]): Promise<Answer> {
    return this.askConfigs(words, READ_MS_MAX);
  }

  /** Like `read`. The change is applied once for each id, which has at most 64 characters. */
  change<Answer>(id: string, ...words: CommandArgument[]): Promise<Answer> {
    return this.askConfigs(['ONCE', id, ...words], CHANGE_MS_MAX);
  }

  async view(): Promise<ClusterView> {
    return ClusterView.parse(await this.read('VIEW', 'GET'));
  }

  /** The memory of a data node that counts against `maxmemory`. */
  async usedBytes(node: NodeRecord): Promise<number> {
    return Number(infoField(await this.ask(node, ['INFO', 'memory']), 'used_memory_dataset') ?? NaN);
  }

  /** Returns null if no database is whole, because all slots are then taken to be alike. */
  async measureSlots(view: ClusterView): Promise<SlotMeasures | null> {
    if (view.databases.signature === '') return null;
    const measures = { bytes: Array<number>(SLOT_COUNT).fill(0), load: Array<number>(SLOT_COUNT).fill(0) };
    for (const { id, master } of view.groups) {
      const slots = view.slotsOf(id);
      const node = this.cluster.nodes.find((each) => endpointOf(each) === master?.id);
      if (node === undefined || slots.length === 0) continue;
      const pairs = await this.ask<number[]>(node, ['SLOTCACHE', 'SLOTS', slotsText(slots)]);
      for (const [i, slot] of slots.entries()) {
        measures.bytes[slot] = pairs[2 * i];
        measures.load[slot] = pairs[2 * i + 1];
      }
    }
    return measures;
  }

  /** The settings that clients have set for all data nodes. Older config servers keep none. */
  async commonSettings(): Promise<Record<string, string>> {
    if (!clusterCan(await this.view(), 'common')) return {};
    const rows = await this.read<{ kind: string; name: string; value: string }[]>('COMMON', 'LIST');
    return Object.fromEntries(rows.filter(({ kind }) => kind === 'setting').map(({ name, value }) => [name, value]));
  }

  private async askConfigs<Answer>(words: readonly CommandArgument[], limitMs: number): Promise<Answer> {
    const reasons: string[] = [];
    for (const node of nodesOf(this.cluster, 'config')) {
      try {
        return await this.ask(node, words, limitMs);
      } catch (error) {
        if (!(error instanceof CacheError) || (error.code === 'REPLY' && !CANNOT_DECIDE.test(error.message)))
          throw error;
        reasons.push(error.message);
      }
    }
    const message = `no config server of ${this.cluster.spec.name} can answer: ${reasons.join('; ')}`;
    throw new CacheError('CONNECT_FAILED', message);
  }
}

/** Maps become objects, and bytes become text with one character for each. */
export function plainOf(reply: Reply): unknown {
  if (Buffer.isBuffer(reply)) return reply.toString('latin1');
  if (reply instanceof Map) return Object.fromEntries([...reply].map(([name, each]) => [String(name), plainOf(each)]));
  return Array.isArray(reply) ? reply.map(plainOf) : reply;
}
