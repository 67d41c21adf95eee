/**
 * Links: the network between the machines. The drill and its clients always reach all of them.
 *
 * Not every kernel has netem, so a delay is made here. Each zone then sends its packets for the others through a VXLAN
 * tunnel to a socket of this process, which passes them on later.
 */
import { execFileSync } from 'node:child_process';
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import type { Zone } from '../../harness/zones';

const TUNNEL_PORT = 4789;
/** Offsets in a datagram, which has a header of VXLAN, one of Ethernet, and an IPv4 packet. */
const RECEIVER_AT = 13;
const SENDER_AT = 19;
const PACKET_AT = 22;
const TCP = 6;

export class Links {
  private isolated: Zone | null = null;
  private relay: Socket | null = null;

  constructor(private readonly zones: readonly Zone[]) {}

  /** Cuts a zone off from the others, or from some, and returns what mends that. */
  isolate(zone: Zone, others = this.othersOf(zone)): () => void {
    const pairs = others.flatMap((other) => [[zone, other] as const, [other, zone] as const]);
    this.isolated = zone;
    for (const [from, to] of pairs) from.blockTo(to);
    return () => {
      this.isolated = null;
      for (const [from, to] of pairs) from.unblockTo(to);
    };
  }

  /** Delays each packet between two zones. It must be called before their processes start. */
  async delay(delayMs: number): Promise<void> {
    const bridge = this.zones[0].host.replace(/\d+$/, '254');
    const relay = createSocket({ type: 'udp4', recvBufferSize: 1 << 22 }).bind(TUNNEL_PORT, bridge);
    this.relay = relay;
    await once(relay, 'listening');
    relay.on('message', (datagram) => {
      const [from, to] = [SENDER_AT, RECEIVER_AT].map((at) => this.zones.find(({ number }) => number === datagram[at]));
      if (to === undefined || from === this.isolated || to === this.isolated) return;
      completeChecksum(datagram.subarray(PACKET_AT));
      setTimeout(() => this.relay?.send(datagram, TUNNEL_PORT, to.host), delayMs);
    });
    for (const zone of this.zones) {
      const tunnel = `type vxlan id 1 remote ${bridge} dstport ${TUNNEL_PORT} nolearning`;
      const commands = [
        `link add slow address ${hardwareAddressOf(zone)} mtu 1400 gso_max_segs 1 ${tunnel}`,
        'link set slow up',
        ...this.othersOf(zone).flatMap((other) => [
          `neigh add ${other.host} lladdr ${hardwareAddressOf(other)} dev slow`,
          `route add ${other.host} dev slow src ${zone.host}`,
        ]),
      ];
      execFileSync('ip', ['-n', zone.namespace, '-batch', '-'], { input: commands.join('\n') });
    }
  }

  close(): void {
    this.relay?.close();
    this.relay = null;
  }

  private othersOf(zone: Zone): Zone[] {
    return this.zones.filter((other) => other !== zone);
  }
}

function hardwareAddressOf({ number }: Zone): string {
  return `02:00:00:00:01:0${number}`;
}

/** The kernel leaves the checksum of TCP to a network card, and there is none. */
function completeChecksum(packet: Buffer): void {
  if (packet[9] !== TCP) return;
  const segment = packet.subarray(4 * (packet[0] & 15));
  let sum = TCP + segment.length;
  segment.writeUInt16BE(0, 16);
  for (let at = 12; at < 20; at += 2) sum += packet.readUInt16BE(at);
  for (let at = 0; at < segment.length; at += 2) sum += (segment[at] << 8) + (segment[at + 1] ?? 0);
  while (sum > 0xffff) sum = (sum & 0xffff) + (sum >>> 16);
  segment.writeUInt16BE(~sum & 0xffff, 16);
}
