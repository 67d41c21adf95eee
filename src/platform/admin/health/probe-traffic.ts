/**
 * ProbeTraffic: takes the commands of the probe out of the counters of one proxy, so that an idle cluster looks idle.
 *
 * A proxy counts by command, not by client. So of each command that the probe uses, as many calls are left out as the
 * probe can have sent since the last round. If nothing else came, the latencies of that round are left out too.
 */
import type { Reading } from '../alerts/series';
import { nodesOf, type ClusterRecord } from '../clusters/records';
import { Scraped } from '../history/scraped';

export class ProbeTraffic {
  /** The last value of each counter, and how much of it is the probe's. */
  private counters = new Map<string, { value: number; probed: number }>();

  /** Must be called once in each round. */
  removeFrom(scraped: Scraped, cluster: ClusterRecord): Scraped {
    if (scraped.presence !== 'up') return scraped;
    const connections = 1 + nodesOf(cluster, 'balancer').length;
    const writes = connections * cluster.spec.groups;
    const callsMax = new Map(Object.entries({ hello: 2 * connections, select: writes, setrange: writes }));
    const before = this.counters;
    this.counters = new Map();
    const corrected = new Map<Reading, Reading>();
    /** Returns whether the counter has grown by more than is left out. */
    const leaveOut = (reading: Reading, most: number): boolean => {
      const { labels, value } = reading;
      const key = ['worker', 'cmd', 'result', 'seconds', 'group'].map((name) => labels[name]).join();
      const known = before.get(key);
      const last = known === undefined || value < known.value ? { value: 0, probed: 0 } : known;
      const probed = last.probed + Math.min(most, value - last.value);
      this.counters.set(key, { value, probed });
      corrected.set(reading, { ...reading, value: value - probed });
      return value - last.value > most;
    };
    const areUsed = scraped
      .all('slotcache_proxy_commands_total')
      .map((reading) => leaveOut(reading, callsMax.get(reading.labels['cmd']) ?? 0));
    const timed = [
      ...scraped.all('slotcache_proxy_commands_by_duration_total'),
      ...scraped.all('slotcache_proxy_backend_duration_seconds_count'),
    ];
    for (const reading of timed) leaveOut(reading, areUsed.includes(true) ? 0 : Infinity);
    return new Scraped(scraped.readings.map((reading) => corrected.get(reading) ?? reading));
  }
}
