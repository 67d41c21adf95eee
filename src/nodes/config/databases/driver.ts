/**
 * ModeDriver: on the leader, ends each change in which a database gets or loses its home.
 *
 *   1. `set-database-mode` has put the change into the view. Proxies and cache-servers let the database's commands wait.
 *   2. Each proxy reports that view when its earlier commands are answered, or its lease lapses. Each master that is a
 *      cache-server reports it too, because a proxy without a lease may still send to such a master.
 *   3. No key can be added any more, so the masters count their keys, and decision.ts ends or abandons the change.
 *
 * Clients wait meanwhile, so a change that takes too long is abandoned. All progress comes from the state and from
 * renewals, so any later leader continues.
 */
import { isFailpointOn } from '../../../base';
import type { DatabaseEntry, DatabaseMode } from '../../../slots';
import type { ControlPart } from '../control-host';
import { runIdOf } from '../moves/changes';
import type { MoveContext } from '../moves/context';
import { unidentifiedBlocker } from '../state/slot-rules';
import { decideChange } from './decision';
import { countKeys, groupsWithData, type KeyCounts } from './key-counts';
import type { DatabaseCommand } from './records';

const TICK_MS = 10;
/** The limit of a change, in leases. It must outlast the lease of a dead proxy. */
const CHANGE_LEASES_MAX = 3;

export class ModeDriver implements ControlPart {
  /** When this leader first saw each change, by its version. */
  private readonly seenMs = new Map<number, number>();
  private isBusy = false;
  private cancelTick: (() => void) | null = null;

  constructor(readonly context: MoveContext) {}

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    this.seenMs.clear();
  }

  leadershipChanged(): void {
    this.stateChanged();
  }

  stateChanged(): void {
    const { host, nowMs } = this.context;
    const versions = host.state.view.databases.entries.flatMap(({ change }) => change?.version ?? []);
    if (!host.isLeader || versions.length === 0) return this.stop();
    for (const version of versions) if (!this.seenMs.has(version)) this.seenMs.set(version, nowMs);
    this.cancelTick ??= host.world.timers.every(TICK_MS, () => this.advance());
  }

  /** Why a change to this mode would only let clients wait in vain; else ''. */
  startBlocker(database: number, mode: DatabaseMode): string {
    const { databases, groups } = this.context.host.state.view;
    if ((mode === 'whole') === (databases.modeOf(database) === 'whole')) return '';
    return (mode === 'whole' && unidentifiedBlocker(groups)) || this.masterBlocker(-1);
  }

  private advance(): void {
    const { context } = this;
    const { state } = context.host;
    const entry = state.view.databases.entries.find(({ change }) => change !== undefined);
    if (this.isBusy || entry?.change === undefined) return;
    const isFenced = !isFailpointOn('mode-change-unfenced');
    const blocker = isFenced ? this.fenceBlocker(entry.change.version) : '';
    if (blocker !== '') return this.abandonIfLate(entry, blocker);
    const groups = groupsWithData(state.view);
    const counted = (counts: KeyCounts): void => {
      this.isBusy = false;
      if (this.cancelTick === null) return;
      const silent = groups.find(({ id }) => !counts.has(id));
      if (silent !== undefined) this.abandonIfLate(entry, `the master of group ${silent.id} does not answer`);
      else this.propose(decideChange(state, entry, counts), () => this.abandonIfLate(entry, 'the view keeps changing'));
    };
    this.isBusy = true;
    countKeys(context, groups, counted, isFenced ? entry.change.version : -1);
  }

  private fenceBlocker(version: number): string {
    if (this.context.leases.proxiesBehind(version) > 0) return this.context.proxyBlocker(version);
    return this.masterBlocker(version);
  }

  /** @param version the view that each cache-server must have; -1 for any */
  private masterBlocker(version: number): string {
    const { host, leases, monitor } = this.context;
    for (const group of groupsWithData(host.state.view)) {
      const { engine, id, master, state } = group;
      if (state !== 'serving') return `group ${id} is ${state}`;
      if (!monitor.status(master!.id).isReachable) return `the master of group ${id} does not answer`;
      if (engine === 'slotcache' && Number(leases.describe(runIdOf(host.state, group))['version']) < version)
        return `the master of group ${id} has not taken the view`;
    }
    return '';
  }

  private abandonIfLate(entry: DatabaseEntry, blocker: string): void {
    const { host, nowMs } = this.context;
    const elapsedMs = nowMs - (this.seenMs.get(entry.change!.version) ?? nowMs);
    if (elapsedMs > CHANGE_LEASES_MAX * host.state.settings['lease-ms']) this.abandon(entry, `${blocker}; try again`);
  }

  private abandon({ change, database }: DatabaseEntry, reason: string): void {
    this.propose({ does: 'abandon-mode-change', database, version: change!.version, reason });
  }

  private propose(command: DatabaseCommand, refused?: () => void): void {
    const { host } = this.context;
    this.isBusy = true;
    host.propose(command, `config server ${host.id}`, (outcome) => {
      this.isBusy = false;
      if (outcome?.accepted === false) refused?.();
    });
  }
}
