/**
 * StockSweep: removes the leftovers of a group of stock servers, as a client of its master.
 *
 * A stock server cannot list the keys of a slot. So one pass scans all its keys, and clears all slots that were leftovers
 * when it began.
 */
import { slotsText, type ClusterView, type Group } from '../../slots';
import type { LeftoversReport } from '../../views';
import type { DataNode } from '../data-node';
import { claim, scanAll, type ViewSource } from './stock-server';
import { TargetConnection } from './target-connection';

const RETRY_MS = 1000;
const WAIT_MS = 500;

export class StockSweep {
  private readonly connection: TargetConnection;
  private readonly slots: Set<number>;
  private isDone = false;
  private failure: { readonly reason: string; readonly atMs: number } | null = null;

  constructor(
    private readonly node: DataNode,
    views: ViewSource,
    view: ClusterView,
    private readonly group: Group,
  ) {
    const { clock } = node.world;
    const slots = (this.slots = new Set<number>(view.leftoversOf(group.id)));
    const connection = (this.connection = new TargetConnection(
      node,
      group,
      (reason) => (this.failure = { reason, atMs: clock.monotonicMs() }),
    ));
    const remove = (keys: readonly { name: Buffer; slot: number }[]): void => {
      const names = keys.filter(({ slot }) => slots.has(slot)).map(({ name }) => name);
      if (names.length > 0) connection.request(['UNLINK', ...names], () => undefined);
    };
    const finish = (): void =>
      connection.request(['WAIT', group.members.length - 1, WAIT_MS], () => {
        this.isDone = true;
        connection.close();
      });
    connection.open(() => claim(connection, views, () => scanAll(connection, view.rules, remove, finish)));
  }

  /** Whether a new pass must replace it. */
  get isOver(): boolean {
    const nowMs = this.node.world.clock.monotonicMs();
    this.connection.checkSilence(nowMs);
    return this.failure !== null && nowMs - this.failure.atMs > RETRY_MS;
  }

  get report(): LeftoversReport {
    return { cleared: this.isDone ? slotsText(this.slots) : '', keys: -1, problem: this.failure?.reason ?? '' };
  }

  /** Whether it is still right by this view. */
  fits(view: ClusterView): boolean {
    const leftovers = new Set<number>(view.leftoversOf(this.group.id));
    return (
      view.group(this.group.id)?.epoch === this.group.epoch && [...this.slots].every((slot) => leftovers.has(slot))
    );
  }

  stop(): void {
    this.connection.close();
  }
}
