/**
 * LevelKeeper: names a new cluster, and raises its level (state/levels.ts) when all config servers know that level.
 *
 * The leader asks the others until the level is raised, and later each server that is added. It waits for a server that
 * is down, because that one must be able to return with its version. It does not wait for one that has never been seen,
 * such as a founder that starts late. Each step depends only on the state, so any leader can continue.
 *
 * A state below OLDEST_LEVEL comes from a cluster that was stopped whole, or from a leader of 0.6.0 that still waited for a
 * config server. This version does not serve until that level is raised, and a majority is enough for the step. But it would
 * end the older config servers and shut out the older data nodes if they are still running. So each config server with such
 * a state looks for them, and ends if it finds one.
 *
 * There is no way back from a level. So an older state keeps its level until a member answers or a request needs the new
 * one, and a config server can read a copy of a log without changing it.
 */
import { CacheError } from '../../../base';
import type { NodeId } from '../../../raft';
import { CLUSTER_CLIENTS_RULE, JOB_QUEUE_RULES, OLDEST_LEVEL, TOO_OLD } from '../../../slots';
import type { RequestForwarder } from '../api/request-forwarder';
import type { ControlHost, ControlPart } from '../control-host';
import { whyRulesStay } from '../state/cluster-clients';
import { renewedDefaults, type ClusterSettings } from '../state/cluster-settings';
import { FOUNDERS, LEVEL } from '../state/levels';
import type { ConfigCommand } from '../state/records';
import type { ControlParts } from '../control-parts';

/** The question between config servers. Clients cannot send it, because it is not in the table of commands. */
export const KNOWS_LEVEL = 'CONFIG KNOWS level';
const ASK_AGAIN_MS = 250;
/** The time that the data nodes of an older state get to show their versions, before its level is raised. */
const SURVEY_MS = 1000;

interface LevelHost extends ControlHost {
  readonly parts: ControlParts;
  /** Like `isLeader`, but also while the level is too low to serve. */
  readonly isElected: boolean;
  fail(error: Error): void;
}

export class LevelKeeper implements ControlPart {
  /** The level that each peer has last named, or null if it has never answered. */
  private readonly levels = new Map<NodeId, number | null>();
  private isRequested = false;
  private isProposing = false;
  private askingSinceMs = 0;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly host: LevelHost,
    private readonly forwarder: RequestForwarder,
    private wantsClusterClients = false,
    /** What `cluster-settings` says. An operator has chosen these values, although no event names them. */
    private readonly formedWith: Partial<ClusterSettings> = {},
  ) {}

  start(): void {
    this.warnIfTooLate();
    this.keepAsking();
  }

  private keepAsking(): void {
    if (this.cancelTick !== null || !(this.host.isElected || this.isOutdated)) return;
    this.askingSinceMs = this.host.world.clock.monotonicMs();
    this.cancelTick = this.host.world.timers.every(ASK_AGAIN_MS, () => this.ask());
    this.ask();
  }

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    this.levels.clear();
  }

  electionChanged(): void {
    this.stop();
    this.start();
  }

  stateChanged(): void {
    const { configs } = this.host.state;
    for (const id of this.levels.keys()) if (!configs.some((config) => config.id === id)) this.levels.delete(id);
    if (!this.host.isElected && !this.isOutdated) this.stop();
    this.start();
  }

  private get isOutdated(): boolean {
    return this.host.state.level < OLDEST_LEVEL;
  }

  private warnIfTooLate(): void {
    const { clusterId, view } = this.host.state;
    if (!this.wantsClusterClients || clusterId === '' || view.rules.hasClusterClients) return;
    this.wantsClusterClients = false;
    this.host.world.log('warning', `A setting has no effect: ${whyRulesStay(view, [CLUSTER_CLIENTS_RULE])}`);
  }

  /** The config servers that keep the level from rising, each with the remedy. */
  get obstacles(): string[] {
    const { configs, level } = this.host.state;
    if (level >= LEVEL) return [];
    return configs.flatMap(({ id, incarnation }) => {
      const known = this.levels.get(id);
      if (known === null && incarnation !== '') return `config server ${id} does not answer (start or remove it)`;
      return (known ?? LEVEL) < LEVEL ? `config server ${id} has an older version (upgrade it)` : [];
    });
  }

  /** Whether the level is as high as it can get without an operator. */
  get isSettled(): boolean {
    return this.host.state.level >= LEVEL || (!this.isOutdated && this.obstacles.length > 0);
  }

  /** A request waits until the level is settled. */
  request(): void {
    this.isRequested = true;
    this.advance();
  }

  /** Whether this config server would stop at the log of the cluster. */
  isTooOld(id: NodeId): boolean {
    return (this.levels.get(id) ?? LEVEL) < this.host.state.level;
  }

  /** Whether a config server that was added may get the log. */
  mayJoin(id: NodeId): boolean {
    return this.levels.has(id) && !this.isTooOld(id);
  }

  private ask(): void {
    const { host, levels } = this;
    for (const { id } of host.state.configs) {
      if (id === host.id || (host.state.level >= LEVEL && host.voters.includes(id))) continue;
      this.forwarder.askPeer(id, KNOWS_LEVEL.split(' '), (verdict) => {
        // Version 0.1.0 takes the question for a request, and answers that it does not lead.
        if (verdict !== null) levels.set(id, verdict.kind === 'value' ? Number(verdict.value) : 0);
        else if (!levels.has(id)) levels.set(id, null);
        this.advance();
      });
    }
    this.advance();
  }

  private advance(): void {
    if (this.cancelTick === null || this.isProposing) return;
    const { id: self, state, world } = this.host;
    const outdated = this.isOutdated ? this.outdatedDaemon() : null;
    if (outdated !== null) return this.host.fail(new CacheError('BAD_MESSAGE', `${outdated} ${TOO_OLD}`));
    if (!this.host.isElected || (this.isOutdated && !this.isSurveyed)) return;
    const by = `config server ${self}`;
    if (state.clusterId === '') {
      const isEmpty = state.view.groups.length === 0;
      const rules = this.wantsClusterClients && isEmpty ? [CLUSTER_CLIENTS_RULE] : JOB_QUEUE_RULES;
      const command = { does: 'name-cluster', clusterId: world.random.identifier(), rules } as const;
      return this.propose(command, isEmpty ? FOUNDERS : by);
    }
    if (this.isSettled || !state.configs.every(({ id }) => id === self || this.levels.has(id))) return;
    const isNew = state.level === 0 && state.events.some((event) => event.by === FOUNDERS);
    const hasAnswered = (id: string): boolean => Boolean(this.host.parts.monitor.describe(id)['reported-role']);
    if (!isNew && !this.isRequested && ![...state.members.keys()].some(hasAnswered)) return;
    const level = this.obstacles.length > 0 ? OLDEST_LEVEL : LEVEL;
    this.propose({ does: 'raise-level', level, settings: renewedDefaults(isNew ? {} : this.formedWith) }, by);
  }

  /** Names a daemon of this cluster that is known to be older than OLDEST_LEVEL; null if there is none. */
  private outdatedDaemon(): string | null {
    const { parts, state } = this.host;
    const config = state.configs.find(({ id }) => (this.levels.get(id) ?? LEVEL) < OLDEST_LEVEL);
    if (config !== undefined) return `config server ${config.id}`;
    const member = [...state.members.keys()].find((id) => parts.monitor.isOutdated(id));
    return member === undefined ? null : `the data node ${member}`;
  }

  /** Whether a majority has named its level, and the data nodes have had their time to answer. */
  private get isSurveyed(): boolean {
    const { id: self, state, voters, world } = this.host;
    const known = voters.filter((id) => id === self || typeof this.levels.get(id) === 'number');
    const isLate = world.clock.monotonicMs() - this.askingSinceMs >= SURVEY_MS;
    return 2 * known.length > voters.length && (state.members.size === 0 || isLate);
  }

  private propose(command: ConfigCommand, by: string): void {
    this.isProposing = true;
    this.host.propose(command, by, (outcome) => {
      this.isProposing = false;
      if (outcome?.accepted === true) this.advance();
    });
  }
}
