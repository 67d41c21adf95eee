/**
 * ProxyMemory: keeps a proxy within `memory-limit`. After the local cache and the tracking table, its steps concern clients: their
 * windows shrink (clients/flow.ts), long requests wait, and at last the clients that hold most are closed.
 */
import { MemoryAccount, MIB, sum, type AccountOwner } from '../../base';
import { ClientMemory, clientParts } from '../../parts/sessions';
import type { ProxyNode } from './proxy-node';

/** What the supervisor of workers takes. */
const SUPERVISOR_BYTES = 64 * MIB;

export class ProxyMemory implements AccountOwner {
  readonly account: MemoryAccount;
  readonly clients: ClientMemory;

  constructor(private readonly node: ProxyNode) {
    this.account = new MemoryAccount(node.world, this);
    this.clients = new ClientMemory(node, this.account);
    node.settings.onChange('workers', () => this.open());
  }

  open(): void {
    const { 'memory-limit': givenBytes, workers } = this.node.settings.values;
    this.account.open(givenBytes, (bytes) => (workers === 0 ? bytes : (bytes - SUPERVISOR_BYTES) / workers));
  }

  measured(): void {
    if (this.account.isTight && this.node.localCache.giveWay()) this.account.expectGarbage();
    this.clients.measured();
    this.node.tracing.tracking.measured(this.account, this.node.world);
  }

  parts(): Record<string, number> {
    const { backends, sessions } = this.node;
    const { replies, requests } = clientParts([...sessions.values()]);
    return { requests: requests + sum([...backends.all], ({ log, unsentBytes }) => log.bytes + unsentBytes), replies };
  }
}
