/**
 * OlderReplicas: what a node does differently for replicas that cannot read everything that it writes.
 *
 *   before a sync    it finds the release of the replica (replication/releases.ts)
 *   snapshots        have an RDB version that the replica reads
 *   the stream       has only commands that the oldest replica knows (Downgrader), also for some time after that replica
 *                    has gone, so that it can continue
 *   a partial sync   only if the replica knows all commands that it lacks
 *
 * A replica waits if there are values that it lacks: hashes whose fields have expiries, or those of a module. It keeps its
 * old data, and gets a snapshot when these values are gone.
 *
 * If the release cannot be found, the stream is written for the oldest one. The replica proves by loading a snapshot that it
 * has modules and functions. If it leaves twice without having loaded one, it is taken to have neither. Replicas that fail
 * again and again wait longer each time, so that full syncs do not follow each other for ever.
 *
 * A node that is itself a replica cannot change the stream. It disconnects its older replicas before a command that
 * they do not know.
 */
import { isIP } from 'node:net';
import { backOffMs, type World } from '../../../base';
import type { CommandArguments } from '../../../commands';
import { latestClientTls } from '../../../net';
import {
  commonModules,
  GUESSED_RELEASE,
  modulesOfReader,
  moduleTypesIn,
  NEWEST_RELEASE,
  OLDEST_RELEASE,
  probeRelease,
  RELEASES,
  StreamReader,
  supportOfType,
  type Feeds,
  type Release,
  type ReplicaFeed,
} from '../../../parts/replication';
import { RDB_VERSION, type Journal, type Keyspace } from '../../../storage';
import type { BackgroundTasks } from '../background-tasks';
import type { ServerSettings } from '../settings';
import { Downgrader } from './downgrader';
import { isKnownTo, optionAt } from './known-commands';

/** How long the stream is still written for a replica that has gone, and how long its failures are remembered. */
const REMEMBERED_MS = 600_000;
/** A replica that lacks more than this gets a snapshot, because checking more would block the node for too long. */
const CHECKED_BYTES_MAX = 32 * 1024 * 1024;
/** One failure may be a broken link. */
const FAILURES_BEFORE_FALLBACK = 2;
/** The pause after one more failure. It doubles with each further one. */
const PAUSE_MS_MIN = 2000;
const PAUSE_MS_MAX = 300_000;

interface OlderReplicasHost {
  readonly world: World;
  readonly settings: ServerSettings;
  readonly keyspace: Keyspace;
  readonly persistence: { readonly functions: readonly Uint8Array[] };
  readonly journal: Journal;
  readonly tasks: BackgroundTasks;
  downgrader: Downgrader | null;
}

interface ReplicationState {
  readonly feeds: Feeds;
  readonly isReplica: boolean;
  commitPending(): boolean;
}

/** What is remembered of a replica that has gone. */
interface FormerReplica {
  readonly release: Release | null;
  /** Connections in a row that ended because it could not read a snapshot or a command. */
  readonly failures: number;
  readonly leftAtMs: number;
}

export class OlderReplicas {
  /** By the name of the replica. */
  private readonly former = new Map<string, FormerReplica>();
  /** When a replica of each release was last connected. Releases with other modules have other keys. */
  private readonly seen = new Map<string, { readonly release: Release; readonly atMs: number }>();
  private readonly probed = new Set<ReplicaFeed>();
  /** Replicas that were disconnected before a command that they do not know. */
  private readonly rejected = new WeakSet<ReplicaFeed>();
  /** Waiting replicas for which the reason was logged. */
  private readonly explained = new WeakSet<ReplicaFeed>();

  constructor(
    private readonly node: OlderReplicasHost,
    private readonly replication: ReplicationState,
  ) {}

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  stop(): void {
    for (const feed of this.probed) this.replication.feeds.drop(feed);
  }

  // ── what a replica can read ──────────────────────────────────────────────────────────────────────────────────

  /** Finds the release of a replica. Calls `done` at once or between two later commands, unless the replica has gone. */
  identify(feed: ReplicaFeed, done: () => void): void {
    // Not the announced address: a client must not be able to make this node connect to a third host.
    const { remoteHost: host, listeningPort: port } = feed;
    if (feed.isObserver) feed.release = NEWEST_RELEASE;
    const announced = feed.release;
    if (announced === NEWEST_RELEASE || isIP(host) === 0) return done();
    if (port === 0) {
      // A Redis without a TCP port has this capability, and a tool such as redis-cli has not.
      if (feed.knowsPsync2) feed.release ??= GUESSED_RELEASE;
      return done();
    }
    const { settings, tasks, world } = this.node;
    let tls;
    try {
      tls = settings.values['tls-replication'] ? latestClientTls(settings.values) : null;
    } catch (error) {
      // The files may be in the middle of a renewal. The replica connects again.
      world.log('warning', `Cannot ask a replica for its version: ${(error as Error).message}`);
      return this.replication.feeds.drop(feed);
    }
    feed.isBeingProbed = true;
    this.probed.add(feed);
    probeRelease({ host, port }, world.timers, tls, (release) =>
      tasks.betweenCommands(() => {
        this.probed.delete(feed);
        feed.isBeingProbed = false;
        if (feed.state === 'gone') return;
        // The commands of Valkey do not tell its release.
        if (announced === null) feed.release = release ?? this.guessRelease(feed);
        else feed.release = { ...announced, modules: (release ?? this.guessRelease(feed)).modules ?? {} };
        const types = Object.keys(feed.release.modules ?? {}).join(' and ');
        const served = `Replica ${feed.name} is served as ${feed.release.name}${types && ` with ${types}`}`;
        const unknown = announced === null ? 'version is' : 'modules are';
        if (release === null) this.warn(`${served}. Its ${unknown} unknown, because ${host}:${port} gives no answer`);
        else world.log('notice', served);
        done();
      }),
    );
  }

  private guessRelease({ name }: ReplicaFeed): Release {
    const former = this.former.get(name);
    if (former === undefined) return GUESSED_RELEASE;
    return former.release ?? (former.failures >= FAILURES_BEFORE_FALLBACK ? OLDEST_RELEASE : GUESSED_RELEASE);
  }

  /** Must be called when a snapshot for these replicas has begun. */
  snapshotBegan(group: readonly ReplicaFeed[]): void {
    const modules = modulesOfReader(moduleTypesIn(this.node.keyspace));
    for (const feed of group) if (isGuessed(feed.release)) feed.release = { ...GUESSED_RELEASE, modules };
    this.update();
  }

  /** The RDB version for a snapshot that begins now. */
  rdbVersionFor({ release, wantsOnlySnapshot }: ReplicaFeed): number {
    const { keyspace, persistence, settings } = this.node;
    const { fieldExpiriesVersion, rdbVersion } = release ?? NEWEST_RELEASE;
    const ofStreams = keyspace.streams.rdbVersion;
    if (ofStreams > 0 && (ofStreams <= rdbVersion || wantsOnlySnapshot)) return ofStreams;
    if (keyspace.hasFieldExpiries && fieldExpiriesVersion !== null) return fieldExpiriesVersion;
    // Version 9 has no function libraries.
    const hasLibraries = persistence.functions.length > 0 && !wantsOnlySnapshot;
    if (hasLibraries && isGuessed(release)) return RDB_VERSION;
    const needsLibraries = hasLibraries && release === NEWEST_RELEASE;
    return Math.min(Math.max(settings.values['rdb-version'], needsLibraries ? RDB_VERSION : 0), rdbVersion);
  }

  /** Whether a replica knows all commands of the backlog from `offset` on. */
  knowsStreamFrom({ release }: ReplicaFeed, offset: number): boolean {
    if (!lacksCommands(release)) return true;
    if (!this.replication.commitPending()) return false;
    const backlog = this.replication.feeds.backlog!;
    if (!backlog.reaches(offset) || backlog.end - offset > CHECKED_BYTES_MAX) return false;
    const reader = new StreamReader();
    let isKnown = true;
    backlog.send(offset, backlog.end - offset, {
      write: (bytes) => {
        isKnown &&= reader.read(bytes, 0, bytes.length, (args) => isKnownTo(release, args));
        return true;
      },
    });
    return isKnown;
  }

  // ── the stream ───────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Chooses the release for which the stream is written. Called when replicas or the role have changed, and regularly.
   */
  update(): void {
    const { former, node, nowMs, replication, seen } = this;
    for (const [name, { leftAtMs }] of former) {
      if (nowMs - leftAtMs > REMEMBERED_MS) former.delete(name);
    }
    const present: Release[] = [];
    for (const { needsStream, release } of replication.feeds.all) {
      if (!lacksCommands(release)) continue;
      seen.set(JSON.stringify(release), { release, atMs: nowMs });
      if (needsStream) present.push(release);
    }
    for (const [key, { atMs }] of seen) if (nowMs - atMs > REMEMBERED_MS) seen.delete(key);
    if (seen.size === 0 || replication.isReplica) {
      node.downgrader = null;
      return;
    }
    const recent = Array.from(seen.values(), ({ release }) => release);
    const oldest = RELEASES.find(({ name }) => recent.some((release) => release.name === name))!;
    const common = { ...oldest, modules: commonModules(present, recent) };
    if (JSON.stringify(common) === JSON.stringify(node.downgrader?.release)) return;
    node.downgrader = new Downgrader(node, common, (args) => {
      for (const feed of replication.feeds.all.slice()) this.rejectUnlessKnown(feed, args, 'has no older form');
    });
  }

  /** Checks whole commands of the master's stream that are about to be sent to this node's replicas. */
  checkRelayed(buffer: Uint8Array, start: number, end: number): void {
    const { all } = this.replication.feeds;
    // Backwards, because a rejected replica is removed.
    for (let i = all.length - 1; i >= 0; i--) {
      const feed = all[i];
      if (!lacksCommands(feed.release)) continue;
      new StreamReader().read(buffer, start, end, (args) => {
        this.rejectUnlessKnown(feed, args, 'comes from our master. Let the replica follow that master directly');
        return feed.isAttached;
      });
    }
  }

  private rejectUnlessKnown(feed: ReplicaFeed, args: CommandArguments, reason: string): void {
    if (!lacksCommands(feed.release) || !feed.needsStream || isKnownTo(feed.release, args)) return;
    const { feeds } = this.replication;
    this.warn(
      `Disconnecting replica ${feed.name}: ${feed.release.name} cannot apply a command ${JSON.stringify(optionAt(args, 0))}, which ${reason}`,
    );
    this.rejected.add(feed);
    if (feed.state !== 'online' || !feeds.backlog!.reaches(feed.position)) return feeds.drop(feed);
    feeds.finish(feed);
  }

  // ── failures ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** A replica has disconnected. */
  left(feed: ReplicaFeed): void {
    const { name, release } = feed;
    if (feed.listeningPort === 0 || release === NEWEST_RELEASE) return;
    const before = this.former.get(name)?.failures ?? 0;
    const hasFailed = this.rejected.has(feed) || (feed.hasSnapshot && !feed.hasAcknowledged);
    const failures = hasFailed ? before + 1 : feed.hasAcknowledged ? 0 : before;
    const isUnproven = isGuessed(release) && !feed.hasAcknowledged;
    this.former.set(name, { release: isUnproven ? null : release, failures, leftAtMs: this.nowMs });
  }

  /** Whether a snapshot for a waiting replica may begin now. */
  mayBegin(feed: ReplicaFeed): boolean {
    const reason = this.lackOf(feed) ?? this.reasonToPause(feed);
    if (reason === null) return true;
    if (!this.explained.has(feed)) this.warn(`Replica ${feed.name} must wait: ${reason}`);
    this.explained.add(feed);
    return false;
  }

  /** Why a replica cannot load the data; null if it can. */
  private lackOf({ release, wantsOnlySnapshot }: ReplicaFeed): string | null {
    if (release?.fieldExpiriesVersion === null && this.node.keyspace.hasFieldExpiries) {
      const asked = isGuessed(release) ? ', and a port at which it can be asked' : '';
      return `fields of hashes have expiries, so it needs Redis 7.4, Valkey 9 or later${asked}`;
    }
    const { streams } = this.node.keyspace;
    if (
      streams.releasedEntries > 0 &&
      !wantsOnlySnapshot &&
      (release ?? NEWEST_RELEASE).rdbVersion < streams.rdbVersion
    ) {
      return 'streams have entries that XNACK has released, so it needs Redis 8.8 or this version of slotcache';
    }
    if (!lacksCommands(release) || isGuessed(release) || wantsOnlySnapshot) return null;
    const type = moduleTypesIn(this.node.keyspace).find((each) => supportOfType(release, each) === 'none');
    return type === undefined
      ? null
      : `there are keys of the type ${type}, so it needs that module, and a port at which it can be asked`;
  }

  private reasonToPause({ name }: ReplicaFeed): string | null {
    const former = this.former.get(name);
    if (former === undefined || former.failures <= FAILURES_BEFORE_FALLBACK) return null;
    const pauseMs = backOffMs(PAUSE_MS_MIN, PAUSE_MS_MAX, former.failures - FAILURES_BEFORE_FALLBACK - 1);
    if (this.nowMs - former.leftAtMs >= pauseMs) return null;
    return `it has failed ${former.failures} times in a row. The next full sync begins in ${pauseMs / 1000} s`;
  }

  private warn(message: string): void {
    this.node.world.log('warning', message);
  }
}

function isGuessed(release: Release | null): boolean {
  return release?.name === GUESSED_RELEASE.name;
}

function lacksCommands(release: Release | null): release is Release {
  return release !== null && release !== NEWEST_RELEASE;
}
