/**
 * MemoryStore: a proxy with fixed groups remembers the settings and libraries of its own clients. When it connects to a
 * master whose process has not got them, it supplies that first.
 *
 * Another proxy may have changed them since. So a master that has not restarted knows better than this memory.
 */
import { COMMON_ENTRIES_MAX, type Member } from '../../../slots';
import { commandToGive, commonKeyOf, type CommonValue } from '../../../parts/views';
import type { ProxyNode } from '../proxy-node';
import { inventoryOf, tell } from './server-requests';
import type { CommonStore } from './store';

const LOADING_PAUSE_MS = 100;

export class MemoryStore implements CommonStore {
  readonly isActive = true;
  /** The last change of each name, oldest first. */
  private readonly values = new Map<string, CommonValue>();
  /** The run id of the process that has each value, by member. */
  private readonly holders = new WeakMap<CommonValue, Map<string, string>>();
  private isStopped = false;

  constructor(private readonly node: ProxyNode) {}

  get names(): readonly CommonValue[] {
    return [...this.values.values()];
  }

  stop(): void {
    this.isStopped = true;
  }

  refusalOf(): null {
    return null;
  }

  async keep(values: readonly CommonValue[], holders: readonly Member[]): Promise<null> {
    if (values.length === 0 || this.isStopped) return null;
    for (const value of values) {
      this.values.delete(commonKeyOf(value));
      this.values.set(commonKeyOf(value), value);
      this.holders.set(value, new Map());
    }
    for (const key of [...this.values.keys()].slice(0, -COMMON_ENTRIES_MAX)) this.values.delete(key);
    const found = await Promise.all(holders.map((holder) => inventoryOf(this.node, holder, [])));
    for (const [i, { runId }] of found.entries())
      for (const value of values) this.holders.get(value)!.set(holders[i].id, runId);
    return null;
  }

  supply(master: Member): Promise<unknown> | null {
    return this.values.size === 0 || this.isStopped ? null : this.repair(master);
  }

  private async repair(master: Member): Promise<void> {
    const { names, node } = this;
    const { runId } = await inventoryOf(node, master, []);
    const lacking = names.filter((value) => this.holders.get(value)!.get(master.id) !== runId);
    if (runId === '' || lacking.length === 0 || this.isStopped) return;
    const others = node.backends.masters.filter(({ id }) => id !== master.id);
    const found = await Promise.all(others.map((other) => inventoryOf(node, other, lacking)));
    for (const value of lacking) {
      if (this.values.get(commonKeyOf(value)) !== value || this.isStopped) continue;
      const holders = this.holders.get(value)!;
      const witness = found.find((inventory, i) => holders.get(others[i].id) === inventory.runId);
      const content = witness?.contentOf(value) ?? value.content;
      const reply = await tell(node, master, commandToGive({ ...value, content }));
      const error = reply instanceof Error ? reply.message : '';
      if (error.startsWith('LOADING'))
        return void node.world.timers.after(LOADING_PAUSE_MS, () => void this.supply(master));
      if (error === '' || error === 'ERR Library not found') holders.set(master.id, runId);
      else node.world.log('warning', `${master.id} refuses the ${commonKeyOf(value)}: ${error}`);
    }
  }
}
