/**
 * OlderReplicas: what a node does differently for replicas that cannot read everything that it writes.
 *
 *   before a sync    it finds the release of the replica (replication/releases.ts)
 *   snapshots        have an RDB version that the replica reads
 *   the stream       has only commands that the oldest replica knows (Downgrader), also for some time after that replica
 *                    has gone, so that it can continue
 *   a partial sync   only if the replica knows all commands that it lacks
 *
 * If fields of hashes have expiries and a replica has no such hashes, it waits: it keeps its old data, and gets a
 * snapshot when these fields are gone. If the release cannot be found, the replica is served as the newest one. If it
 * then leaves twice without having loaded its snapshot, it is served as the oldest one. Replicas that fail again and
 * again wait longer each time, so that full syncs do not follow each other for ever.
 *
 * A node that is itself a replica cannot change the stream. It disconnects its older replicas before a command that
 * they do not know.
 */
import { isIP } from 'node:net';
import { backOffMs, type World } from '../../base';
import type { CommandArguments } from '../../commands';
import { clientTls } from '../../net';
import {
  NEWEST_RELEASE,
  OLDEST_RELEASE,
  probeRelease,
  RELEASES,
  StreamReader,
  type Feeds,
  type Release,
  type ReplicaFeed,
} from '../../replication';
import type { Journal, Keyspace } from '../../storage';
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
  /** When a replica of each release was last connected. */
  private readonly seenAtMs = new Map<Release, number>();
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
    if (feed.release !== null || port === 0 || isIP(host) === 0) return done();
    const { settings, tasks, world } = this.node;
    const tls = settings.values['tls-replication'] ? clientTls(settings.values) : null;
    feed.isBeingProbed = true;
    this.probed.add(feed);
    probeRelease({ host, port }, world.timers, tls, (release) =>
      tasks.betweenCommands(() => {
        this.probed.delete(feed);
        feed.isBeingProbed = false;
        if (feed.state === 'gone') return;
        feed.release = release ?? this.guessRelease(feed);
        const served = `Replica ${feed.name} is served as ${(feed.release ?? NEWEST_RELEASE).name}`;
        if (release === null) this.warn(`${served}. Its version is unknown, because ${host}:${port} gives no answer`);
        else world.log('notice', served);
        done();
      }),
    );
  }

  private guessRelease({ name }: ReplicaFeed): Release | null {
    const former = this.former.get(name);
    if (former === undefined) return null;
    return former.release ?? (former.failures >= FAILURES_BEFORE_FALLBACK ? OLDEST_RELEASE : null);
  }

  /** The RDB version for a snapshot that begins now. */
  rdbVersionFor({ release }: ReplicaFeed): number {
    const { keyspace, settings } = this.node;
    const { fieldExpiriesVersion, rdbVersion } = release ?? NEWEST_RELEASE;
    if (keyspace.hasFieldExpiries && fieldExpiriesVersion !== null) return fieldExpiriesVersion;
    return Math.min(settings.values['rdb-version'], rdbVersion);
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
    const { former, node, nowMs, replication, seenAtMs } = this;
    for (const [name, { leftAtMs }] of former) {
      if (nowMs - leftAtMs > REMEMBERED_MS) former.delete(name);
    }
    for (const { release } of replication.feeds.all) if (release !== null) seenAtMs.set(release, nowMs);
    const oldest = RELEASES.find((release) => nowMs - (seenAtMs.get(release) ?? -Infinity) <= REMEMBERED_MS);
    if (oldest === undefined || oldest === NEWEST_RELEASE || replication.isReplica) {
      node.downgrader = null;
    } else if (oldest !== node.downgrader?.release) {
      node.downgrader = new Downgrader(node, oldest, (args) => {
        for (const feed of replication.feeds.all.slice()) this.rejectUnlessKnown(feed, args, 'has no older form');
      });
    }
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
    if (feed.release === null || !feed.needsStream || isKnownTo(feed.release, args)) return;
    const { feeds } = this.replication;
    this.warn(
      `Disconnecting replica ${feed.name}: ${feed.release.name} cannot apply a command ${JSON.stringify(optionAt(args, 0))}, which ${reason}`,
    );
    this.rejected.add(feed);
    if (feed.state === 'online') feeds.finish(feed);
    else feeds.drop(feed);
  }

  // ── failures ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** A replica has disconnected. */
  left(feed: ReplicaFeed): void {
    const { name, release } = feed;
    if (feed.listeningPort === 0 || release === NEWEST_RELEASE) return;
    const before = this.former.get(name)?.failures ?? 0;
    const hasFailed = this.rejected.has(feed) || (feed.hasSnapshot && !feed.hasAcknowledged);
    const failures = hasFailed ? before + 1 : feed.hasAcknowledged ? 0 : before;
    this.former.set(name, { release, failures, leftAtMs: this.nowMs });
  }

  /** Whether a snapshot for a waiting replica may begin now. */
  mayBegin(feed: ReplicaFeed): boolean {
    const reason = this.reasonToWait(feed);
    if (reason === null) return true;
    if (!this.explained.has(feed)) this.warn(`Replica ${feed.name} must wait: ${reason}`);
    this.explained.add(feed);
    return false;
  }

  private reasonToWait({ name, release }: ReplicaFeed): string | null {
    if (release?.fieldExpiriesVersion === null && this.node.keyspace.hasFieldExpiries) {
      return 'fields of hashes have expiries, so it needs Redis 7.4, Valkey 9 or later';
    }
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

function lacksCommands(release: Release | null): release is Release {
  return release !== null && release.since < NEWEST_RELEASE.since;
}
