/**
 * Settings of a node as a member of a cluster. Redis has none of them.
 */
import { integer, ofSetup, ofSupervisor, secret, text, yesNo } from '../../../base';
import { GROUP_ID_MAX, isHost, isZone } from '../../../slots';

export const MEMBERSHIP_SETTINGS = {
  group: ofSupervisor(
    integer(0, {
      max: GROUP_ID_MAX,
      immutable: true,
      does: 'The group that this node joins by itself; it needs `config-servers`. 0: it waits for `slotcache groups add`.',
    }),
  ),
  'announce-host': ofSupervisor(
    text('', {
      immutable: true,
      check: (host) =>
        host === '' || (isHost(host) && host.split(':').length !== 2)
          ? null
          : 'argument must be a host name or an IP address, without a port',
      does: 'Host under which this node joins its group. Empty: `replica-announce-ip`, or the address that it has towards the config servers.',
    }),
  ),
  'cluster-clients': ofSupervisor(
    yesNo(false, {
      immutable: true,
      does: 'Its config servers have this setting. Without it, a node without files answers reads with misses until it has reached them.',
    }),
  ),
  'client-password': secret({
    does: 'With `cluster-clients` or a direct port: the password of applications, which is the `requirepass` of the proxies. A user `default` of the cluster replaces it.',
  }),
  'direct-port': ofSetup(
    integer(0, {
      max: 65_535,
      immutable: true,
      does: 'A port for clients of Sentinel that skip the proxy; 0 for none. It is open only while the group has all slots.',
    }),
  ),
  'direct-tls-port': ofSetup(integer(0, { max: 65_535, immutable: true, does: 'As `direct-port`, under TLS.' })),
  'direct-tls-cert-file': ofSetup(
    text('', {
      immutable: true,
      does: 'File of the certificate for `direct-tls-port`, PEM; empty for that of `tls-cert-file`.',
    }),
  ),
  'direct-tls-key-file': ofSetup(
    text('', {
      immutable: true,
      does: 'File of the private key for `direct-tls-cert-file`, PEM.',
    }),
  ),
  zone: ofSupervisor(
    text('', {
      immutable: true,
      check: (zone) => (isZone(zone) ? null : "argument must have at most 64 letters, digits, '.', '_' and '-'"),
      does: 'Zone (data center or rack) of a node with `group`. Empty: a member keeps the zone that it has.',
    }),
  ),
};
