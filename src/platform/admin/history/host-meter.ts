/**
 * HostMeter: turns the scrapes of one agent into the figures of its host.
 */
import { less, maxOf, ratioOf, sumOf, type Measured } from './arithmetic';
import type { Figures } from './metrics';
import { figuresOf } from './node-meter';
import { Rates } from './rates';
import type { Presence, SampleName, Scraped } from './scraped';

/** With fewer segments per second, a single one that is sent again would count too much. */
const SEGMENTS_MIN = 100;

/** A simulated host has no network and no load. */
export interface HostMeasurement {
  readonly presence: Presence;
  readonly figures: Figures;
  readonly diskShare: Measured;
  /** The share of its speed that the busiest interface uses, in its busier direction. */
  readonly networkShare: Measured;
  /** The share of the TCP segments that were sent again. */
  readonly resentShare: Measured;
  readonly loadPerCore: Measured;
}

export class HostMeter {
  private readonly rates = new Rates();

  /** `startMs` is the start of the round, on the monotonic clock. */
  measure(scraped: Scraped, startMs: number): HostMeasurement {
    const { presence } = scraped;
    const rates = presence === 'up' ? this.rates.advance(scraped, startMs) : new Rates();
    const cpu = (mode: string): Measured => scraped.sum('node_cpu_seconds_total', { mode });
    const allSeconds = rates.of('cpu', scraped.sum('node_cpu_seconds_total'));
    const idleSeconds = rates.of('idle', sumOf([cpu('idle'), cpu('iowait')]));
    const limitBytes = scraped.sum('node_memory_MemTotal_bytes');
    const diskBytes = scraped.sum('node_filesystem_size_bytes');
    const segments = rates.of('segments', scraped.sum('node_netstat_Tcp_OutSegs'));
    const resent = rates.of('resent', scraped.sum('node_netstat_Tcp_RetransSegs'));
    const scored = {
      diskShare: ratioOf(less(diskBytes, scraped.sum('node_filesystem_avail_bytes')), diskBytes),
      resentShare: ratioOf(resent, maxOf([segments, SEGMENTS_MIN])),
      loadPerCore: ratioOf(scraped.sum('node_load5'), scraped.all('node_cpu_seconds_total', { mode: 'idle' }).length),
    };
    // A bond or a VLAN repeats the bytes of other interfaces, so a sum would count them twice.
    const busiest = (name: SampleName): Measured =>
      maxOf(scraped.all(name).map(({ labels, value }) => rates.of(`busiest ${name} ${labels['device']}`, value)));
    const figures = figuresOf({
      ...scored,
      cpuShare: ratioOf(less(allSeconds, idleSeconds), allSeconds),
      usedBytes: less(limitBytes, scraped.sum('node_memory_MemAvailable_bytes')),
      limitBytes,
      receivedBytes: busiest('node_network_receive_bytes_total'),
      sentBytes: busiest('node_network_transmit_bytes_total'),
    });
    return { presence, figures, networkShare: networkShareOf(scraped, rates), ...scored };
  }
}

function networkShareOf(scraped: Scraped, rates: Rates): Measured {
  const shares = scraped
    .all('node_network_speed_bytes')
    .flatMap(({ labels: { device }, value: speed }) =>
      (['node_network_receive_bytes_total', 'node_network_transmit_bytes_total'] as const).map((name) =>
        ratioOf(rates.of(`${name} ${device}`, scraped.sum(name, { device })), speed),
      ),
    );
  return maxOf(shares);
}
