/**
 * Renewal: issues the certificates that are due, and brings them to the nodes, which load them while they run.
 *
 * It looks at the certificate that each node presents, and sends the one of the record if they differ. Nothing but the
 * record is durable. So it needs no task, works beside one, and goes on after a crash or when a host returns.
 */
import { once } from 'node:events';
import { connect } from 'node:tls';
import { backOffMs, MINUTE_MS, within, type Timers } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import { CLUSTERS, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { Copies } from '../recovery/copies';
import { startRounds } from '../rounds';
import { hasTls, nodeTlsOf, withDueCertificates, type TlsCluster } from './issuing';
import { certificateOf, type Certificate } from '../../../net';

export interface NodeCertificate {
  readonly id: string;
  readonly host: string;
  /** `unknown`: neither the node nor its agent has answered yet. */
  readonly state: 'current' | 'outdated' | 'unknown';
  readonly expiresAtMs: number | null;
}

interface Watch {
  /** What the node presented last. If it does not listen, what its agent has stored for it. */
  known: Certificate | null;
  /** If this text changes, the node is checked at once. */
  basis: string;
  checks: number;
  dueMs: number;
  isBusy: boolean;
}

const EXPIRY_METRIC = 'slotcache_admin_certificate_expiry_timestamp_seconds';
const TICK_MS = 500;
const CHECK_EVERY_MS = MINUTE_MS;
const HANDSHAKE_MS_MAX = 3000;

export class Renewal {
  /** The key is the id of the node. */
  private watches = new Map<string, Watch>();

  constructor(
    private readonly platform: Platform,
    private readonly copies: Pick<Copies, 'untilSettled'>,
    private readonly presented = presentedBy,
  ) {}

  start(): void {
    startRounds(this.platform, TICK_MS, 'renew certificates', () => this.tick());
  }

  statesOf(cluster: TlsCluster): NodeCertificate[] {
    return holdersOf(cluster).map(({ host, id }) => {
      const known = this.watches.get(id)?.known ?? null;
      if (known === null) return { id, host, state: 'unknown', expiresAtMs: null };
      const isCurrent = known.fingerprint === cluster.certificates.nodes.fingerprint;
      return { id, host, state: isCurrent ? 'current' : 'outdated', expiresAtMs: known.expiresAtMs };
    });
  }

  *samples(): Iterable<Sample> {
    for (const record of this.platform.store.all(CLUSTERS).filter(hasTls)) {
      const { authority, former, nodes } = record.certificates;
      const inUse = { nodes: [nodes, ...this.statesOf(record)], authority: [authority, ...former] };
      for (const [certificate, all] of Object.entries(inUse)) {
        const firstMs = Math.min(...all.map(({ expiresAtMs }) => expiresAtMs ?? Infinity));
        yield [EXPIRY_METRIC, firstMs / 1000, { certificate, cluster: record.spec.name }];
      }
    }
  }

  private tick(): void {
    const { store, world } = this.platform;
    for (const cluster of store.all(CLUSTERS)) {
      const renewed = withDueCertificates(cluster, world.clock.wallMs());
      if (renewed === cluster) continue;
      store.commit(CLUSTERS.put(cluster.spec.name, renewed));
      world.log('notice', `The certificate of ${cluster.spec.name} is renewed`);
    }
    const clusters = store.all(CLUSTERS).filter(hasTls);
    this.watches = new Map(
      clusters.flatMap((each) => holdersOf(each).map((node) => [node.id, this.watch(each, node)])),
    );
  }

  /** Begins a check of the node if one is due. */
  private watch(cluster: TlsCluster, node: NodeRecord): Watch {
    const { agents, stopping, world } = this.platform;
    const { fingerprint } = cluster.certificates.nodes;
    const watch = this.watches.get(node.id) ?? { known: null, basis: '', checks: 0, dueMs: 0, isBusy: false };
    const basis = `${fingerprint} ${agents.livenessOf(node.host)} ${agents.stateOf(node)}`;
    if (watch.isBusy || (watch.basis === basis && world.clock.monotonicMs() < watch.dueMs)) return watch;
    watch.checks = watch.basis === basis ? watch.checks + 1 : 0;
    watch.basis = basis;
    watch.isBusy = true;
    this.check(cluster.spec.name, node, watch)
      .catch(({ message }: Error) => {
        if (!stopping.aborted) world.log('warning', `Cannot renew the certificate of ${node.id}: ${message}`);
      })
      .finally(() => {
        const isCurrent = watch.known?.fingerprint === fingerprint;
        const pauseMs = isCurrent ? CHECK_EVERY_MS : backOffMs(TICK_MS, CHECK_EVERY_MS, watch.checks);
        watch.dueMs = world.clock.monotonicMs() + pauseMs;
        watch.isBusy = false;
      });
    return watch;
  }

  private async check(name: string, node: NodeRecord, watch: Watch): Promise<void> {
    const { agents, stopping: signal, store, world } = this.platform;
    const listens = node.kind !== 'mirror' && ['running', 'unknown'].includes(agents.stateOf(node));
    if (listens) {
      const presented = await this.presented(world.timers, node);
      watch.known = presented ?? watch.known;
    }
    // An admin with an old copy of its state must not bring back a retired authority.
    await this.copies.untilSettled(name, signal);
    const certificates = store.get(CLUSTERS, name)?.certificates;
    if (certificates === undefined || (listens && watch.known?.fingerprint === certificates.nodes.fingerprint)) return;
    if (agents.livenessOf(node.host) !== 'ready' || agents.stateOf(node) === 'missing') return;
    await agents.send(node.host, { does: 'certify', node: node.id, tls: nodeTlsOf(certificates) }, { signal });
    if (!listens) watch.known = certificates.nodes;
  }
}

/** Resolves with null if the node does not answer. Nothing is sent, so even an expired certificate may be read. */
export async function presentedBy(timers: Timers, { address, id, port }: NodeRecord): Promise<Certificate | null> {
  const socket = connect({ host: address, port, rejectUnauthorized: false }).on('error', () => undefined);
  try {
    await within(timers, HANDSHAKE_MS_MAX, id, once(socket, 'secureConnect'));
    return certificateOf(socket.getPeerX509Certificate()!);
  } catch {
    return null;
  } finally {
    socket.destroy();
  }
}

function holdersOf({ nodes }: ClusterRecord): NodeRecord[] {
  return nodes.filter(({ kind }) => kind !== 'balancer');
}
