import { DAY_MS } from '../../../base';
import { notFound, Problem } from '../../../operations';
import { hashOf, newSecret } from '../access/secrets';
import { release } from '../addresses/retirement';
import type { Requester } from '../api/route';
import type { Call, Handlers } from '../api/routes';
import { isRetiring, type NodeRecord } from '../clusters/records';
import { DEFAULT_BUSINESS } from '../clusters/spec';
import type { Platform } from '../platform';
import type { Agents } from './agents';
import { DEFERRED, keyOf } from './deployer';
import { inventoryOf, type Host } from './inventory';
import { HOSTS } from './records';

const JOIN_WITHIN_MS = DAY_MS;

/** Says why a node that is to leave its host is still there. */
type NoteOn = (cluster: string, node: NodeRecord) => string | null;

export function hostHandlers(platform: Platform, noteOn: NoteOn) {
  const { agents, store, world } = platform;
  const hostsOf = (call: Requester): Host[] => inventoryOf(platform).filter(({ business }) => call.sees(business));
  const hostOf = (call: Call<'GET /hosts/{host}'>): Host =>
    hostsOf(call).find(({ name }) => name === call.params.host) ?? notFound('host', call.params.host);
  return {
    'GET /hosts': (call) => hostsOf(call).map((host) => describeHost(agents, noteOn, host)),
    'GET /hosts/{host}': (call) => describeHost(agents, noteOn, hostOf(call)),
    'POST /hosts'(call) {
      const { name, zone } = call.input;
      const known = hostsOf(call).find((host) => host.name === name);
      const { business = known?.business ?? DEFAULT_BUSINESS } = call.input;
      if (known !== undefined && (known.zone !== zone || known.business !== business)) {
        requireEmpty(known);
        // Until its agent has joined, a host is only an invitation, which may be corrected.
        if (known.record.keyHash !== '')
          throw new Problem(
            'conflict',
            `there is a host '${name}' in zone ${known.zone} and business ${known.business}`,
            {
              hints: [`slotcache hosts remove ${name}`],
            },
          );
      }
      const token = newSecret();
      const invitation = { tokenHash: hashOf(token), tokenExpiresAtMs: world.clock.wallMs() + JOIN_WITHIN_MS };
      const record = known?.record ?? { name, address: '', port: 0, isCordoned: false, keyHash: '' };
      store.commit(HOSTS.put(name, { ...record, zone, business, ...invitation }));
      return { name, token, expiresAtMs: invitation.tokenExpiresAtMs };
    },
    'PATCH /hosts/{host}'(call) {
      const host = hostOf(call);
      const { business = host.business, isCordoned = host.record.isCordoned } = call.input;
      if (business !== host.business) requireEmpty(host);
      const { drainedBy: _, ...undrained } = host.record;
      store.commit(HOSTS.put(host.name, { ...(isCordoned ? host.record : undrained), business, isCordoned }));
      return describeHost(agents, noteOn, hostOf(call));
    },
    'POST /hosts/{host}/drain'(call) {
      const { name, record } = hostOf(call);
      store.commit(HOSTS.put(name, { ...record, isCordoned: true, drainedBy: call.by }));
      return describeHost(agents, noteOn, hostOf(call));
    },
    'DELETE /hosts/{host}'(call) {
      const { nodes, state } = hostOf(call);
      // Whoever removes a lost host no longer waits for the clients of its load balancers.
      if (state === 'lost' && nodes.every(isRetiring)) for (const { cluster, id } of nodes) release(store, cluster, id);
      const host = hostOf(call);
      requireEmpty(host);
      const deferred = store.all(DEFERRED).filter(({ node }) => node.host === host.name);
      store.commit(HOSTS.delete(host.name), ...deferred.map(({ node }) => DEFERRED.delete(keyOf(node))));
      agents.forget(host.name);
      return describeHost(agents, noteOn, host);
    },
  } satisfies Partial<Handlers>;
}

function requireEmpty({ name, nodes }: Host): void {
  if (nodes.length === 0) return;
  const message = `${name} has nodes: ${nodes.map(({ id }) => id).join(', ')}`;
  const hints = nodes.every(isRetiring)
    ? nodes.map(({ cluster, id }) => `slotcache clusters release ${cluster} ${id}`)
    : [`slotcache hosts drain ${name}`];
  throw new Problem('refused', message, { hints });
}

export type Invitation = { name: string; token: string; expiresAtMs: number };
export type HostDescription = ReturnType<typeof describeHost>;

function describeHost(agents: Agents, noteOn: NoteOn, host: Host) {
  const { business, chargedBytes, cpuBusy, memoryBytes, name, nodes, record, report, state, usedBytes, zone } = host;
  const running = report?.nodes ?? [];
  return {
    name,
    zone,
    business,
    address: record.address,
    state,
    isCordoned: record.isCordoned,
    isDraining: record.drainedBy !== undefined,
    memoryBytes,
    usedBytes,
    chargedBytes,
    cores: report?.cores ?? 0,
    cpuBusy,
    version: report?.version ?? '',
    releases: report?.releases ?? [],
    hasHaproxy: report?.hasHaproxy ?? false,
    isSimulated: report?.isSimulated ?? false,
    nodes: nodes.map((node) => ({
      id: node.id,
      cluster: node.cluster,
      port: node.port,
      state: agents.stateOf(node),
      isRetiring: isRetiring(node),
      note: noteOn(node.cluster, node),
    })),
    /** Nodes that the agent has, and no cluster. */
    strangers: running.map(({ id }) => id).filter((id) => !nodes.some((node) => node.id === id)),
  };
}
