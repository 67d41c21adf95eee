/**
 * A proxy behind the built-in load balancer: its connections, and its state according to GET /ready.
 */
import type { Socket } from 'node:net';
import type { Backend } from '../../../platform/agent';
import { realTimers, sleep, type Log } from '../../../base';
// The entry point of net would double the code that a balancer loads.
import { httpRequest } from '../../../net/http';

const CHECK_EVERY_MS = 500;
const CHECK_MS_MAX = 1000;
/** So many checks in a row take a backend down, or bring it back. */
const CHECKS_TO_CHANGE = 2;

/** These are HAProxy's names. NOLB keeps its connections and gets no new ones. */
type State = 'UP' | 'NOLB' | 'DOWN';

export class CheckedBackend {
  /** It is up at first, so that a restarted balancer serves at once. */
  state: State = 'UP';
  /** The connections to the proxy, including those that are still connecting. */
  readonly sessions = new Set<Socket>();
  private contraryChecks = 0;
  private isClosed = false;

  constructor(
    readonly spec: Backend,
    private readonly log: Log,
  ) {
    void this.checkUntilClosed();
  }

  close(): void {
    this.isClosed = true;
    this.closeSessions();
  }

  private async checkUntilClosed(): Promise<void> {
    const target = { host: this.spec.host, port: this.spec.checkPort, path: '/ready' };
    for (;;) {
      const options = { signal: AbortSignal.timeout(CHECK_MS_MAX), bytesMax: 0 };
      const answer = await httpRequest(target, options).catch(() => null);
      if (this.isClosed) return;
      this.note(answer?.status === 200 ? 'UP' : answer?.status === 404 ? 'NOLB' : 'DOWN');
      await sleep(realTimers, CHECK_EVERY_MS);
    }
  }

  private note(found: State): void {
    const isContrary = (found === 'DOWN') !== (this.state === 'DOWN');
    if (isContrary && ++this.contraryChecks < CHECKS_TO_CHANGE) return;
    this.contraryChecks = 0;
    if (found === this.state) return;
    this.state = found;
    this.log('notice', `Backend ${this.spec.name} is ${found}`);
    if (found === 'DOWN') this.closeSessions();
  }

  private closeSessions(): void {
    for (const session of this.sessions) session.destroy();
  }
}
