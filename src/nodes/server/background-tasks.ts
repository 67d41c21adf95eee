/**
 * BackgroundTasks: runs internal work of a data node that must not happen in the middle of a command. What runs
 * between two commands:
 *
 *   snapshots     Saves, rewrites and full syncs begin there, so that a snapshot contains whole commands.
 *   files         The journal changes to another append-only file, or `appendonly` is switched on or off.
 *   replication   The node changes its role, or asks replicas to acknowledge the end of the stream.
 *   shutdown      The node ends.
 *
 * These tasks run at the end of the current turn. Their time is counted as a turn, because they block the event loop
 * like one. One thing does not wait for the end of the turn: blocked commands run directly after the command that
 * changed their key (Dispatch, Blocking).
 *
 * A long script spans many turns. Its command has not ended, so all tasks wait for it (scripts/suspension.ts).
 */
import type { Clock } from '../../base';
import type { Flushable, Turn } from '../../net';
import type { Statistics } from './statistics';

export class BackgroundTasks implements Flushable {
  inTurn = false;
  private tasks: (() => void)[] = [];
  private isHeld = false;

  constructor(
    private readonly clock: Clock,
    private readonly turn: Turn,
    private readonly statistics: Statistics,
  ) {}

  /** Runs a task when no command is running, at the end of this turn at the latest. */
  betweenCommands(task: () => void): void {
    this.tasks.push(task);
    this.turn.join(this);
  }

  /** For timers: runs a task now, or once after the script that is suspended. */
  outsideScripts(task: () => void): void {
    if (!this.isHeld) task();
    else if (!this.tasks.includes(task)) this.tasks.push(task);
  }

  hold(): void {
    this.isHeld = true;
  }

  release(): void {
    this.isHeld = false;
    this.turn.join(this);
  }

  flush(): void {
    if (this.isHeld) return;
    this.timed(() => {
      for (const task of this.tasks.splice(0)) task();
    });
  }

  /** Runs a task now, and counts its time as a turn. */
  timed(task: () => void): void {
    const startMs = this.clock.monotonicMs();
    task();
    this.statistics.sawTurn(this.clock.monotonicMs() - startMs);
  }
}
