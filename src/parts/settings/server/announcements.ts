/**
 * The addresses that cluster clients are told for this node, as in Valkey. They matter behind NAT and for names in
 * certificates. The daemons of the cluster always use the address under which the node is a member.
 */
import { isIPv4, isIPv6 } from 'node:net';
import { integer, ofCluster, ofSetup, oneOf, text } from '../../../base';
import { isHost } from '../../../slots';
import { hostName } from './checks';

const PORT_MAX = 65535;

function address(isValid: (text: string) => boolean, refusal: string, does: string) {
  return text('', { does, check: (value) => (value === '' || isValid(value) ? null : refusal) });
}

function port(does: string) {
  return integer(0, { does, max: PORT_MAX });
}

export const ANNOUNCEMENT_SETTINGS = {
  'cluster-announce-ip': ofSetup(
    address(
      isHost,
      'Invalid address',
      'Address that cluster clients are told. Empty: the one under which the node is a member.',
    ),
  ),
  'cluster-announce-client-ipv4': ofSetup(
    address(isIPv4, 'Invalid IPv4 address', 'Replaces `cluster-announce-ip` for clients that connect with IPv4.'),
  ),
  'cluster-announce-client-ipv6': ofSetup(
    address(isIPv6, 'Invalid IPv6 address', 'Replaces `cluster-announce-ip` for clients that connect with IPv6.'),
  ),
  'cluster-announce-hostname': ofSetup(
    text('', {
      check: hostName,
      does: 'Host name that cluster clients are told beside the address.',
    }),
  ),
  'cluster-announce-port': ofSetup(port('Port that cluster clients are told; 0 for its own.')),
  'cluster-announce-tls-port': ofSetup(port('Port that cluster clients with TLS are told; 0 for its own.')),
  'cluster-announce-client-port': ofSetup(port('Replaces `cluster-announce-port`.')),
  'cluster-announce-client-tls-port': ofSetup(port('Replaces `cluster-announce-tls-port`.')),
  'cluster-preferred-endpoint-type': ofCluster(
    oneOf('ip', ['ip', 'hostname', 'unknown-endpoint'], {
      does: 'What this node sends cluster clients to: the address of a node, its announced host name, or only its port.',
    }),
  ),
};
