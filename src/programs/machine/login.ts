/**
 * How a machine, and cachectl on that machine, reach the cluster. The machine's own config server is tried first.
 */
import { adminPasswordOf } from '../../platform/agent';
import type { MachineLogin } from '../ctl/machine-login';
import { applicationPasswordOf, internalPasswordOf } from './credentials';
import { AUTHORITIES_FILE } from './daemons';
import type { MachineRecord } from './record';
import { destinationSettingsOf } from './settings';
import type { Site } from './site';

export function loginOf(site: Site, { configs, isRecovering, keys }: MachineRecord, outage: string): MachineLogin {
  const { host, localAddress, options, plainPort, ports, proxySocket, tlsPort } = site;
  const password = internalPasswordOf(keys.used);
  const others = configs.map((seat) => seat.host).filter((other) => other !== host);
  const servers = others.length < configs.length ? [localAddress, ...others] : others;
  return {
    servers: servers.map((server) => ({ host: server, port: ports.config })),
    password,
    authorities: AUTHORITIES_FILE,
    proxy: {
      host: localAddress,
      port: ports.proxy,
      password: adminPasswordOf(password),
      ...(proxySocket !== null && { path: proxySocket }),
    },
    application: { host, port: plainPort || tlsPort, tlsPort, password: applicationPasswordOf(keys.used) },
    ...(options['backup-destination'] !== '' && { backups: destinationSettingsOf(options) }),
    ...(outage !== '' && { outage }),
    ...(isRecovering === true && { isRecovering }),
  };
}
