/**
 * AdminLink: the agent's end of the protocol. It joins, polls, hands commands on, and delivers their outcomes.
 *
 * If the admin does not know its key, and it has a token that it has not used, it joins again. It then gets another key,
 * so that the former admin cannot command it if that comes back.
 */
import { createHash, randomBytes } from 'node:crypto';
import { assert, CacheError, pause, readJson, type World, withoutCredentials } from '../../base';
import { isOutdatedVersion, TOO_OLD } from '../../slots';
import { AdminRefusal, type AdminClient } from './admin-client';
import type { ClusterCopies } from './cluster-copies';
import {
  AGENT_PATHS,
  HOST_IDENTITY,
  POLL_ANSWER,
  type AgentCommand,
  type CommandOutcome,
  type HostIdentity,
  type HostReport,
  type JoinRequest,
  type PollRequest,
} from './protocol';
import { readState, writeState } from './state-files';

export interface LinkHost {
  readonly copies: ClusterCopies;
  report(): HostReport;
  execute(id: string, command: AgentCommand): Promise<unknown>;
}

interface LinkRecord {
  readonly key: string;
  /** This is null until the agent has joined. */
  readonly identity: HostIdentity | null;
  readonly epoch: number;
  readonly auditHead: string;
  /** The hash of the token with which it has joined. */
  readonly tokenHash?: string;
}

const RETRY_MS = 250;
/** The pause between polls that bring nothing new, in case the admin does not hold them. */
const IDLE_MS = 20;
/** Statuses of 4xx that ask for another try. */
const TRANSIENT = [408, 429];

export class AdminLink {
  /** When the admin has last answered a poll, on the monotonic clock. At first it is the start of the agent. */
  answeredMs: number;
  private record: LinkRecord;
  private readonly working = new Set<string>();
  private outage: string | null = null;
  private isTokenRefused = false;
  private isStopped = false;
  private abandonPoll = (): void => {};

  /** @throws CacheError BAD_SETTING, FILE_FAILED */
  constructor(
    private readonly world: World,
    private readonly path: string,
    private readonly client: AdminClient,
    private readonly token: string,
    private readonly host: LinkHost,
  ) {
    const stored = readState<LinkRecord>(world.files, path);
    this.record = stored ?? { key: randomBytes(32).toString('base64url'), identity: null, epoch: 0, auditHead: '' };
    this.answeredMs = world.clock.monotonicMs();
    if (this.identity === null && token === '') {
      throw new CacheError('BAD_SETTING', 'this host has not joined yet: set join-token to a token from the admin');
    }
    if (stored === null) writeState(world.files, path, this.record);
  }

  get identity(): HostIdentity | null {
    return this.record.identity;
  }

  /** Resolves after `stop`. Rejects if the admin refuses the join. */
  async run(): Promise<void> {
    while (!this.isStopped) {
      try {
        await (this.identity === null ? this.join({ token: this.token, key: this.record.key }) : this.poll());
      } catch (error) {
        if (this.identity === null && isFinal(error)) throw error;
        this.logOutage(error as Error);
        if (error instanceof AdminRefusal && error.status === 401) await this.rejoin();
        await pause(this.world.timers, RETRY_MS);
      }
    }
  }

  /** Replaces the poll that waits, so that the admin gets a new report. It repeats the commands of the old poll. */
  reportNow(): void {
    this.abandonPoll();
  }

  stop(): void {
    this.isStopped = true;
    this.abandonPoll();
    this.client.close();
  }

  private async rejoin(): Promise<void> {
    const { token } = this;
    const { auditHead, epoch, identity, key, tokenHash } = this.record;
    if (token === '' || this.isTokenRefused || hashOf(token) === tokenHash) return;
    const former = { host: this.host.report().nodes.length > 0 ? identity : null, epoch, auditHead };
    // The new key is derived, so that an interrupted join is repeated with the same one.
    await this.join({ token, key: hashOf(key + token), former }).catch((error: Error) => {
      this.isTokenRefused = isFinal(error);
      if (this.isTokenRefused) this.world.log('warning', `The admin refuses the join-token: ${error.message}`);
    });
  }

  private async join(request: JoinRequest): Promise<void> {
    const identity = readJson(HOST_IDENTITY, await this.client.post(AGENT_PATHS.join, null, request), 'the answer');
    this.update({ identity, key: request.key, tokenHash: hashOf(request.token) });
    this.world.log('notice', `Joined as host ${identity.name} in zone ${identity.zone}`);
  }

  private async poll(): Promise<void> {
    const { clock, log, timers } = this.world;
    const { key, auditHead, epoch } = this.record;
    const copies = this.host.copies.statuses();
    const request: PollRequest = { report: this.host.report(), working: [...this.working], auditHead, epoch, copies };
    const text = await new Promise<string | null>((resolve, reject) => {
      this.abandonPoll = () => resolve(null);
      this.client.post(AGENT_PATHS.poll, key, request).then(resolve, reject);
    });
    if (text === null) return;
    const answer = readJson(POLL_ANSWER, text, 'the answer');
    if (isOutdatedVersion(answer.version ?? '')) throw new Error(`the admin ${TOO_OLD}`);
    if (this.outage !== null) log('notice', 'The admin answers again');
    this.outage = null;
    this.answeredMs = clock.monotonicMs();
    const isStale = answer.epoch < this.record.epoch;
    if (!isStale) this.update({ epoch: answer.epoch, identity: answer.host, auditHead: answer.auditHead });
    const newCopies = isStale ? [] : answer.copies;
    for (const copy of newCopies) this.host.copies.keep(copy);
    const { size } = this.working;
    for (const { id, command } of answer.commands) {
      if (this.working.has(id)) continue;
      this.working.add(id);
      const refusal = `stale epoch ${answer.epoch}: this agent has seen an admin of epoch ${this.record.epoch}`;
      void this.deliver(id, isStale ? Promise.reject(new Error(refusal)) : this.host.execute(id, command));
    }
    if (this.working.size === size && newCopies.length === 0) await pause(timers, IDLE_MS);
  }

  private async deliver(id: string, work: Promise<unknown>): Promise<void> {
    let outcome: CommandOutcome = await work.then(
      (result) => ({ id, result: result ?? null }),
      (error: Error) => ({ id, error: error.message }),
    );
    while (!this.isStopped) {
      try {
        await this.client.post(AGENT_PATHS.outcome, this.record.key, outcome);
        break;
      } catch (error) {
        const isTooLarge = error instanceof AdminRefusal && error.status === 413;
        if (isTooLarge) outcome = { id, error: 'the result is too large for the admin' };
        await pause(this.world.timers, RETRY_MS);
      }
    }
    this.working.delete(id);
  }

  /** A full disk must not block commands, because `remove` may be what frees it. */
  private update(changes: Partial<LinkRecord>): void {
    const record = { ...this.record, ...changes };
    assert(!(record.epoch < this.record.epoch), 'the epoch of the admin never goes back');
    if (JSON.stringify(record) === JSON.stringify(this.record)) return;
    this.record = record;
    try {
      writeState(this.world.files, this.path, record);
    } catch (error) {
      this.world.log('warning', (error as Error).message);
    }
  }

  /** Logs an outage once, and again if it becomes a refusal. */
  private logOutage(error: Error): void {
    const outage = error instanceof AdminRefusal ? 'refuses this agent' : 'cannot be reached';
    if (outage === this.outage || this.isStopped) return;
    this.outage = outage;
    const reason = error.message || (error as NodeJS.ErrnoException).code;
    this.world.log(
      'warning',
      `The admin at ${withoutCredentials(this.client.url)} ${outage}: ${reason}. The agent keeps trying.`,
    );
  }
}

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64url');
}

function isFinal(error: unknown): boolean {
  return (
    error instanceof AdminRefusal && error.status >= 400 && error.status < 500 && !TRANSIENT.includes(error.status)
  );
}
