/**
 * A proxy behind the built-in load balancer: its connections, and its state according to GET /ready.
 */
import { get } from 'node:http';
import type { Socket } from 'node:net';
import type { Backend } from '../../agent';
import type { Log } from '../../base';

const CHECK_EVERY_MS = 500;
const CHECK_MS_MAX = 1000;
/** So many checks in a row take a backend down, or bring it back. */
const CHECKS_TO_CHANGE = 2;

/** HAProxy's names. NOLB keeps its connections and gets no new ones. */
type State = 'UP' | 'NOLB' | 'DOWN';

export class CheckedBackend {
  /** It is up at first, so that a restarted balancer serves at once. */
  state: State = 'UP';
  /** Includes those that are still connecting. */
  readonly sessions = new Set<Socket>();
  private contraryChecks = 0;
  private isClosed = false;

  constructor(
    readonly spec: Backend,
    private readonly log: Log,
  ) {
    this.check();
  }

  close(): void {
    this.isClosed = true;
    this.closeSessions();
  }

  private check(): void {
    const { host, checkPort: port } = this.spec;
    let found: State = 'DOWN';
    const request = get({ host, port, path: '/ready', agent: false, signal: AbortSignal.timeout(CHECK_MS_MAX) });
    request.on('response', ({ statusCode }) => {
      if (statusCode === 200) found = 'UP';
      if (statusCode === 404) found = 'NOLB';
      request.destroy();
    });
    request.on('error', () => {});
    request.on('close', () => {
      if (this.isClosed) return;
      this.note(found);
      setTimeout(() => this.check(), CHECK_EVERY_MS);
    });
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
