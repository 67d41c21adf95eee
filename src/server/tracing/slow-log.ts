/**
 * SlowLog: the slow commands of a data node, including scripts that run in several slices.
 */
import { FLAG_SKIP_SLOWLOG, type CommandArguments, type CommandSpec } from '../../commands';
import { SlowCommands, type StartedCommand } from '../../sessions';
import type { Session } from '../session';

export class SlowLog extends SlowCommands {
  private suspended: StartedCommand | null = null;

  /** For a command that has reached the threshold, or is suspended. A blocked one is recorded when it runs again. */
  record(session: Session, spec: CommandSpec, args: CommandArguments, startMs: number, endMs: number): void {
    if ((spec.flags & FLAG_SKIP_SLOWLOG) !== 0 || session.parked !== null) return;
    const command = this.describe(session, spec, args, startMs);
    if (session.isSuspended) this.suspended = command;
    else this.add(command, endMs);
  }

  suspendedScriptEnded(endMs: number): void {
    if (this.suspended !== null && endMs - this.suspended.startMs >= this.thresholdMs) this.add(this.suspended, endMs);
    this.suspended = null;
  }
}
