/**
 * AgentService: answers the requests of agents (src/agent/protocol.ts). An agent is trusted for its own host only.
 */
import { isIP } from 'node:net';
import * as v from 'valibot';
import { AGENT_PATHS, NODE_STATES, type HostIdentity, type PollAnswer, type PollRequest } from '../../agent';
import { Attempts } from '../access/attempts';
import type { Audit } from '../access/audit';
import { hashOf } from '../access/secrets';
import { checked } from '../api/inputs';
import type { Request } from '../api/router';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import { Table } from '../store';
import { HOSTS, type HostRecord } from './records';

const EPOCH = new Table<number>('epoch');

const TEXT = v.pipe(v.string(), v.maxLength(200));
const AMOUNT = v.pipe(v.number(), v.finite(), v.minValue(0));
const PORT = v.pipe(AMOUNT, v.integer(), v.maxValue(65_535));
const JOIN = v.object({ token: TEXT, key: v.pipe(TEXT, v.minLength(32)) });
const OUTCOME = v.union([v.object({ id: TEXT, error: v.string() }), v.object({ id: TEXT, result: v.unknown() })]);
const POLL: v.GenericSchema<unknown, PollRequest> = v.object({
  report: v.object({
    address: v.pipe(
      TEXT,
      v.check((text) => isIP(text) === 4, 'must be an IPv4 address'),
    ),
    port: PORT,
    version: TEXT,
    releases: v.array(TEXT),
    tlsReleases: v.exactOptional(v.array(TEXT)),
    hasHaproxy: v.boolean(),
    isSimulated: v.boolean(),
    memoryBytes: AMOUNT,
    usedBytes: AMOUNT,
    cores: AMOUNT,
    cpuBusy: AMOUNT,
    networkBusy: AMOUNT,
    firstEphemeralPort: PORT,
    nodes: v.array(
      v.object({ id: TEXT, state: v.picklist(NODE_STATES), pid: AMOUNT, restarts: AMOUNT, residentBytes: AMOUNT }),
    ),
  }),
  working: v.array(TEXT),
  auditHead: TEXT,
});

export class AgentService {
  private readonly attempts: Attempts;
  private readonly epoch: number;

  constructor(
    private readonly platform: Platform,
    private readonly audit: Audit,
  ) {
    const { store, world } = platform;
    this.attempts = new Attempts(world.clock);
    // With the time in it, an admin that starts from an old copy of its directory has the highest epoch too.
    this.epoch = Math.max((store.get(EPOCH, '') ?? 0) + 1, Math.floor(world.clock.wallMs()));
    store.commit(EPOCH.put('', this.epoch));
  }

  hostOf(key: string): HostRecord | undefined {
    const hash = hashOf(key);
    return this.platform.store.all(HOSTS).find(({ keyHash }) => keyHash === hash);
  }

  async answer(request: Request): Promise<unknown> {
    const { input, path, token } = request;
    if (path === AGENT_PATHS.join) return this.join(request);
    const host = this.hostOf(token);
    if (host === undefined) throw new Problem('unauthenticated', 'no host has this key; was it removed?');
    if (path === AGENT_PATHS.poll) return this.poll(host, checked(POLL, input));
    if (path !== AGENT_PATHS.outcome) notFound('operation', path.slice(0, 300));
    this.platform.agents.settle(host.name, checked(OUTCOME, input));
    return {};
  }

  private join({ from, input }: Request): HostIdentity {
    const { store, world } = this.platform;
    const succeeded = this.attempts.begin(from);
    const { key, token } = checked(JOIN, input);
    let host = this.hostOf(key);
    if (host === undefined) {
      const tokenHash = hashOf(token);
      host = store
        .all(HOSTS)
        .find((each) => each.tokenHash === tokenHash && each.tokenExpiresAtMs > world.clock.wallMs());
      const outcome = host === undefined ? 'failed: unknown token' : 'requested';
      this.audit.record({ by: '', from, request: 'join', input: { host: host?.name ?? '' }, outcome });
      if (host === undefined) throw new Problem('unauthenticated', 'the join token is unknown, used or expired');
      store.commit(HOSTS.put(host.name, { ...host, tokenHash: '', keyHash: hashOf(key) }));
    }
    succeeded();
    return identityOf(host);
  }

  private async poll(host: HostRecord, request: PollRequest): Promise<PollAnswer> {
    const { agents, store, world } = this.platform;
    const { address, port } = request.report;
    if (host.address !== '' && host.address !== address)
      throw new Problem('conflict', `host ${host.name} has the address ${host.address}, not ${address}`);
    if (host.address === '' || host.port !== port) store.commit(HOSTS.put(host.name, { ...host, address, port }));
    const isKnown = this.audit.contains(request.auditHead);
    if (!isKnown && agents.auditHeadOf(host.name) !== request.auditHead)
      world.log('warning', `The audit log was changed: it lacks an entry that host ${host.name} has seen`);
    const commands = await agents.poll(host.name, request);
    const auditHead = isKnown ? this.audit.head : request.auditHead;
    return { epoch: this.epoch, host: identityOf(host), commands, auditHead };
  }
}

function identityOf({ business, name, zone }: HostRecord): HostIdentity {
  return { name, zone, business };
}
