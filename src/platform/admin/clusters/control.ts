/**
 * Commands from cache-admin to the nodes of a cluster. Each call has a connection of its own.
 */
import { closing, within, type Timers } from '../../../base';
import { Caller, ConfigClient, plainOf } from '../../../operations';
import { infoField } from '../../../parts/metrics';
import type { CommandArgument } from '../../../resp';
import { type ClusterView, SLOT_COUNT, slotsText } from '../../../slots';
import { accessOf, connectWith, sourceOf } from './access';
import { endpointOf, nodesOf, type ClusterRecord, type NodeRecord } from './records';

/** A little more than a config server waits for a long change. */
const CHANGE_MS_MAX = 65_000;
const READ_MS_MAX = 5000;

/** What the masters estimate for each slot. */
export interface SlotMeasures {
  readonly bytes: readonly number[];
  readonly load: readonly number[];
}

export class Control extends ConfigClient {
  /** @param beforeChange is awaited before each change of the control plane */
  constructor(
    readonly timers: Timers,
    private readonly cluster: ClusterRecord,
    beforeChange?: () => Promise<void>,
  ) {
    super(async (words, retry) => {
      const isRead = retry === 'always';
      if (!isRead) await beforeChange?.();
      const servers = nodesOf(cluster, 'config').map((node) => sourceOf(accessOf(cluster, node)));
      return Caller.send(
        { timers, servers, timeoutMs: isRead ? READ_MS_MAX : CHANGE_MS_MAX, asksOnce: true },
        words,
        retry,
      );
    });
  }

  /** Sends a command to one node. Maps in the reply become objects. */
  async ask<Answer>(node: NodeRecord, words: readonly CommandArgument[], limitMs = READ_MS_MAX): Promise<Answer> {
    using client = closing(await connectWith(this.timers, accessOf(this.cluster, node)));
    return plainOf(await within(this.timers, limitMs, node.id, client.command(...words))) as Answer;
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

  /** The settings that clients have set for all data nodes. */
  async commonSettings(): Promise<Record<string, string>> {
    const rows = await this.read('COMMON LIST');
    return Object.fromEntries(rows.filter(({ kind }) => kind === 'setting').map(({ name, value }) => [name, value]));
  }
}
