/**
 * Siblings: the other proxies of the cluster, for clients of Redis Cluster and of Sentinel.
 */
import { createHash } from 'node:crypto';
import keySlot from 'cluster-key-slot';
import { asBuffer } from '../../base';
import type { CommandArguments, CommandSpec } from '../../commands';
import { addressOf } from '../../net';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

export const CLUSTER_SLOTS = 16_384;
export const SIBLINGS_EVERY_MS = 1000;

export interface ProxyAddress {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly isSelf: boolean;
}

/** The slot that Redis Cluster gives to an argument. No key is stored by it. */
export function clusterSlotOf({ buffer, starts, ends }: CommandArguments, i: number): number {
  return keySlot(asBuffer(buffer).subarray(starts[i], ends[i]));
}

export class Siblings {
  /** The proxies with a lease. */
  private registered: readonly string[] = [];
  private wasAsked = false;

  constructor(private readonly node: ProxyNode) {}

  /** Must be called every SIBLINGS_EVERY_MS. */
  refresh(): void {
    const { controlPlane, settings } = this.node;
    if (this.wasAsked || settings.values['cluster-protocol'])
      controlPlane?.listOtherProxies((addresses) => (this.registered = addresses));
  }

  /** The first one is the proxy that clients should use: this one, unless it drains. */
  nodesFor({ connection }: Session): ProxyAddress[] {
    const { drain, settings } = this.node;
    const own = settings.values['announce'] || connection.localAddress;
    const all = [...new Set([own, ...settings.values['siblings'], ...this.registered])].sort();
    const first = all.indexOf(own) + Number(drain.isLeaving);
    this.wasAsked = true;
    return [...all.slice(first), ...all.slice(0, first)].map((address) => ({
      id: createHash('sha1').update(address).digest('hex'),
      ...addressOf(address),
      isSelf: address === own,
    }));
  }

  /** The error that sends a cluster client to a sibling while this proxy drains; null if the command runs here. */
  redirection(session: Session, spec: CommandSpec): string | null {
    if (
      !this.node.settings.values['cluster-protocol'] ||
      session.transaction !== null ||
      session.watch !== null ||
      spec.firstKey === 0
    )
      return null;
    const [{ host, isSelf, port }] = this.nodesFor(session);
    return isSelf ? null : `MOVED ${clusterSlotOf(session.command, spec.firstKey)} ${host}:${port}`;
  }
}
