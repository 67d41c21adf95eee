/**
 * AgentService: answers the requests of agents (src/platform/agent/protocol.ts). An agent is trusted for its own host only.
 */
import * as v from 'valibot';
import { VERSION } from '../../../base';
import { notFound, Problem } from '../../../operations';
import { isOutdatedVersion, OLDEST_VERSION } from '../../../slots';
import {
  AGENT_PATHS,
  clusterOfNode,
  JOIN,
  OUTCOME,
  POLL,
  type HostIdentity,
  type JoinRequest,
  type PollAnswer,
  type PollRequest,
} from '../../agent';
import { Attempts } from '../access/attempts';
import type { Audit } from '../access/audit';
import { hashOf } from '../access/secrets';
import { checked } from '../api/inputs';
import type { Request } from '../api/router';
import type { Platform } from '../platform';
import type { Copies } from '../recovery/copies';
import { beginEpoch, EPOCH } from '../recovery/records';
import { HOSTS, type HostRecord } from './records';

export class AgentService {
  private readonly attempts: Attempts;

  constructor(
    private readonly platform: Platform,
    private readonly audit: Audit,
    private readonly copies: Copies,
  ) {
    this.attempts = new Attempts(platform.world.clock);
  }

  hostOf(key: string): HostRecord | undefined {
    const hash = hashOf(key);
    return this.platform.store.all(HOSTS).find(({ keyHash }) => keyHash === hash);
  }

  async answer(request: Request): Promise<unknown> {
    const { input, path, token } = request;
    if (path === AGENT_PATHS.join) return this.join(request);
    const host = this.hostOf(token);
    if (host === undefined)
      throw new Problem('unauthenticated', 'no host has this key; `hosts add` makes a new join-token');
    if (path === AGENT_PATHS.poll) return this.poll(host, pollOf(input));
    if (path !== AGENT_PATHS.outcome) notFound('operation', path.slice(0, 300));
    this.platform.agents.settle(host.name, checked(OUTCOME, input));
    return {};
  }

  private join({ from, input }: Request): HostIdentity {
    const { store, world } = this.platform;
    const succeeded = this.attempts.begin(from);
    const { former, key, token } = checked(JOIN, input);
    let host = this.hostOf(key);
    if (host === undefined) {
      const tokenHash = hashOf(token);
      host = store
        .all(HOSTS)
        .find((each) => each.tokenHash === tokenHash && each.tokenExpiresAtMs > world.clock.wallMs());
      const outcome = host === undefined ? 'failed: unknown token' : 'requested';
      this.audit.record({ by: '', from, request: 'join', input: { host: host?.name ?? '' }, outcome });
      if (host === undefined) throw new Problem('unauthenticated', 'the join token is unknown, used or expired');
      if (former !== undefined) this.takeOver(host, former, from);
      store.commit(HOSTS.put(host.name, { ...host, tokenHash: '', keyHash: hashOf(key) }));
    }
    succeeded();
    return identityOf(host);
  }

  /** Only a token, which an administrator has made, lets this admin overrule the epoch and the audit log of another. */
  private takeOver(host: HostRecord, former: NonNullable<JoinRequest['former']>, from: string): void {
    const { business, name, zone } = former.host ?? host;
    if (name !== host.name || zone !== host.zone || business !== host.business) {
      const command = `hosts add ${name} ${zone} --business ${business}`;
      throw new Problem('conflict', `this host has nodes, so it needs a token from \`${command}\``);
    }
    if (former.epoch >= this.platform.store.get(EPOCH, '')!) beginEpoch(this.platform, former.epoch);
    if (this.audit.contains(former.auditHead)) return;
    const input = { reason: `host ${name} comes from an admin with another log` };
    this.audit.record({ by: '', from, request: 'break', input, outcome: 'accepted', accepted: [former.auditHead] });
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
    this.copies.check(host.name, request.copies);
    const waiting = agents.poll(host.name, request);
    if (this.copies.dueAt(host.name).some(({ contents }) => contents !== null)) agents.wake(host.name);
    const commands = this.withoutOutdated(host.name, request, await waiting);
    const auditHead = isKnown ? this.audit.head : request.auditHead;
    const copies = this.copies.dueAt(host.name);
    return { version: VERSION, epoch: store.get(EPOCH, '')!, host: identityOf(host), commands, auditHead, copies };
  }

  /** A command may have waited here since before the host showed that the record of its cluster is outdated. */
  private withoutOutdated(
    host: string,
    request: PollRequest,
    commands: PollAnswer['commands'],
  ): PollAnswer['commands'] {
    const unknown = this.copies.check(host, request.copies);
    const outdated = commands.filter(({ command }) => {
      const node = 'spec' in command ? command.spec.id : 'node' in command ? command.node : '';
      return unknown.includes(clusterOfNode(node) ?? '');
    });
    for (const { id } of outdated)
      this.platform.agents.settle(host, { id, error: 'it has a newer record of the cluster' });
    return commands.filter((each) => !outdated.includes(each));
  }
}

/** The version is checked first, because the poll of an older agent lacks fields. @throws Problem refused, invalid */
function pollOf(input: unknown): PollRequest {
  const { version } = checked(v.object({ report: v.pick(POLL.entries.report, ['version']) }), input).report;
  if (!isOutdatedVersion(version)) return checked(POLL, input);
  throw new Problem(
    'refused',
    `this cache-agent has version ${version}. Upgrade the whole platform to ${OLDEST_VERSION} first, or stop it with all its nodes and start it with the new version`,
  );
}

function identityOf({ business, name, zone }: HostRecord): HostIdentity {
  return { name, zone, business };
}
