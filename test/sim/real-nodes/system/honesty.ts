/**
 * Honesty: the leader must not call the cluster healthy while a client has been failing for 10 seconds.
 *
 * A client fails while it gets only errors, or no reply. A single error proves nothing about the present, because it may be
 * the end of a command from before the remedy. So the rule is broken only if the verdict has been good for a while too.
 */
import { findingsOf } from '../../../../src/nodes/config/health/findings';
import { demand } from '../../models/violation';
import type { Cluster } from '../cluster';
import type { Process } from '../process';

const FAILING_MS_MAX = 10_000;
const GOOD_MS_MAX = 1000;
const SAMPLE_MS = 200;
/** Many layouts have these findings all the time, so they must not count as a sign of the failure. */
const RISKS = ['no-failover', 'one-machine'];

export class Honesty {
  /** By proxy and tag, when the first of the commands was sent that have failed since the last success. */
  private readonly failingSinceMs = new Map<string, number>();
  private goodSinceMs = Infinity;

  constructor(private readonly cluster: Cluster) {}

  start(): void {
    this.cluster.outside.machine.timers.every(SAMPLE_MS, () => this.sample());
  }

  /** @param error null for a reply that is not an error */
  note(proxy: Process, tag: string, error: string | null, waitedMs: number): void {
    const { time } = this.cluster;
    const client = `a client of ${proxy.name} for {${tag}}`;
    if (error === null) return void this.failingSinceMs.delete(client);
    // The client's own connection may have lost the command, and no daemon can know that.
    const sinceMs = this.failingSinceMs.get(client) ?? time.nowMs - (error.startsWith('CLOSED') ? 0 : waitedMs);
    this.failingSinceMs.set(client, sinceMs);
    if (time.nowMs - sinceMs < FAILING_MS_MAX) return;
    demand(time.nowMs - this.goodSinceMs < GOOD_MS_MAX, 'verdict', () => `healthy, but ${client} gets ${error}`);
  }

  /** The cluster is well again. */
  clear(): void {
    this.failingSinceMs.clear();
  }

  /** Without a leader, `cachectl status` fails, and that is no good verdict. */
  private sample(): void {
    const { leader, time } = this.cluster;
    const plane = leader?.node.plane;
    const isGood = plane && findingsOf(plane.state, plane.status).every(({ health }) => RISKS.includes(health));
    this.goodSinceMs = isGood ? Math.min(this.goodSinceMs, time.nowMs) : Infinity;
  }
}
