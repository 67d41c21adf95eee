/**
 * How long the proxy waits for a server. Two kinds of time do not count: that in which this process did not run,
 * because the reply may be in its socket already, and that in which the server is known to be busy with a command.
 */
import type { Timers } from '../../../base';
import type { ProxyNode } from '../proxy-node';

export const CHECK_EVERY_MS = 250;
const HEARTBEAT_MS = 1000;

/**
 * A timer that counts short steps, so that a pause of the process counts as one of them. Returns its cancellation.
 * @param isExcused while it returns true, the delay begins again
 */
export function afterAwake(
  timers: Timers,
  delayMs: number,
  expired: () => void,
  isExcused?: (waitedMs: number) => boolean,
): () => void {
  let cancel: () => void;
  const wait = (waitedMs: number, leftMs: number): void => {
    const stepMs = Math.min(leftMs, CHECK_EVERY_MS);
    cancel = timers.after(stepMs, () => {
      const restMs = isExcused?.(waitedMs + stepMs) === true ? delayMs : leftMs - stepMs;
      if (restMs > 0) wait(waitedMs + stepMs, restMs);
      else expired();
    });
  };
  wait(0, delayMs);
  return () => cancel();
}

/** Whether a server that has been silent for so long is busy, or may be busy while no config server can tell. */
export function mayBeBusy({ controlPlane, router, settings }: ProxyNode, server: string, silentMs: number): boolean {
  if (controlPlane === null) return false;
  const limitMs = router.view.settings['busy-limit-ms'] ?? 0;
  return controlPlane.busyMembers?.includes(server) ?? silentMs + settings.values['server-timeout'] < limitMs;
}

/** Judges the silence on one connection. */
export class Silence {
  private sinceMs = -Infinity;
  private silentMs = 0;
  /** The part of `silentMs` in which the server was busy. */
  private excusedMs = 0;

  constructor(
    private readonly node: ProxyNode,
    private readonly server: string,
  ) {}

  /**
   * Must be called at each regular check. Returns null while all is normal. A `dead` server is given up, a `stalled` one
   * gets no more commands from the shared connection, and an `idle` one is due for a heartbeat.
   */
  check(nowMs: number, lastHeardMs: number, owed: number): 'dead' | 'stalled' | 'idle' | null {
    const { values } = this.node.settings;
    if (owed === 0) return nowMs - lastHeardMs > HEARTBEAT_MS ? 'idle' : null;
    if (lastHeardMs !== this.sinceMs) this.silentMs = this.excusedMs = 0;
    this.sinceMs = lastHeardMs;
    this.silentMs = Math.min(nowMs - lastHeardMs, this.silentMs + CHECK_EVERY_MS);
    if (mayBeBusy(this.node, this.server, this.silentMs)) this.excusedMs = this.silentMs;
    if (this.silentMs - this.excusedMs > (values['server-timeout'] || Infinity)) return 'dead';
    return this.silentMs > (values['breaker-timeout'] || Infinity) ? 'stalled' : null;
  }
}
