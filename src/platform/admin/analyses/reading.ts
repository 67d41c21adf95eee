/**
 * Reads the snapshots of a cluster's groups, one after the other, and analyses them as they arrive.
 *
 * The config servers say who is a replica, just before each snapshot. The groups are of different moments, so no slot may
 * move meanwhile: its keys would be counted twice or not at all.
 */
import { snapshotOf, notFound, Problem } from '../../../operations';
import { Analyzer, merge, type Analysis, type AnalysisOptions } from '../../analysis';
import { nextTurn, type World } from '../../../base';
import type { ClusterView } from '../../../slots';
import { accessOf, sourceOf } from '../clusters/access';
import { Control } from '../clusters/control';
import type { MemberRow } from '../../../parts/views';
import { endpointOf, type ClusterRecord, type NodeRecord } from '../clusters/records';

/** Other work of the admin runs after each slice of so many bytes, which takes about a millisecond. */
const SLICE_BYTES = 128 * 1024;

export class Reading {
  readonly progress = { groupsDone: 0, bytesRead: 0 };
  /** `plan` sets these two. */
  private groups: readonly number[] = [];
  private view!: ClusterView;

  /** @param cluster returns its current record */
  constructor(
    private readonly world: World,
    private readonly cluster: () => ClusterRecord,
    private readonly options: AnalysisOptions,
    private readonly allowsMaster: boolean,
  ) {}

  /** Chooses the groups; all by default. @throws Problem if one of them cannot be read now */
  async plan(wanted: readonly number[] | undefined): Promise<{ groups: readonly number[]; isPartial: boolean }> {
    this.view = await this.settledView();
    const all: number[] = this.view.groups.map(({ id }) => id);
    if (all.length === 0) throw new Problem('conflict', 'the cluster has no groups yet');
    const unknown = wanted?.find((group) => !all.includes(group));
    if (unknown !== undefined) notFound('group', String(unknown));
    const groups = (this.groups = all.filter((group) => wanted?.includes(group) ?? true));
    const members = await this.members();
    const lacking = groups.filter((group) => this.sourcesOf(group, members).length === 0);
    if (lacking.length > 0) throw this.noSource(lacking);
    const isPartial = groups.length < all.length || this.options.prefix !== '';
    return { groups, isPartial };
  }

  async run(signal: AbortSignal): Promise<Analysis> {
    let sum: Analysis | null = null;
    for (const group of this.groups) {
      const part = await this.readGroup(group, signal);
      const view = await this.settledView();
      if (String(view.ranges()) !== String(this.view.ranges())) throw new Error('slots have moved meanwhile');
      sum = sum === null ? part : merge(sum, part);
      this.progress.groupsDone++;
    }
    return sum!;
  }

  private async readGroup(group: number, signal: AbortSignal): Promise<Analysis> {
    const { bytesRead } = this.progress;
    const failures = new Map<string, string>();
    for (;;) {
      const node = this.sourcesOf(group, await this.members()).find(({ id }) => !failures.has(id));
      if (node === undefined && failures.size === 0) throw this.noSource([group]);
      if (node === undefined) throw new Error(`group ${group} cannot be read: ${[...failures.values()].join('; ')}`);
      try {
        return await this.readNode(node, signal);
      } catch (error) {
        signal.throwIfAborted();
        failures.set(node.id, `${node.id}: ${(error as Error).message}`);
        this.progress.bytesRead = bytesRead;
      }
    }
  }

  private async readNode(node: NodeRecord, signal: AbortSignal): Promise<Analysis> {
    const { world } = this;
    signal.throwIfAborted();
    const { databases, rules } = this.view;
    const origin = { nowMs: world.clock.wallMs(), rules, databases: databases.entries, model: 'slotcache' } as const;
    const analyzer = new Analyzer(origin, this.options);
    for await (const piece of snapshotOf(world, sourceOf(accessOf(this.cluster(), node)), signal)) {
      for (let at = 0; at < piece.length; at += SLICE_BYTES) {
        analyzer.feed(piece.subarray(at, at + SLICE_BYTES));
        await nextTurn(world.timers);
      }
      this.progress.bytesRead += piece.length;
    }
    return analyzer.finish();
  }

  /** The replicas that are in sync, and then the master if that is allowed. */
  private sourcesOf(group: number, members: readonly MemberRow[]): NodeRecord[] {
    const alive = members.filter((member) => member.group === group && member.health === 'up');
    const replicas = alive.filter(({ link, role }) => role === 'replica' && link === 'up');
    const masters = alive.filter(({ role }) => role === 'master' && this.allowsMaster);
    const { nodes } = this.cluster();
    return [...replicas, ...masters].flatMap(({ id }) => nodes.find((node) => endpointOf(node) === id) ?? []);
  }

  private noSource(groups: readonly number[]): Problem {
    const { name } = this.cluster().spec;
    const who = groups.length === 1 ? `group ${groups[0]} has` : `the groups ${groups.join(', ')} have`;
    if (this.allowsMaster) return new Problem('unavailable', `${who} no member that is up`);
    const hints = [
      `wait until a replica is in sync, or add one: slotcache clusters set ${name} --replicas <count>`,
      `read from the master, which slows it: slotcache analyses run ${name} --allow-master`,
    ];
    return new Problem('refused', `${who} no replica that is in sync`, { hints });
  }

  private members(): Promise<MemberRow[]> {
    return new Control(this.world.timers, this.cluster()).read('NODE LIST');
  }

  private async settledView(): Promise<ClusterView> {
    const view = await new Control(this.world.timers, this.cluster()).view();
    if (view.moves.length + view.leftovers.length > 0) throw new Problem('conflict', 'slots are moving');
    return view;
  }
}
