/**
 * ConfigNode: a config server as an object: a control plane with a disk, connections to the other config servers, and
 * clients.
 *
 * It speaks RESP, so redis-cli, cachectl, proxies and data nodes use the same commands (commands.ts). The requests of
 * one connection are carried out one after the other, because a change is answered only when it is durable. Subscribers
 * get every new view. A subscriber that has not yet received the last one waits, and then gets only the newest.
 *
 * When the server gets a number or gives one up (parts/peers/admission), its control plane is replaced. Its ports and
 * its clients stay.
 *
 * With default settings the server is alone: it creates a cluster of one, elects itself, and does not listen for peers.
 */
import { EventEmitter } from 'eventemitter3';
import { join } from 'node:path';
import { CacheError, type World } from '../../base';
import {
  Listeners,
  reloadingClientTls,
  refusalOf,
  Turn,
  rejectConnection,
  type Address,
  type Connection,
  type ConnectionHandler,
} from '../../net';
import {
  PeerMesh,
  RefusalLog,
  peerSockets,
  Admission,
  openOwnLog,
  writeNumber,
  type NumberChange,
  type OwnLog,
} from '../../parts/peers';
import { withSender } from '../../parts/documents';
import { certificateEndOf } from '../../parts/views';
import { NOBODY } from '../../raft';
import { defaultProtocolLimits, type ProtocolLimits } from '../../resp';
import type { ClusterView } from '../../slots';
import { ConfigSession } from './api/config-session';
import { ControlPlane } from './control-plane';
import { admissionHostOf } from './peers/admission-host';
import { readViewFile, retireViewFile, ownIdentity, type OwnIdentity } from './peers/own-identity';
import type { ControlIdentity } from './peers/peer-directory';
import { initialCluster } from './forming/settings';
import { serverDialer } from './failover/server-link';
import type { ConfigSettings } from './settings';
import type { ConfigEvent } from './state/state-parts';

export interface ConfigNodeEvents {
  ready: (addresses: readonly Address[]) => void;
  /** The state has changed. `events` has the changes in order; it is empty if the whole state was replaced. */
  view: (view: ClusterView, events: readonly ConfigEvent[]) => void;
  /** The server cannot continue, for example because its disk has failed, and has stopped serving. Its process should end. */
  failed: (error: Error) => void;
  /** `prepareToStop` has finished. */
  shutdown?: () => void;
  stopped: () => void;
}

/** What lasts as long as the server has one number. */
interface Run {
  readonly plane: ControlPlane;
  readonly admission: Admission;
}

/** For a server that is alone: it has no other voters to wait for, and no followers that need heartbeats. */
const ALONE = { electionTimeoutMs: 20, heartbeatMs: 19 };

/** The longest request is a recovery with the view of a backup. */
const REQUEST_BYTES_MAX = 1024 * 1024;
const REQUEST_WORDS_MAX = 2048;

/**
 * A config server, as cache-config runs it. With the default settings it is the only one, and elects itself.
 * @publicMembers constructor start listen addresses handOver stop plane world settings
 */
export class ConfigNode extends EventEmitter<ConfigNodeEvents> {
  readonly turn: Turn;
  readonly limits: ProtocolLimits = {
    ...defaultProtocolLimits(),
    bulkBytesMax: REQUEST_BYTES_MAX,
    argumentsMax: REQUEST_WORDS_MAX,
    queryBytesMax: 4 * REQUEST_BYTES_MAX,
  };
  readonly sessions = new Set<ConfigSession>();
  readonly refusals: RefusalLog;
  isShuttingDown = false;
  /** The control plane. `plane.state.view` is the newest view that this server knows. */
  plane!: ControlPlane;
  private mesh: PeerMesh | null = null;
  /** Its plane becomes `plane` when it has started. */
  private run: Run | null = null;
  private hasViewFile = false;
  readonly serverSockets: Listeners;
  private nextSessionId = 1;

  constructor(
    readonly world: World,
    readonly settings: ConfigSettings,
  ) {
    super();
    this.turn = new Turn(world.timers);
    this.refusals = new RefusalLog(world, 'clients');
    this.serverSockets = new Listeners(world, (connection) => this.accept(connection));
    const { values } = settings;
    for (const name of ['cluster-secret', 'cluster-secret-alternate'] as const)
      settings.onChange(name, () =>
        this.mesh?.useSecrets(values['cluster-secret'], values['cluster-secret-alternate']),
      );
  }

  /**
   * Loads the log, joins the cluster, and listens for clients. A server that is alone leads when this resolves. Rejects
   * with BAD_LOG (the log is damaged), BAD_VIEW, BAD_SETTING, FILE_FAILED or LISTEN_FAILED.
   */
  async start(): Promise<void> {
    const me = ownIdentity(this.settings);
    const mesh = this.makeMesh();
    this.mesh = mesh;
    try {
      this.run = this.makeRun(me);
      this.plane = this.run.plane;
      if (me.peerListener !== null) await mesh.listen(me.peerListener);
      await this.begin(me);
      await this.serverSockets.open(this.settings);
    } catch (error) {
      this.stopRun();
      await mesh.close();
      throw error;
    }
    this.emit('ready', this.serverSockets.addresses);
  }

  /** Listens on one more address; for port 0 the system chooses a port. Returns the actual address. */
  listen(address: Address): Promise<Address> {
    return this.serverSockets.add(address);
  }

  /** The addresses on which the server listens for clients. */
  get addresses(): readonly Address[] {
    return this.serverSockets.addresses;
  }

  /** If this server leads, lets another one lead, within `shutdown-handover-timeout`. Call it before `stop`. */
  handOver(): Promise<void> {
    return new Promise((resolve) =>
      this.plane.handOver(1000 * this.settings.values['shutdown-handover-timeout'], resolve),
    );
  }

  /** Emits `shutdown` when the process may end. */
  prepareToStop(signal: 'SIGTERM' | 'SIGINT'): void {
    const isGentle = signal === 'SIGTERM' && !this.isShuttingDown && this.addresses.length > 0;
    this.isShuttingDown = true;
    if (isGentle) void this.handOver().then(() => this.emit('shutdown'));
    else this.emit('shutdown');
  }

  /**
   * Stops accepting and closes everything. Changes that were answered are durable. The outcome of pending ones is
   * unknown, and their clients get an error.
   */
  async stop(): Promise<void> {
    await this.serverSockets.close();
    this.stopRun();
    this.turn.flush();
    for (const session of this.sessions) session.close();
    await this.mesh?.close();
    this.emit('stopped');
  }

  private get logDirectory(): string {
    return join(this.settings.values.dir, 'raft');
  }

  private makeMesh(): PeerMesh {
    const { world } = this;
    const { values } = this.settings;
    return new PeerMesh(
      world,
      {
        id: NOBODY,
        incarnation: '',
        clusterName: values['cluster-name'],
        secret: values['cluster-secret'],
        alternateSecret: values['cluster-secret-alternate'],
        heartbeatMs: values['heartbeat-ms'],
      },
      peerSockets(world, values['tls-peers'] ? values : null),
    );
  }

  /** @param founders given if this server writes the first state for all of them */
  private makeRun(me: OwnIdentity, founders?: ControlIdentity['founders']): Run {
    const mesh = this.mesh!;
    this.world.files.makeDirectory(this.settings.values.dir);
    this.world.files.makePrivate(this.logDirectory);
    const { storage, incarnation, number } = openOwnLog(this.world, this.logDirectory, me);
    const id = typeof number === 'number' ? number : me.id;
    const isJoining = number === 'configured' ? me.isJoining : founders === undefined;
    mesh.reset(number === 'waiting' ? NOBODY : id, incarnation);
    try {
      const plane = this.makePlane({ ...me, id, incarnation, isJoining, founders }, storage);
      const admission = new Admission(admissionHostOf(plane), mesh, me, number);
      admission.onChange = (change) => this.changeNumber(me, change);
      return { plane, admission };
    } catch (error) {
      storage.close();
      throw error;
    }
  }

  private makePlane(identity: OwnIdentity & ControlIdentity, storage: OwnLog['storage']): ControlPlane {
    const { world } = this;
    const { values } = this.settings;
    const initial = initialCluster(values);
    const dial = serverDialer(world, {
      username: values['server-username'],
      get password() {
        return values['server-password'];
      },
      tls: values['tls-servers'] ? reloadingClientTls(world, values) : null,
    });
    const configured = { electionTimeoutMs: values['election-timeout-ms'], heartbeatMs: values['heartbeat-ms'] };
    const times = identity.peerListener === null ? ALONE : configured;
    const ownFacts = () => ({ refusal: this.refusals.lasting, certificateEnd: certificateEndOf(this.serverSockets) });
    const former = readViewFile(world.files, values.dir);
    this.hasViewFile = former !== null;
    const plane = new ControlPlane(
      world,
      identity,
      { storage, peers: this.mesh!, dial, logins: values, ownFacts },
      {
        ...times,
        initialCluster: initial,
        hasClusterClients: values['cluster-clients'],
        ...(former !== null && { initialState: former }),
      },
    );
    plane.followers = () => [...this.sessions].filter((session) => session.followsView);
    plane.onChange = (events) => this.changed(events);
    plane.onFailed = (error) => this.fail(error);
    return plane;
  }

  private begin(me: OwnIdentity): Promise<void> {
    const { plane, world } = this;
    const isAlone = me.peerListener === null;
    return new Promise((resolve, reject) => {
      this.startRun(me, (error) => {
        if (error !== null) return reject(error);
        if (!isAlone) return resolve();
        const poll = (): void => {
          if (plane.isElected) resolve();
          else if (plane.leader === NOBODY || plane.leader === plane.id) world.timers.after(1, poll, true);
          else resolve();
        };
        poll();
      });
    });
  }

  private startRun(me: OwnIdentity, done: (error: Error | null) => void): void {
    const { plane, admission } = this.run!;
    plane.start((error) => {
      if (error !== null) return done(error);
      this.plane = plane;
      if (this.hasViewFile && !plane.identity.isJoining) retireViewFile(this.world.files, this.settings.values.dir);
      if (me.peerListener !== null) admission.start();
      done(null);
    });
  }

  private stopRun(): void {
    this.run?.admission.stop();
    this.run?.plane.stop();
  }

  private changeNumber(me: OwnIdentity, change: NumberChange): void {
    const { plane, world } = this;
    const isTaken = change.kind === 'take';
    if (isTaken) world.log('notice', `This config server has the number ${change.id} now`);
    else world.log('warning', `This config server gives up the number ${plane.id}: ${change.reason}`);
    try {
      writeNumber(world.files, this.logDirectory, isTaken ? `${change.id} ${plane.identity.incarnation}` : 'discard');
      this.stopRun();
      this.run = this.makeRun(me, isTaken ? change.founders : undefined);
      this.startRun(me, (error) => error !== null && this.run!.plane.fail(error));
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.run!.plane.fail(error);
    }
  }

  private fail(error: Error): void {
    this.stopRun();
    this.emit('failed', error);
  }

  private changed(events: readonly ConfigEvent[]): void {
    const { view } = this.plane.state;
    for (const { by, text, version } of events)
      this.world.log('notice', `Version ${version}: ${withSender(text, `by ${by}`)}`);
    for (const session of this.sessions) session.offer(events);
    this.emit('view', view, events);
  }

  private accept(connection: Connection): ConnectionHandler {
    const refusal = refusalOf(connection, this.settings.values, 'cache-config', this.sessions.size);
    if (refusal !== null) return rejectConnection(connection, refusal);
    const session = new ConfigSession(this.nextSessionId++, this, connection);
    this.sessions.add(session);
    return session;
  }
}
