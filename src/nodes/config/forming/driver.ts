/**
 * FormingDriver: lets data nodes join their groups, and forms a new cluster. It works on the leader only.
 *
 * A node with the setting `group` repeats GROUP JOIN until it is a member, and is answered at once, with the result of the
 * last round. In each round the leader asks these nodes for INFO at the addresses that they have named, decides
 * (join-plan.ts), and proposes one command. The requests are kept in memory only, because the next leader gets them too.
 */
import { shellWord } from '../../../parts/documents';
import { JOIN_INTERVAL_MS, type JoinAnswer } from '../../../parts/views';
import type { OperationsHost } from '../api/operations';
import type { ShapeReply } from '../api/reply-types';
import { askServer } from '../ask-server';
import type { ControlHost, ControlPart } from '../control-host';
import { readInfo } from '../failover/info-reader';
import { MemberIndex } from '../leases/member-index';
import { isOfOtherCluster, planJoins, waitFor, type Applicant, type Candidate } from './join-plan';
import { isFormed, joinBlocker } from './changes';
import type { FormingCommand, InitialCluster, Shape } from './records';
import { recoverByItself } from './self-recovery';

/** A node that has not asked for so long has stopped or joined. */
const FORGET_MS = 10 * JOIN_INTERVAL_MS;
/** A cluster without slots waits so long after the last new node, because the next one may have data. */
const SETTLE_MS = 4 * JOIN_INTERVAL_MS;
const APPLICANTS_MAX = 10_000;
const UNDECIDED = waitFor('');

interface Application {
  readonly applicant: Applicant;
  readonly askedMs: number;
  answer: JoinAnswer;
}

export class FormingDriver implements ControlPart {
  /** The key is the run id, because two processes may name one address. */
  private readonly applications = new Map<string, Application>();
  private readonly memberIndex = new MemberIndex();
  private lastArrivalMs = -Infinity;
  private isBusy = false;
  private cancelRounds: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost & OperationsHost,
    readonly initial: InitialCluster = { shape: null, modes: [], settings: {} },
  ) {}

  start(): void {
    this.stateChanged();
  }

  stop(): void {
    this.cancelRounds?.();
    this.cancelRounds = null;
    this.applications.clear();
  }

  leadershipChanged(): void {
    this.stop();
    this.start();
  }

  stateChanged(): void {
    if (this.shape !== undefined) this.beginRounds();
  }

  /** Notes the request of a node, and returns what it must do. */
  apply(applicant: Applicant): JoinAnswer {
    const { applications, host, nowMs } = this;
    const { id, runId } = applicant;
    const known = applications.get(runId);
    if (known === undefined && applications.size >= APPLICANTS_MAX) return waitFor('too many nodes ask to join');
    if (known === undefined) this.lastArrivalMs = nowMs;
    if ((host.state.members.get(id)?.runId ?? runId) !== runId) host.parts.monitor.addressClaimed(id);
    const answer = this.answerByState(applicant) ?? known?.answer ?? UNDECIDED;
    // An order is given once, and again only if the next round still finds it necessary.
    applications.set(runId, { applicant, askedMs: nowMs, answer: answer.order === 'wait' ? answer : UNDECIDED });
    this.beginRounds();
    return answer;
  }

  waiting(): ShapeReply['waiting'] {
    return [...this.applications.values()].flatMap(({ answer, applicant }) => {
      const { reason } = this.answerByState(applicant) ?? answer;
      return reason === '' ? [] : [{ id: applicant.id, group: applicant.group, reason }];
    });
  }

  private beginRounds(): void {
    if (this.host.isLeader) this.cancelRounds ??= this.host.world.timers.every(JOIN_INTERVAL_MS, () => this.round());
  }

  /** Returns null if the answer depends on the data of the node. */
  private answerByState({ group, id, runId }: Applicant): JoinAnswer | null {
    const { state } = this.host;
    const member = this.memberIndex.of(state, runId) ?? this.memberIndex.at(state, id);
    if (member?.group.id === group) return UNDECIDED;
    if (member !== null) {
      const remedy = `'slotcache groups remove ${member.group.id} ${shellWord(member.id)}' lets it change groups`;
      return waitFor(`it stays a member of group ${member.group.id}; ${remedy}`);
    }
    const blocker = isFormed(state.view) ? joinBlocker(state, id, group) : null;
    return blocker === null ? null : waitFor(blocker);
  }

  private round(): void {
    const { applications, nowMs } = this;
    const { view } = this.host.state;
    for (const [runId, { askedMs }] of applications) if (nowMs - askedMs > FORGET_MS) applications.delete(runId);
    if (this.isBusy) return;
    const update = this.dueUpdate();
    if (update !== null) return this.propose(update);
    const { outsiders } = this;
    if (isFormed(view) ? outsiders.length === 0 : !this.isSettled) return;
    this.isBusy = true;
    this.examine(outsiders, (candidates) => {
      this.isBusy = false;
      if (this.cancelRounds !== null) this.decide(candidates);
    });
  }

  /** The first shape of a cluster that was recovered or formed by an operator, or the new zone of a member. */
  private dueUpdate(): FormingCommand | null {
    const { state } = this.host;
    const { shape } = this.initial;
    if (shape !== null && state.shape === undefined && isFormed(state.view)) {
      const present = state.view.groups;
      const groups = Math.max(shape.groups, present.length);
      const most = Math.max(shape.replicas ?? 0, ...present.map(({ members }) => members.length - 1));
      return { does: 'set-shape', shape: { groups, replicas: shape.replicas === null ? null : most }, isInitial: true };
    }
    for (const { applicant } of this.applications.values()) {
      const { runId, zone } = applicant;
      const found = this.memberIndex.of(state, runId);
      if (zone !== '' && found?.group.members.some((each) => each.id === found.id && each.zone !== zone))
        return { does: 'set-zone', memberId: found.id, zone };
    }
    return null;
  }

  private examine(applicants: readonly Applicant[], done: (candidates: readonly Candidate[]) => void): void {
    const candidates: Candidate[] = [];
    if (applicants.length === 0) done(candidates);
    for (const applicant of applicants) {
      askServer(this.host, applicant, [['INFO']], (replies) => {
        const info = typeof replies === 'string' ? null : readInfo(String(replies[0]));
        const fault = typeof replies === 'string' ? replies : 'leads to another process';
        const reason = `its address ${fault} (check its announce-host and bind, and server-password of the config servers)`;
        candidates.push({ ...applicant, info: info?.report.runId === applicant.runId && info.node ? info : reason });
        if (candidates.length === applicants.length) done(candidates);
      });
    }
  }

  private decide(examined: readonly Candidate[]): void {
    const { host, initial, shape } = this;
    const state = host.state.with({ shape });
    const candidates = examined.filter((each) => this.answerByState(each) === null);
    const runIds = new Set(candidates.map(({ runId }) => runId));
    if (!isFormed(state.view) && this.outsiders.some(({ runId }) => !runIds.has(runId))) return;
    const seeds = candidates.filter((each) => isOfOtherCluster(state, each)).map(({ id }) => id);
    if (seeds.length > 0 && state.view.groups.length === 0) {
      this.isBusy = true;
      return recoverByItself(host, { seeds, asking: candidates.map(({ id }) => id) }, (reason) => {
        this.isBusy = false;
        for (const runId of runIds) this.setAnswer(runId, waitFor(reason ?? ''));
      });
    }
    const hasKeys = (id: string): boolean | null => {
      const report = host.parts.monitor.info(id)?.report;
      return report === undefined || report.isLoading ? null : report.hasKeys;
    };
    const { answers, command } = planJoins({ state, initial, hasKeys }, candidates);
    // A refused proposal would enter the log in each round.
    const trial = command === null ? null : host.state.apply(command, { atMs: 0, by: '' });
    const otherwise = trial?.accepted === false ? waitFor(trial.message) : UNDECIDED;
    for (const runId of runIds) this.setAnswer(runId, answers.get(runId) ?? otherwise);
    if (command === null || trial?.accepted !== true) return;
    if (command.does === 'form-cluster' && command.owners.length < command.shape.groups)
      host.world.log(
        'warning',
        `Group ${command.owners[0]} gets all slots, because it has keys. Run 'slotcache rebalance'`,
      );
    this.propose(command);
  }

  private setAnswer(runId: string, answer: JoinAnswer): void {
    const application = this.applications.get(runId);
    if (application !== undefined) application.answer = answer;
  }

  private propose(command: FormingCommand): void {
    this.isBusy = true;
    this.host.propose(command, `config server ${this.host.id}`, () => (this.isBusy = false));
  }

  /** The nodes whose data decide whether they join. */
  private get outsiders(): Applicant[] {
    const all = Array.from(this.applications.values(), ({ applicant }) => applicant);
    return all.filter((each) => this.answerByState(each) === null);
  }

  private get isSettled(): boolean {
    return this.nowMs - Math.max(this.lastArrivalMs, this.host.leaderSinceMs) >= SETTLE_MS;
  }

  private get shape(): Shape | undefined {
    return this.host.state.shape ?? this.initial.shape ?? undefined;
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}
