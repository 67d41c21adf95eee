/**
 * PeerDialer: dials a peer that has no connection, again and again, after pauses that grow to half a second.
 *
 * The pauses are random, so that two nodes that dial each other at the same moment do not repeat that. An attempt
 * cannot be cancelled. If the dialer gives one up, it forgets it, and the connection is closed if it opens later.
 */
import { backOffMs, jitterMs, type World } from '../../base';
import type { PeerLink } from './peer-link';

const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 500;

export class PeerDialer {
  /** The current attempt; null if there is none. */
  attempt: PeerLink | null = null;
  private failures = 0;
  private cancelRetry: (() => void) | null = null;

  /** @param dial starts one attempt */
  constructor(
    private readonly world: Pick<World, 'timers' | 'random'>,
    private readonly dial: () => PeerLink,
  ) {}

  /** Whether attempts have failed since the last connection. */
  get isFailing(): boolean {
    return this.failures > 0;
  }

  /** Dials now, unless an attempt is running. */
  begin(): void {
    this.cancelRetry?.();
    this.cancelRetry = null;
    this.attempt ??= this.dial();
  }

  /** The attempt has failed: dials again after a pause. */
  failed(): void {
    this.attempt = null;
    this.failures++;
    const delayMs = jitterMs(this.world.random, RETRY_MS_MIN, backOffMs(RETRY_MS_MIN, RETRY_MS_MAX, this.failures));
    this.cancelRetry?.();
    this.cancelRetry = this.world.timers.after(delayMs, () => this.begin());
  }

  /** The peer is connected, so no more attempts are started. One that is running continues. */
  reset(): void {
    this.cancelRetry?.();
    this.cancelRetry = null;
    this.failures = 0;
  }

  /** Starts no more attempts, and gives the current one up. */
  stop(reason: string): void {
    this.reset();
    const { attempt } = this;
    this.attempt = null;
    attempt?.leave(reason);
  }
}
