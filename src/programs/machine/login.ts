/**
 * How a machine, and cachectl on that machine, reach the cluster. The machine's own config server is tried first.
 */
import { within, type Timers } from '../../base';
import { plainOf } from '../../operations/control/client';
import { logIn } from '../../operations/login';
import { adminPasswordOf } from '../../platform/agent';
import type { MachineLogin } from '../ctl/machine-login';
import { applicationPasswordOf, cardTokenOf, internalPasswordOf } from './credentials';
import { AUTHORITIES_FILE } from './daemons';
import type { MachineRecord } from './record';
import { destinationSettingsOf } from './settings';
import type { Site } from './site';

const REPLY_MS_MAX = 5000;

export function loginOf(
  site: Site,
  { configs, hosts = [], isRecovering, keys }: MachineRecord,
  outage: string,
  split = '',
): MachineLogin {
  const { host, localAddress, options, plainPort, ports, proxySocket, tlsPort } = site;
  const password = internalPasswordOf(keys.used);
  const others = configs.map((seat) => seat.host).filter((other) => other !== host);
  const servers = others.length < configs.length ? [localAddress, ...others] : others;
  const schedule = { 'backup-every': options['backup-every'], 'backup-keep': options['backup-keep'] };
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
    machines: { hosts, cardPort: ports.card, firstGroupPort: ports.ofGroup(1), token: cardTokenOf(keys.used) },
    ...(options['backup-destination'] !== '' && { backups: destinationSettingsOf(options), schedule }),
    ...(outage !== '' && { outage }),
    ...(split !== '' && { split }),
    ...(isRecovering === true && { isRecovering }),
  };
}

/** Asks the proxy of this machine for the console of another one. Strings have one character per byte. */
export async function askProxy(timers: Timers, { proxy }: MachineLogin, words: readonly string[]): Promise<unknown> {
  const client = await logIn(timers, proxy, { binary: true });
  return plainOf(
    await within(timers, REPLY_MS_MAX, 'the proxy', client.command(...words)).finally(() => client.close()),
  );
}
