/**
 * Agents: the admin's end of the polls. It keeps the last report of each host, and the commands that have no outcome yet.
 * Nothing here is durable: after a restart, the tasks send their commands again.
 *
 * The admin opens no connection to an agent. Agents poll AgentService, which checks their keys, and the answer to a
 * poll carries the commands that wait here. The Deployer uses these commands to start and remove nodes. inventory.ts
 * joins the stored hosts with their reports and nodes, for placement and for the API.
 */
import { randomUUID } from 'node:crypto';
import {
  POLL_MS,
  type AgentCommand,
  type AgentCommands,
  type CommandOutcome,
  type HostReport,
  type NodeStatus,
  type PollAnswer,
  type PollRequest,
} from '../../agent';
import { CacheError, pause, type World } from '../../../base';

/** `suspect`: three polls are missing, or none has come since the admin started. */
export type Liveness = 'ready' | 'suspect' | 'lost';

export interface SendOptions {
  /** The same id must be used if a command is sent again. By default a random one. */
  readonly id?: string;
  readonly limitMs?: number;
  readonly signal?: AbortSignal;
}

interface NodeName {
  readonly host: string;
  readonly id: string;
}

interface Pending {
  readonly command: AgentCommand;
  settle(outcome: CommandOutcome): void;
}

interface Channel {
  poll: PollRequest | null;
  polledMs: number;
  /** Answers the poll that waits. */
  wake: (() => void) | null;
  readonly pending: Map<string, Pending>;
}

const SUSPECT_AFTER_MS = 3 * POLL_MS;
const LOST_AFTER_MS = 30_000;
const COMMAND_MS_MAX = 30_000;
const CHECK_EVERY_MS = 250;
const HEARD_POLL_MS = 20;

export class Agents {
  private readonly channels = new Map<string, Channel>();
  private readonly startedMs: number;

  constructor(private readonly world: Pick<World, 'clock' | 'timers'>) {
    this.startedMs = world.clock.monotonicMs();
  }

  /** The last report; null if there was none since the admin started. */
  reportOf(host: string): HostReport | null {
    return this.channels.get(host)?.poll?.report ?? null;
  }

  pollOf(host: string): PollRequest | null {
    return this.channels.get(host)?.poll ?? null;
  }

  auditHeadOf(host: string): string {
    return this.channels.get(host)?.poll?.auditHead ?? '';
  }

  livenessOf(host: string): Liveness {
    const channel = this.channels.get(host);
    const silentMs = this.world.clock.monotonicMs() - (channel?.polledMs ?? this.startedMs);
    if (silentMs >= LOST_AFTER_MS) return 'lost';
    return silentMs >= SUSPECT_AFTER_MS || channel?.poll == null ? 'suspect' : 'ready';
  }

  /** Returns the status in the last report of its host, however old that is. */
  statusOf({ host, id }: NodeName): NodeStatus | undefined {
    return this.reportOf(host)?.nodes.find((each) => each.id === id);
  }

  /** What the agent last said of a node; `unknown` if that is outdated. */
  stateOf(node: NodeName): NodeStatus['state'] | 'missing' | 'unknown' {
    if (this.livenessOf(node.host) === 'lost' || this.reportOf(node.host) === null) return 'unknown';
    return this.statusOf(node)?.state ?? 'missing';
  }

  /** Rejects with CacheError REPLY if the command has failed, and with TIMEOUT if it is late or the host is lost. */
  send<Does extends keyof AgentCommands>(
    host: string,
    command: AgentCommand<Does> & { readonly does: Does },
    { id = randomUUID(), limitMs = COMMAND_MS_MAX, signal }: SendOptions = {},
  ): Promise<AgentCommands[Does][1]> {
    const channel = this.channelOf(host);
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const end = (error: Error | null, result?: unknown): void => {
        cancel();
        signal?.removeEventListener('abort', abort);
        channel.pending.delete(id);
        if (error === null) resolve(result as AgentCommands[Does][1]);
        else reject(error);
      };
      const abort = (): void => end(signal?.reason as Error);
      const untilMs = this.world.clock.monotonicMs() + limitMs;
      const cancel = this.world.timers.every(Math.min(limitMs, CHECK_EVERY_MS), () => {
        if (this.world.clock.monotonicMs() >= untilMs || this.livenessOf(host) === 'lost')
          end(new CacheError('TIMEOUT', `the agent of ${host} does not answer`));
      });
      signal?.addEventListener('abort', abort);
      channel.pending.set(id, {
        command: command as AgentCommand,
        settle: (outcome) =>
          'error' in outcome ? end(new CacheError('REPLY', `${host}: ${outcome.error}`)) : end(null, outcome.result),
      });
      channel.wake?.();
    });
  }

  /** Resolves with the commands for the agent as soon as there is one, or after POLL_MS. */
  async poll(host: string, request: PollRequest): Promise<PollAnswer['commands']> {
    const channel = this.channelOf(host);
    channel.wake?.();
    channel.poll = request;
    channel.polledMs = this.world.clock.monotonicMs();
    const unsent = (): PollAnswer['commands'] =>
      [...channel.pending]
        .filter(([id]) => !request.working.includes(id))
        .map(([id, { command }]) => ({ id, command }));
    if (unsent().length > 0) return unsent();
    await new Promise<void>((resolve) => {
      const cancel = this.world.timers.after(POLL_MS, () => channel.wake?.());
      channel.wake = () => {
        cancel();
        channel.wake = null;
        resolve();
      };
    });
    // A poll that a newer one has replaced may belong to a process that has ended.
    return channel.poll === request ? unsent() : [];
  }

  /** Answers the poll that waits, if there is one. */
  wake(host: string): void {
    this.channels.get(host)?.wake?.();
  }

  /** Resolves when these hosts have polled since the admin started, or have had the time for it. */
  async untilHeard(hosts: readonly string[]): Promise<void> {
    const { clock, timers } = this.world;
    while (clock.monotonicMs() - this.startedMs < SUSPECT_AFTER_MS && hosts.some((host) => !this.reportOf(host)))
      await pause(timers, HEARD_POLL_MS);
  }

  settle(host: string, outcome: CommandOutcome): void {
    this.channels.get(host)?.pending.get(outcome.id)?.settle(outcome);
  }

  forget(host: string): void {
    this.channels.get(host)?.wake?.();
    this.channels.delete(host);
  }

  private channelOf(host: string): Channel {
    return this.channels.getOrInsert(host, { poll: null, polledMs: this.startedMs, wake: null, pending: new Map() });
  }
}
