/**
 * Member: one process of a group. It joins a RaftNode, its log and a PeerMesh, and keeps them in line with the roster.
 *
 * A member without a disk is admitted as a config server is (parts/peers/admission). When it takes or gives up a number, its
 * Raft node is replaced. It has applied nothing by then, so the machine and the waiting proposals stay.
 */
import { CacheError, ignore, isFailpointOn, type World } from '../../base';
import type { TcpAddress } from '../../net';
import {
  Admission,
  BootstrapLog,
  MembershipReconciler,
  openOwnLog,
  PeerMesh,
  peerSockets,
  writeNumber,
  type AdmissionHost,
  type Applicant,
  type ListedServer,
  type NumberChange,
  type OwnLog,
  type PeerMessage,
} from '../../parts/peers';
import {
  membershipOf,
  membersOf,
  NO_MEMBERS,
  NOBODY,
  RaftNode,
  votersOf,
  type NodeId,
  type Transport,
} from '../../raft';
import { Agreement } from './agreement';
import { Directory } from './directory';
import { leaderEntryOf, OnceMachine } from './once-machine';
import { Proposer } from './proposer';
import { firstRoster, type RosterChange, type Seat } from './roster';
import type { RaftServiceOptions } from './start-raft';

const TICK_MS = 100;
const WORDING = { name: 'member', listing: '`peers`, or from addMember()', recovery: ', which loses the state' };

export class Member {
  readonly proposer: Proposer;
  readonly agreement: Agreement;
  private readonly me: Applicant;
  private readonly directory: Directory;
  private readonly machine: OnceMachine;
  private readonly mesh: PeerMesh;
  private readonly transport: Transport = {
    send: (message) => this.mesh.send(message.to, { kind: 'raft', message }),
    onMessage() {},
    onGone() {},
  };
  /** The last known address of each number. A removed member is needed until Raft has removed it too. */
  private readonly addresses = new Map<NodeId, string>();
  private node!: RaftNode;
  private stopRun = (): void => undefined;
  private followed = '';
  private wasListed = false;
  private isTending = false;
  private shownLeader: number | null = null;
  private stopped: Promise<void> | null = null;

  /** @throws CacheError BAD_SETTING, FILE_FAILED */
  constructor(
    private readonly world: World,
    private readonly options: RaftServiceOptions<unknown, unknown>,
  ) {
    const { dir, id, join, peers, secret = '', timeoutMs = 10_000 } = options;
    const initialConfigs = Object.entries(peers).map(([each, peerAddress]) => ({ id: Number(each), peerAddress }));
    const isJoining = join !== undefined;
    this.me = { id, peerAddress: join ?? peers[id], initialConfigs, isJoining, needsAllFounders: isJoining };
    this.directory = new Directory(world.files, dir, Object.keys(peers).map(Number));
    this.machine = new OnceMachine(options.machine);
    const identity = {
      id: NOBODY,
      incarnation: '',
      clusterName: this.directory.clusterName,
      secret,
      peerName: 'member',
    };
    this.mesh = new PeerMesh(world, identity, peerSockets(world, null));
    this.mesh.onGone = (peer) => this.transport.onGone(peer);
    this.mesh.onMessage = (from, message) => this.attempt(() => this.receive(from, message));
    this.proposer = new Proposer(world, { id, timeoutMs }, this.machine, (entry) => this.submit(entry));
    this.agreement = new Agreement(
      world,
      this.mesh,
      this.machine,
      (number) => this.idOf(number),
      (error) => this.report(error),
    );
    // Raft is in the middle of its work when it applies a change.
    this.machine.onRoster = () => world.timers.endOfTurn(() => this.attempt(() => this.rosterChanged()));
  }

  async start(address: TcpAddress): Promise<void> {
    this.beginRun();
    await this.mesh.listen(address);
  }

  /** @param reason what later calls reject with */
  stop(reason: Error = new CacheError('CLOSED', 'this member has stopped')): Promise<void> {
    this.proposer.stop(reason);
    this.agreement.stop();
    this.stopRun();
    return (this.stopped ??= this.mesh.close());
  }

  get leader(): number | null {
    return this.idOf(this.node.leader);
  }

  get members(): { id: number; address: string; votes: boolean; isConnected: boolean }[] {
    const { mesh, node } = this;
    return this.seats.map(({ address, id, number }) => ({
      id,
      address,
      votes: node.isStarted && votersOf(node.membership).includes(number),
      isConnected: number === node.id || mesh.connected.includes(number),
    }));
  }

  /** The address of a founder comes from `peers`, where it may change between starts. */
  private get seats(): readonly Seat[] {
    const { directory, machine, me, options } = this;
    const seats =
      machine.roster?.seats ?? me.initialConfigs.map(({ id }) => ({ id, number: id, address: '', disk: '' }));
    return seats.map((seat) => ({
      ...seat,
      address: options.peers[seat.id] ?? seat.address,
      disk: isFailpointOn('disks-forgotten') ? '' : seat.disk || directory.diskOf(seat.number),
    }));
  }

  private idOf(number: NodeId): number | null {
    return this.seats.find((seat) => seat.number === number)?.id ?? null;
  }

  /** @param founders given if this member writes the first state for all of them */
  private beginRun(founders?: readonly ListedServer[]): void {
    const { machine, me, options, transport, world } = this;
    const own = openOwnLog(world, this.directory.log, me);
    const storage = new BootstrapLog(own.storage);
    const id = typeof own.number === 'number' ? own.number : me.id;
    const first = membershipOf(me.initialConfigs.map((each) => each.id));
    const membership = own.number === 'configured' ? first : NO_MEMBERS;
    const node = new RaftNode(
      world,
      { machine, storage, transport },
      { id, membership, compactAfterEntries: options.snapshotEvery ?? 10_000 },
    );
    this.node = node;
    this.stopRun = () => storage.close();
    node.onLeader = () => world.timers.endOfTurn(() => this.attempt(() => this.leaderChanged()));
    node.onFailed = (error) => this.fail(error);
    node.mayCompact = () => node.applied >= machine.appliedIndex && this.agreement.allowsSnapshot();
    node.onSnapshotFailed = (cause) =>
      this.report(
        new CacheError('BAD_LOG', `a snapshot has failed, so the log grows until one succeeds: ${String(cause)}`, {
          cause,
        }),
      );
    if (founders === undefined) return this.startNode(own);
    const seats = founders.map((each) => ({
      id: each.id,
      number: each.id,
      address: each.peerAddress,
      disk: each.incarnation,
    }));
    storage.open({ membership: first, data: machine.snapshot(firstRoster(seats)) }, (error) =>
      error === null ? this.attempt(() => this.startNode(own)) : this.fail(error),
    );
  }

  private startNode({ incarnation, number }: OwnLog): void {
    const { me, mesh, node, world } = this;
    node.start();
    mesh.reset(number === 'waiting' ? NOBODY : node.id, incarnation);
    const host = this.admissionHost(incarnation);
    const admission = new Admission(host, mesh, me, number);
    const reconciler = new MembershipReconciler(
      world,
      node,
      () => host.servers(),
      () => true,
      'Members',
    );
    const cancelTick = world.timers.every(TICK_MS, () => {
      if (number !== 'waiting') this.follow();
      if (node.isLeader && !this.isTending) this.tendRoster(incarnation);
      if (this.machine.roster !== null) reconciler.takeStep();
    });
    this.stopRun = () => {
      cancelTick();
      admission.stop();
      node.stop();
    };
    admission.onChange = (change) => this.attempt(() => this.changeNumber(change, incarnation));
    admission.start();
    this.followed = '';
    if (number !== 'waiting') this.follow();
  }

  private admissionHost(incarnation: string): AdmissionHost {
    const { node, world } = this;
    return {
      world,
      wording: WORDING,
      incarnation,
      foundingEntries: 0,
      raft: () => node,
      isLeader: () => node.isLeader,
      servers: () =>
        this.seats.map(({ address, disk, number }) => ({ id: number, peerAddress: address, incarnation: disk })),
      confirm: (done) => node.read(done),
      admit: (found, former, done) => {
        if (former === null || this.idOf(former) !== found.id) done(`there is no member ${found.id} with that address`);
        else if (this.machine.roster === null) done('all members must run this version first');
        else this.lead({ kind: 'replace-disk', number: former, disk: found.incarnation }, () => done(null));
      },
    };
  }

  private changeNumber(change: NumberChange, incarnation: string): void {
    const { directory, world } = this;
    if (change.kind === 'take')
      world.log('notice', `This member is admitted, and has the number ${change.id} in the log`);
    else world.log('warning', `This member does not vote until it is admitted again: ${change.reason}`);
    writeNumber(world.files, directory.log, change.kind === 'take' ? `${change.id} ${incarnation}` : 'discard');
    directory.forgetDisks();
    this.stopRun();
    this.beginRun(change.kind === 'take' ? change.founders : undefined);
  }

  private receive(from: NodeId, message: PeerMessage): void {
    const { directory, mesh, node } = this;
    if (message.kind === 'answer') this.agreement.take(from, message.answer);
    if (message.kind === 'request') for (const entry of message.request.words) node.propose(Buffer.from(entry), ignore);
    if (message.kind !== 'raft') return;
    // A pre-vote promises nothing, and a member sends one before it knows whether it may keep its number.
    if (directory.diskOf(from) === '' && !message.message.type.startsWith('pre-'))
      directory.noteDisk(from, mesh.firstIncarnationOf(from));
    this.transport.onMessage(message.message);
  }

  private submit(entry: string): void {
    const { mesh, node } = this;
    if (node.isLeader) node.propose(Buffer.from(entry), ignore);
    else mesh.send(node.leader, { kind: 'request', number: 0, request: { words: [entry], by: '', requestId: '' } });
  }

  /** A member that knows no leader accepts unknown numbers, because one of them may have been added since, and may lead. */
  private follow(): void {
    const { addresses, directory, node, seats } = this;
    for (const { address, number } of seats) addresses.set(number, address);
    const numbers = new Set([...seats.map(({ number }) => number), ...membersOf(node.membership), node.leader]);
    numbers.delete(NOBODY);
    const peers = Array.from(numbers, (id) => ({
      id,
      address: addresses.get(id) ?? '',
      incarnation: seats.find(({ number }) => number === id)?.disk ?? directory.diskOf(id),
    }));
    const letsInUnknown = node.leader === NOBODY || this.idOf(node.id) === null;
    const text = JSON.stringify([peers, letsInUnknown]);
    if (text !== this.followed) this.mesh.follow(peers, letsInUnknown);
    this.followed = text;
  }

  /** Begins the roster, and notes disks in it. */
  private tendRoster(ownDisk: string): void {
    const { machine, node } = this;
    const seats = this.seats.map((seat) => (seat.number === node.id ? { ...seat, disk: ownDisk } : seat));
    const done = (): void => void (this.isTending = false);
    if (machine.roster !== null) {
      const news = seats.find(({ disk }, i) => disk !== '' && machine.roster!.seats[i].disk === '');
      this.isTending = news !== undefined;
      return news && this.lead({ kind: 'note-disk', number: news.number, disk: news.disk }, done);
    }
    this.isTending = true;
    this.lead({ kind: 'begin', seats }, done);
  }

  private lead(change: RosterChange, done: () => void): void {
    this.node.propose(leaderEntryOf(change), done);
  }

  private rosterChanged(): void {
    const isListed = this.idOf(this.node.id) !== null;
    this.directory.noteRoster();
    // After a restart, this member must know the others before it has a leader.
    this.node.saveCommit();
    if (this.wasListed && !isListed)
      this.proposer.stop(new CacheError('CLOSED', 'this member was removed from its group'));
    this.wasListed = isListed;
    this.leaderChanged();
  }

  private leaderChanged(): void {
    const { leader, options, world } = this;
    this.proposer.repeat();
    if (leader !== this.shownLeader) world.timers.endOfTurn(() => options.onLeader?.(leader));
    this.shownLeader = leader;
  }

  /** A member whose files cannot be written must stop. */
  private attempt(work: () => void): void {
    try {
      if (this.stopped === null) work();
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.fail(error);
    }
  }

  private fail(error: Error): void {
    this.world.log('warning', 'This member stops');
    this.report(error);
    void this.stop(error);
  }

  private report(error: Error): void {
    this.world.log('warning', error.message);
    this.world.timers.endOfTurn(() => this.options.onError?.(error));
  }
}
