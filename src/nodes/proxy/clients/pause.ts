/**
 * Pause: CLIENT PAUSE, for the clients of this proxy. A pause never shortens or weakens an earlier one.
 */
import type { CommandSpec } from '../../../commands';
import type { ProxyNode } from '../proxy-node';
import { MAY_WRITE } from '../routing/command-facts';
import type { Session } from './session';

/** Timers cannot wait much longer. */
const PAUSE_MS_MAX = 2 ** 30;

export class Pause {
  mode: 'none' | 'writes' | 'all' = 'none';
  readonly sessions: Session[] = [];
  private untilMs = 0;
  private cancel: (() => void) | null = null;

  constructor(private readonly node: ProxyNode) {}

  begin(mode: 'writes' | 'all', durationMs: number): void {
    const { clock, timers } = this.node.world;
    const nowMs = clock.monotonicMs();
    if (this.mode !== 'all') this.mode = mode;
    this.untilMs = Math.max(this.untilMs, nowMs + Math.min(durationMs, PAUSE_MS_MAX));
    this.cancel?.();
    this.cancel = timers.after(this.untilMs - nowMs, () => this.end());
    this.node.dispatch.review();
  }

  end(): void {
    this.cancel?.();
    this.mode = 'none';
    this.untilMs = 0;
    for (const session of this.sessions.splice(0)) session.wake();
    this.node.dispatch.review();
  }

  /** Parks the command if the pause applies to it. */
  parks(session: Session, spec: CommandSpec): boolean {
    if (this.mode === 'none' || (this.mode === 'writes' && (spec.flags & MAY_WRITE) === 0)) return false;
    session.park('pause');
    session.presence.noteDelay();
    this.sessions.push(session);
    return true;
  }
}
