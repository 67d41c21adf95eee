/**
 * Leases while the disk of the leader is slow: real config servers, their client connections and the links of
 * followers, on virtual time. Each sync of the leader takes half a second, and clients send changes meanwhile.
 */
import { describe, expect, test } from 'vitest';
import { Random, silentLog, type World } from '../../../src/base';
import { ConfigSession } from '../../../src/nodes/config/api/config-session';
import { addressText, Turn, type Connection, type ConnectionHandler } from '../../../src/net';
import { defaultProtocolLimits, type Reply } from '../../../src/resp';
import type { ClusterView } from '../../../src/slots';
import {
  Lease,
  readProxyAnswer,
  readServerAnswer,
  ViewLink,
  type Connect,
  type ViewFollower,
} from '../../../src/parts/views';
import { rounds } from '../../rounds';
import { PlaneCluster } from './plane-cluster';

const SYNC_MS = 500;
const SLOW_FOR_MS = 5000;
const CHANGE_EVERY_MS = 200;
const MEMBER = '10.0.0.9:6379';

/** A proxy or a data node, as far as leases are concerned. */
class Follower implements ViewFollower {
  readonly lease = new Lease();
  readonly link: ViewLink;
  private version = -1;

  constructor(
    readonly kind: 'PROXY' | 'SERVER',
    readonly runId: string,
    private readonly cluster: PlaneCluster,
    connect: Connect,
    seed: number,
  ) {
    const { clock } = cluster.time;
    const world: World = {
      clock,
      timers: cluster.time.timers,
      random: new Random(seed),
      files: null as never,
      log: silentLog,
    };
    const servers = [1, 2, 3].map((id) => ({ host: `10.0.0.${id}`, port: 6390 }));
    this.link = new ViewLink(world, servers, this, connect);
    this.link.start();
  }

  knownVersion(): number {
    return this.version;
  }

  password(): string {
    return '';
  }

  introduction(): readonly string[] | null {
    return this.kind === 'PROXY' ? ['PROXY', 'REGISTER', this.runId, '10.0.0.8:6380'] : null;
  }

  view({ version }: ClusterView): void {
    this.version = Math.max(this.version, version);
    this.link.viewInForce(version);
  }

  renewed(sentMs: number, arrivedMs: number, answer: readonly Reply[]): void {
    if (this.kind === 'PROXY') return this.lease.renewed(sentMs, readProxyAnswer(answer).leaseMs, arrivedMs);
    const { leaseMs, viewVersion } = readServerAnswer(answer)!;
    // A data node ignores answers that are based on an older view than it knows.
    if (viewVersion >= this.version) this.lease.renewed(sentMs, leaseMs, arrivedMs);
  }

  get isHeld(): boolean {
    return this.lease.isHeld(this.cluster.time.nowMs);
  }
}

/** Connects followers to the config servers of a cluster. */
function connectTo(cluster: PlaneCluster): Connect {
  const { time } = cluster;
  const nodes = new Map(
    [...cluster.planes].map(([id, plane]) => {
      const sessions = new Set<ConfigSession>();
      plane.onChange = (events) => sessions.forEach((session) => session.offer(events));
      const settings = { values: { requirepass: '' } };
      const node = { plane, sessions, settings, limits: defaultProtocolLimits(), turn: new Turn(time.timers) };
      return [`10.0.0.${id}:6390`, node];
    }),
  );
  const end = (other: () => ConnectionHandler, close: () => void): Connection => ({
    remoteAddress: '',
    localAddress: '10.0.0.8:50000',
    isLocal: false,
    unsentBytes: 0,
    write: (bytes) => {
      const copy = Buffer.from(bytes);
      time.after(1, () => other().received(copy, 0, copy.length));
      return true;
    },
    pauseReading: () => undefined,
    resumeReading: () => undefined,
    end: close,
    finish: close,
    destroy: close,
  });
  return (address, handler, opened) => {
    time.after(1, () => {
      const node = nodes.get(addressText(address))!;
      const close = (): void => session.closed();
      const session: ConfigSession = new ConfigSession(
        1,
        node as never,
        end(() => handler, close),
      );
      node.sessions.add(session);
      opened(end(() => session, close));
    });
  };
}

function longestGaps(seed: number): number[] {
  const cluster = new PlaneCluster([1, 2, 3]);
  const { time } = cluster;
  const leader = cluster.leader();
  for (const line of [
    'FAILOVER PAUSE',
    'GROUP CREATE 1',
    'GROUP ADD 1 10.0.0.9 6379 ENGINE slotcache NOCHECK',
    'SLOTS SPREAD 1',
  ]) {
    cluster.ask(leader.id, line);
  }
  leader.propose({ does: 'identify-member', group: 1, memberId: MEMBER, runId: 'server' }, 'test', () => undefined);
  const connect = connectTo(cluster);
  const followers = (['PROXY', 'SERVER'] as const).map(
    (kind, i) => new Follower(kind, kind.toLowerCase(), cluster, connect, seed * 2 + i),
  );
  time.run(1000 + seed * 13);
  expect(followers.map(({ isHeld }) => isHeld)).toEqual([true, true]);

  const log = cluster.logs.get(leader.id)!;
  const append = log.append.bind(log);
  log.append = (hardState, entries, done) =>
    append(hardState, entries, (error) => void time.after(SYNC_MS, () => done(error)));
  const longest = [0, 0];
  const gaps = [0, 0];
  for (let ms = 0; ms < SLOW_FOR_MS; ms++) {
    if (ms % CHANGE_EVERY_MS === 0) {
      cluster.plane(1 + (seed % 3)).request(['SET', 'failover-interval-ms', '0'], 'test', () => undefined);
    }
    time.run(1);
    followers.forEach(({ isHeld }, i) => {
      gaps[i] = isHeld ? 0 : gaps[i] + 1;
      longest[i] = Math.max(longest[i], gaps[i]);
    });
  }
  return longest;
}

describe('while each sync of the leader takes half a second', () => {
  test('the leases of a proxy and a data node do not lapse', () => {
    const gaps = Array.from({ length: rounds(3, 20) }, (_, seed) => longestGaps(seed));
    expect(Math.max(...gaps.flat()), JSON.stringify(gaps)).toBe(0);
  });
});
