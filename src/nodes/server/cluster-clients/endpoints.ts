/**
 * Where a cluster client is told to find a member.
 *
 * Each node puts its *announcement* into INFO, the leader of the config servers records it, and the view brings it to all
 * nodes. It has the form of a URL's query, so a later version can add fields.
 */
import { announcedFieldsOf } from '../../../parts/views';
import { isHost, type Member } from '../../../slots';
import type { DataNode } from '../data-node';
import type { Session } from '../session';

const ZONE_CHARS_MAX = 255;

export interface Endpoint {
  /** What the client should connect to. If it is '', the client keeps the host that it has. */
  readonly host: string;
  readonly port: number;
  readonly ip: string;
  /** These two are '' unless the member announces them. */
  readonly hostname: string;
  readonly zone: string;
}

/** Returns '' if the address and the zone of the member say everything. */
export function announcementOf({ directPort, settings: { values } }: DataNode): string {
  const hasBoth = values.port > 0 && values['tls-port'] > 0;
  // A node that has only a TLS port may announce it with the plain setting, as in Redis.
  const onlyPort = values.port === 0 && values['cluster-announce-port'];
  const fields = {
    ip: values['cluster-announce-ip'],
    ipv4: values['cluster-announce-client-ipv4'],
    ipv6: values['cluster-announce-client-ipv6'],
    hostname: values['cluster-announce-hostname'],
    port: values['cluster-announce-client-port'] || values['cluster-announce-port'] || (hasBoth && values.port),
    tls:
      values['cluster-announce-client-tls-port'] ||
      values['cluster-announce-tls-port'] ||
      (hasBoth ? values['tls-port'] : onlyPort),
    zone: values['availability-zone'].slice(0, ZONE_CHARS_MAX),
    ...(directPort && announcedFieldsOf(directPort.ports)),
  };
  const given = Object.entries(fields).filter(([, value]) => value);
  return String(new URLSearchParams(given.map(([name, value]): [string, string] => [name, String(value)])));
}

export function endpointOf(node: DataNode, { connection }: Session, member: Member): Endpoint {
  const fields = new URLSearchParams(member === node.clusterClients!.self ? announcementOf(node) : member.announcement);
  // A space or a line break would become a part of the syntax of MOVED and CLUSTER NODES.
  const hostIn = (name: string): string => fields.getAll(name).find(isHost) ?? '';
  const usesIpv6 = /^\[(?!::ffff:)/.test(connection.localAddress);
  const ip = hostIn(usesIpv6 ? 'ipv6' : 'ipv4') || hostIn('ip') || member.host;
  const hostname = hostIn('hostname');
  const hosts = { ip, hostname: hostname || ip, 'unknown-endpoint': '' };
  return {
    host: hosts[node.settings.values['cluster-preferred-endpoint-type']],
    port: Number(fields.get(connection.isTls === true ? 'tls' : 'port')) || member.port,
    ip,
    hostname,
    zone: fields.get('zone') ?? '',
  };
}
