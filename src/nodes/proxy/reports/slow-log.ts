/**
 * SlowLog: the commands whose reply came late over a shared connection, with the time of each stage.
 *
 * All commands behind a slow one are late too. So only a limited number is recorded per second.
 * Those of the admin user are left out, because one scan of the console would push out all entries of the applications.
 */
import { commands, resolve } from '../../../commands';
import { ADMIN_USER } from '../../../parts/acl';
import { SlowCommands, type StartedCommand } from '../../../parts/sessions';
import type { Ticket } from '../clients/ticket';
import type { Pipeline } from '../servers/pipeline';

const RECORDS_PER_SECOND_MAX = 100;

export interface SlowRequest extends StartedCommand {
  readonly server: string;
  /**
   * In ms: parked; waiting for the end of the turn; at the server and on the network; until the turn has written its
   * replies.
   */
  readonly stages: Record<'client-queue' | 'server-queue' | 'server' | 'write', number>;
}

export class SlowLog extends SlowCommands<SlowRequest> {
  private secondEndMs = -Infinity;
  private recordsLeft = 0;
  private readonly unwritten: SlowRequest[] = [];

  /** A reply that is read now must be recorded if its command had arrived by this time. */
  slowUntilMs(nowMs: number): number {
    if (nowMs > this.secondEndMs) [this.secondEndMs, this.recordsLeft] = [nowMs + 1000, RECORDS_PER_SECOND_MAX];
    return this.recordsLeft > 0 ? nowMs - this.thresholdMs : -Infinity;
  }

  /** Records the command whose reply is being read. */
  record({ client, receivedMs }: Ticket, { answered, id, log }: Pipeline, nowMs: number): void {
    if (client === null || client.user?.name === ADMIN_USER || this.recordsLeft-- <= 0) return;
    const command = log.commandAt(answered);
    const { queuedMs, sentMs } = log.writeOf(answered);
    const stages = {
      'client-queue': queuedMs - receivedMs,
      'server-queue': sentMs - queuedMs,
      server: nowMs - sentMs,
      write: 0,
    };
    this.unwritten.push({
      ...this.describe(client, resolve(commands, command)!, command, receivedMs),
      server: id,
      stages,
    });
  }

  endTurn(startMs: number, endMs: number): void {
    if (this.unwritten.length === 0) return;
    for (const request of this.unwritten.splice(0)) {
      request.stages.write = endMs - startMs;
      this.add(request, endMs);
    }
  }
}
