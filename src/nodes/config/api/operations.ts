/**
 * Operations: requests for which the leader has to do more than propose one command.
 *
 * Each request is answered once, after its last step. If the leader changes, the next leader can safely start the
 * operation again: decisions go through the log under the request id, and the steps between them can be repeated. An
 * operation is not started if its request id already has an outcome.
 */
import type { World } from '../../../base';
import { shellWord } from '../../../parts/documents';
import { hasDirectPorts, writeProxyAnswer } from '../../../parts/views';
import { membersOf, votersOf, type NodeId, type RaftNode } from '../../../raft';
import { TOO_OLD } from '../../../slots';
import { isFulfilledBy } from '../failover/failover-requests';
import { error, refusal, refusalText, value, type Operation } from './config-reply';
import type { Applied } from '../state/config-machine';
import type { LeaseAnswer, ServerDialer, SwitchOutcome } from '../control-host';
import { listDatabases, modeVerdict } from '../databases/replies';
import { isFulfilled, planDualWrite, requestText, type DualWriteRequest } from '../dual-write/commands';
import { checkNewMember } from '../failover/new-member-check';
import type { FormingDriver } from '../forming/driver';
import type { Reports } from '../health/reports';
import { describeLoad, describeTraffic } from '../health/traffic';
import { carryOutMoveRequest } from '../moves/requests';
import type { LevelKeeper } from '../peers/level-keeper';
import type { ProxyWatch } from '../proxy-watch';
import { describeRecovery, recover } from '../recovery/request';
import { askMasters, describeLogins, type Logins } from '../dual-write/facts';
import { levelOf } from '../state/levels';
import { isRepetition } from './repetition';
import type { Verdict } from './request-forwarder';
import type { ConfigCommand, ConfigMember } from '../state/records';
import type { ConfigState } from '../state/state';
import type { ControlParts } from '../control-parts';

/** The config server that runs these operations. */
export interface OperationsHost {
  readonly id: NodeId;
  readonly world: World;
  readonly state: ConfigState;
  readonly raft: RaftNode;
  readonly parts: ControlParts;
  readonly proxyWatch: ProxyWatch;
  readonly reports: Reports;
  readonly dial: ServerDialer;
  readonly logins: Logins;
  /** Like `ControlHost.propose`, with a request id. */
  proposeNamed(
    command: ConfigCommand,
    by: string,
    requestId: string,
    done: (applied: Applied | 'not-leader' | 'lost') => void,
  ): void;
}

type Answered = (verdict: Verdict) => void;
type Of<Does extends Operation['does']> = Extract<Operation, { does: Does }>;

/** Time between two checks of an awaited condition, and the longest wait, ms. */
const POLL_MS = 50;
const WAIT_MS_MAX = 50_000;
const REPORT_MS_MAX = 2500;
const MODE_START_MS_MAX = 2000;

export class Operations {
  /** Request ids of the changes of master that operators requested, by group. */
  private readonly switching = new Map<number, string>();

  constructor(
    private readonly host: OperationsHost,
    private readonly levelKeeper: LevelKeeper,
    private readonly forming: FormingDriver,
  ) {}

  /** The id of the request that this command fulfils; else ''. A request that takes a failover over has only its end. */
  requestIdOf(command: ConfigCommand): string {
    if (command.does === 'begin-failover')
      return command.kind === 'automatic' ? '' : (this.switching.get(command.group) ?? '');
    if (command.does !== 'end-failover' && command.does !== 'abandon-failover') return '';
    const requestId = this.switching.get(command.group) ?? '';
    return this.host.state.outcomeOf(requestId) === null ? requestId : '';
  }

  run(operation: Operation, by: string, requestId: string, answered: Answered): void {
    switch (operation.does) {
      case 'renew':
        return this.renew(operation, answered);
      case 'join': {
        const { order, reason } = this.forming.apply(operation.applicant);
        return answered(value([order, reason]));
      }
      case 'report':
        return answered(value(this.host.reports.take(operation.reporter, operation.id, operation.report)));
      case 'top':
        return describeTraffic(this.host.parts.modes.context, (rows) => answered(value(rows)));
      case 'load':
        return describeLoad(this.host.parts.modes.context, this.host.reports, (rows) => answered(value(rows)));
      case 'add-member':
        return this.addMember(operation, by, requestId, answered);
      case 'change-master':
        return this.changeMaster(operation, by, requestId, answered);
      case 'dual-write':
        return this.waitUntil(
          () => !this.awaitsReport(operation.request),
          () => this.changeDualWrite(operation.request, by, requestId, answered),
          REPORT_MS_MAX,
        );
      case 'dual-write-facts':
        return this.tellFacts(answered);
      case 'moves':
        return this.changeMoves(operation, by, requestId, answered);
      case 'list-databases':
        return listDatabases(this.host.parts.modes.context, (rows) => answered(value(rows)));
      case 'set-database-mode':
        return this.setMode(operation, by, requestId, answered);
      case 'recover':
        return recover(this.host, operation.request, {
          propose: (command, done) => this.propose(command, by, requestId, done),
          answered,
        });
      case 'await-common': {
        const { common } = this.host.parts;
        const done = (): void => answered(value(this.host.state.view.version));
        return common.awaitSupply(operation.memberId, done);
      }
      case 'accept-node':
        return this.acceptNode(operation, by, requestId, answered);
      case 'add-config':
        return this.addConfig(operation.member, by, requestId, answered);
      case 'remove-config':
        return this.removeConfig(operation.id, by, requestId, answered);
      case 'lead':
        return this.lead(operation.id, answered);
    }
  }

  /** Answers a request whose id already has an outcome. */
  repeat(operation: Operation, outcome: string, requestId: string, answered: Answered): void {
    const verdict = answerOf(outcome);
    if (operation.does === 'dual-write') this.awaitDualWrite(operation.request, verdict, answered);
    else if (operation.does === 'set-database-mode') this.awaitMode(operation.database, verdict, answered);
    else if (operation.does === 'change-master' && verdict.kind === 'value')
      this.awaitChangeOfMaster(operation, requestId, answered);
    else if (operation.does === 'recover' && verdict.kind === 'value') answered(describeRecovery(this.host.state, []));
    else answered(verdict);
  }

  /** Proposes a command, and answers with the new version or the refusal. */
  propose(command: ConfigCommand, by: string, requestId: string, answered: Answered): void {
    const { state } = this.host;
    if (state.outcomeOf(requestId) === null && isRepetition(state, command)) return answered(value(state.view.version));
    // A new level may bring other defaults, which must not replace the value that is set here.
    const dependsOnLevel = command.does === 'set' || levelOf(command) > state.level;
    if (dependsOnLevel) this.levelKeeper.request();
    this.waitUntil(
      () => !dependsOnLevel || this.levelKeeper.isSettled,
      () =>
        this.host.proposeNamed(command, by, requestId, (applied) => {
          if (typeof applied === 'string') answered({ kind: applied });
          else if (command.does === 'set-user') this.awaitProxies(() => answered(answerOf(applied.answer)));
          else answered(answerOf(applied.answer));
        }),
    );
  }

  /** An application that is started after the reply to a change must find that change wherever it connects. */
  private awaitProxies(done: () => void): void {
    const { parts, state } = this.host;
    const { rules, version } = state.view;
    const hasUnproxiedClients = rules.hasClusterClients || hasDirectPorts(state.view);
    const { leases } = parts.modes.context;
    this.waitUntil(
      () => !leases.proxiesBehind(version) && !(hasUnproxiedClients && leases.isAnyMemberBehind(version)),
      done,
      state.settings['lease-ms'],
    );
  }

  private renew(operation: Of<'renew'>, answered: Answered): void {
    const answer = this.leaseFor(operation);
    answered('error' in answer ? error(answer.error) : value(answer.values));
  }

  private leaseFor(renewal: Of<'renew'>): LeaseAnswer {
    const { holder, report, runId, version } = renewal;
    const { parts, proxyWatch, state } = this.host;
    const { cluster, version: newest } = state.view;
    switch (holder) {
      case 'SERVER':
        if (parts.monitor.isOutdatedRun(runId)) return { error: `REFUSED this data node ${TOO_OLD}` };
        return parts.leases.renewServer(runId, version);
      case 'MIRROR':
        if (renewal.isOutdated) return { error: `REFUSED this mirror ${TOO_OLD}` };
        return parts.dualWrite.renewMirror(runId, version, report ?? null);
      case 'PROXY': {
        proxyWatch.renewing(renewal);
        // A proxy that is not registered is told so first, because only then does the status show it.
        if (proxyWatch.isOutdated(runId) && [...state.proxies.values()].some((proxy) => proxy.runId === runId))
          return { values: writeProxyAnswer(newest, { leaseMs: 0, refusal: `this proxy ${TOO_OLD}`, cluster }) };
        const answer = parts.dualWrite.renewProxy(runId, version, report ?? null);
        if ('values' in answer) parts.moves.proxyRenewed();
        return answer;
      }
    }
  }

  private addMember(operation: Of<'add-member'>, by: string, requestId: string, answered: Answered): void {
    const { group, member, engine, isForced, isChecked } = operation;
    const present = this.host.state.view.group(group);
    const add = (found: typeof engine, runId: string, priorStream?: string): void => {
      const command = { does: 'add-member', group, member, engine: found ?? 'redis', runId } as const;
      this.propose({ ...command, ...(priorStream !== undefined && { priorStream }) }, by, requestId, answered);
    };
    // If the state would refuse the command anyway, the server is not asked.
    const trial = this.host.state.apply(
      { does: 'add-member', group, member, engine: engine ?? present?.engine ?? 'redis', runId: '' },
      { atMs: 0, by },
    );
    if (!trial.accepted) return answered(error(refusalText(trial)));
    if (!isChecked) return add(engine ?? present?.engine ?? null, '');
    const master = member.role === 'master' ? null : (present?.master ?? null);
    checkNewMember(this.host, { ...member, group, master, isForced }, (finding) => {
      if (finding.isFit) add(engine ?? finding.engine, finding.runId, finding.priorStream);
      else answered(error(refusalText(finding)));
    });
  }

  private acceptNode(
    { isForced, memberId }: Of<'accept-node'>,
    by: string,
    requestId: string,
    answered: Answered,
  ): void {
    const refuse = (message: string): void => answered(refusal(message));
    const group = this.host.state.view.groups.find(({ members }) => members.some(({ id }) => id === memberId));
    if (group === undefined) return refuse(`${memberId} is in no group`);
    const member = group.members.find(({ id }) => id === memberId)!;
    const { health } = this.host.parts.monitor.describe(memberId);
    if (health !== 'wrong-node') return refuse(`${memberId} is not a wrong node; it is ${health}`);
    if (member === group.master && group.members.length > 1)
      return refuse(
        `as the master, ${memberId} would overwrite the data of its replicas; fail group ${group.id} over first`,
      );
    const candidate = { ...member, group: group.id, master: member === group.master ? null : group.master, isForced };
    checkNewMember(this.host, candidate, (finding) => {
      if (!finding.isFit) return answered(error(refusalText(finding)));
      if (finding.engine !== group.engine)
        return refuse(`group ${group.id} needs a server of the engine ${group.engine}`);
      // The former node id keeps clients away until the reconciler has seen the new one.
      const { node } = member;
      const command = { does: 'identify-member', group: group.id, memberId, runId: finding.runId } as const;
      this.propose({ ...command, ...(node !== undefined && { node }) }, by, requestId, answered);
    });
  }

  private changeMaster(operation: Of<'change-master'>, by: string, requestId: string, answered: Answered): void {
    const { kind, group, target, epoch } = operation;
    if (this.switching.get(group) === requestId) return this.awaitChangeOfMaster(operation, requestId, answered);
    if (epoch !== undefined && epoch !== this.host.state.view.group(group)?.epoch)
      return answered(error(`REFUSED group ${group} is not at epoch ${epoch}`));
    if (this.switching.has(group)) return answered(refusal(`a change of master in group ${group} is being made`));
    const move = this.host.state.view.moves.find((each) => each.source === group || each.target === group);
    if (move !== undefined && kind === 'planned' && operation.isForced !== true) {
      const message = `group ${group} moves slots (move ${move.id}), and a switch would begin that copy anew; FORCE does it anyway`;
      return answered(refusal(message));
    }
    const again = (): void => this.changeMaster(operation, by, requestId, answered);
    if (this.needsNewMember(operation))
      return this.addTarget(operation, by, (added) => (added.kind === 'value' ? again() : answered(added)));
    this.switching.set(group, requestId);
    const ended = (outcome: SwitchOutcome): void => {
      this.switching.delete(group);
      if (outcome.isDone) answered(value({ group, master: outcome.newMaster, how: outcome.text }));
      else answered(error(refusalText(outcome)));
    };
    this.host.parts.driver.request(kind, group, target, by, ended, operation.isForced !== true);
  }

  /** Whether a group without a master is forced to a server that is no member yet. */
  private needsNewMember({ group, isForced, kind, target }: Of<'change-master'>): boolean {
    const { parts, state } = this.host;
    if (kind !== 'forced' || isForced !== true || !/^.+:\d+$/.test(target) || state.members.has(target)) return false;
    return parts.driver.problemOf(group)?.command !== undefined;
  }

  private addTarget({ group, target }: Of<'change-master'>, by: string, answered: Answered): void {
    const at = target.lastIndexOf(':');
    const member = {
      host: target.slice(0, at),
      port: Number(target.slice(at + 1)),
      zone: '',
      role: 'replica',
    } as const;
    // The force is for the data of this group. A mistyped address must not take a server from elsewhere.
    const operation = { does: 'add-member', group, member, engine: null, isForced: false, isChecked: true } as const;
    this.addMember(operation, by, '', (verdict) => {
      const remedy = `, in 'slotcache groups add ${group} ${shellWord(target)} --force'; then repeat this request`;
      if (verdict.kind === 'error' && verdict.text.startsWith('UNSAFE '))
        answered({ ...verdict, text: verdict.text + remedy });
      else this.host.world.timers.after(0, () => answered(verdict));
    });
  }

  /** Answers a repeated request whose change of master is running or has ended: waits for the end. */
  private awaitChangeOfMaster({ group }: Of<'change-master'>, requestId: string, answered: Answered): void {
    this.waitUntil(
      () => !this.switching.has(group) && !this.host.state.failovers.has(group),
      (isOver) => {
        // Without an outcome, the change was refused before it began, and may be tried again.
        if (this.host.state.outcomeOf(requestId) === null) return answered({ kind: 'not-leader' });
        const report = this.host.state.reports.filter((each) => each.group === group).at(-1);
        const message = isOver ? undefined : this.host.parts.driver.problemOf(group)?.problem;
        if (message !== undefined) return answered(refusal(message));
        if (!isOver || report === undefined) return answered({ kind: 'lost' });
        if (!isFulfilledBy(report)) return answered(refusal(report.reason, 'ABANDONED'));
        answered(value({ group, master: report.newMaster || report.formerMaster, how: report.reason }));
      },
    );
  }

  /**
   * Whether the next report may remove the reason for a refusal. A mirror that was started a moment ago has not renewed
   * its lease yet. A proxy probes the external server once a second, so it reports a fault for a while after its end.
   */
  private awaitsReport(request: DualWriteRequest): boolean {
    const { dualWrite } = this.host.parts;
    // The leader's own change, such as the choice of a mirror, would make the state refuse this one.
    if (dualWrite.isProposing) return true;
    if (request.verb === 'SET-MODE') return dualWrite.isBlockedByProbe;
    if (request.verb !== 'START') return false;
    return dualWrite.startBlocker() !== '';
  }

  private tellFacts(answered: Answered): void {
    const { dualWrite, modes } = this.host.parts;
    askMasters(modes.context, (masters) => {
      const present = this.host.state.view.dualWrite;
      const mirror = dualWrite.startBlocker() === '' ? 'yes' : 'no';
      answered(value({ mirror, ...describeLogins(this.host.logins, present), masters }));
    });
  }

  private changeDualWrite(request: DualWriteRequest, by: string, requestId: string, answered: Answered): void {
    const { logins, parts, state, world } = this.host;
    const after = planDualWrite(request, {
      state,
      obstacles: parts.dualWrite,
      configPassword: logins.requirepass,
      random: world.random,
    });
    if (request.verb === 'UPDATE' && after === state.view.dualWrite) return answered(value(state.view.version));
    if (typeof after === 'string') return answered(error(after));
    const before = state.view.dualWrite?.version ?? 0;
    const command = { does: 'set-dual-write', before, viewVersion: null, after, text: requestText(request) } as const;
    this.propose(command, by, requestId, (verdict) => this.awaitDualWrite(request, verdict, answered));
  }

  /** @param begun the outcome of the first step */
  private awaitDualWrite(request: DualWriteRequest, begun: Verdict, answered: Answered): void {
    if (begun.kind !== 'value') return answered(begun);
    this.waitUntil(
      () => (this.host.state.view.dualWrite?.phase ?? 'running') === 'running',
      (isOver) => {
        const { events, view } = this.host.state;
        if (!isOver) return answered({ kind: 'lost' });
        if (isFulfilled(request, view.dualWrite)) return answered(value(view.version));
        const reasons = events.flatMap(({ text }) => /^DUALWRITE ABANDON \((.*)\)$/.exec(text)?.[1] ?? []);
        answered(refusal(reasons.at(-1) ?? 'it was changed meanwhile', 'ABANDONED'));
      },
    );
  }

  private setMode(command: Of<'set-database-mode'>, by: string, requestId: string, answered: Answered): void {
    const { host } = this;
    const { modes } = host.parts;
    const blocker = (): string => modes.startBlocker(command.database, command.mode);
    // A server that was added a moment ago is not identified yet, and a move that has just ended has leftovers.
    this.waitUntil(
      () => blocker() === '' && host.state.view.leftovers.length === 0,
      () => {
        const message = host.raft.isLeader ? blocker() : '';
        if (message !== '') return answered(refusal(message));
        this.propose(command, by, requestId, (begun) => this.awaitMode(command.database, begun, answered));
      },
      MODE_START_MS_MAX,
    );
  }

  /** @param begun the outcome of the first step */
  private awaitMode(database: number, begun: Verdict, answered: Answered): void {
    if (begun.kind !== 'value') return answered(begun);
    const version = Number(begun.value);
    this.waitUntil(
      () => this.host.state.view.databases.entryOf(database)?.change?.version !== version,
      (isOver) => {
        if (!isOver) return answered({ kind: 'lost' });
        const { state } = this.host;
        this.awaitProxies(() => answered(modeVerdict(state, database, version)));
      },
    );
  }

  private changeMoves({ request }: Of<'moves'>, by: string, requestId: string, answered: Answered): void {
    const { moves } = this.host.parts;
    carryOutMoveRequest(moves.context, request, {
      propose: (command) => this.propose(command, by, requestId, answered),
      answered,
    });
  }

  private addConfig(member: ConfigMember, by: string, requestId: string, answered: Answered): void {
    const { id } = member;
    this.propose({ does: 'add-config', member }, by, requestId, (verdict) => {
      if (verdict.kind !== 'value') return answered(verdict);
      const late = `TIMEOUT config server ${id} was added, but does not vote yet: is it running with 'join yes', and as new as the others?`;
      const old = `REFUSED config server ${id} has an older version than this cluster needs; upgrade it and add it again`;
      this.waitUntil(
        () => votersOf(this.host.raft.membership).includes(id) || this.levelKeeper.isTooOld(id),
        (isOver) => {
          if (!this.levelKeeper.isTooOld(id)) return answered(isOver ? verdict : error(late));
          this.propose({ does: 'remove-config', id }, by, '', () => answered(error(old)));
        },
      );
    });
  }

  private removeConfig(id: NodeId, by: string, requestId: string, answered: Answered): void {
    const { raft } = this.host;
    this.propose({ does: 'remove-config', id }, by, requestId, (verdict) => {
      if (verdict.kind !== 'value') return answered(verdict);
      this.waitUntil(
        () => !membersOf(raft.membership).includes(id),
        () => answered(verdict),
      );
    });
  }

  private lead(id: NodeId, answered: Answered): void {
    const { raft } = this.host;
    if (!votersOf(raft.membership).includes(id)) return answered(error(`REFUSED config server ${id} does not vote`));
    if (id === raft.id) return answered(value('OK'));
    raft.transferTo(id, (isDone) =>
      answered(isDone ? value('OK') : error(`REFUSED config server ${id} did not take over`)),
    );
  }

  /**
   * Calls `done(true)` when the condition is true, and `done(false)` if this node no longer leads or the time is
   * over.
   */
  private waitUntil(isTrue: () => boolean, done: (isTrue: boolean) => void, limitMs = WAIT_MS_MAX): void {
    const { world, raft } = this.host;
    const untilMs = world.clock.monotonicMs() + limitMs;
    const poll = (): void => {
      if (isTrue()) done(true);
      else if (!raft.isLeader || world.clock.monotonicMs() >= untilMs) done(false);
      else world.timers.after(POLL_MS, poll);
    };
    poll();
  }
}

/** The answer to a request, from the text that the state keeps as its outcome. */
export function answerOf(text: string): Verdict {
  if (text.startsWith(':')) return value(Number(text.slice(1)));
  const space = text.indexOf(' ');
  return refusal(text.slice(space + 1), text.slice(1, space));
}
