import { expect, test } from 'vitest';
import { readExposition } from '../../../../src/platform/admin/alerts/exposition';
import { HostMeter } from '../../../../src/platform/admin/history/host-meter';
import { Scraped } from '../../../../src/platform/admin/history/scraped';

const textAt = (seconds: number): string => `up 1
node_load5 3
node_cpu_seconds_total{cpu="0",mode="idle"} ${seconds}
node_cpu_seconds_total{cpu="1",mode="idle"} ${seconds}
node_filesystem_size_bytes 100
node_filesystem_avail_bytes 25
node_network_receive_bytes_total{device="bond0"} ${700 * seconds}
node_network_receive_bytes_total{device="eth0"} ${400 * seconds}
node_network_transmit_bytes_total{device="bond0"} ${50 * seconds}
node_netstat_Tcp_OutSegs ${1000 * seconds}
node_netstat_Tcp_RetransSegs ${20 * seconds}
`;

test('a host has figures of its load, disk, network and packet loss', () => {
  const meter = new HostMeter();
  const [, { figures }] = [10, 20].map((seconds) =>
    meter.measure(new Scraped(readExposition(textAt(seconds), {}, () => true)!), 1000 * seconds),
  );
  expect(figures).toMatchObject({
    loadPerCore: 1.5,
    diskShare: 0.75,
    receivedBytes: 700,
    sentBytes: 50,
    resentShare: 0.02,
  });
});
