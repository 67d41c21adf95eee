/**
 * The settings of the daemons, for the programs that check values before a daemon gets them. The tables are loaded on
 * demand, because each brings its whole daemon along.
 */
import type { Directives, Settings } from '../../base';
import { mayBeCommon } from '../../parts/views';

/** `slotcache node` sets these, and the cluster would not work with other values. */
export const MACHINE_SETTINGS =
  /^(port|bind|dir|daemonize|logfile|supervised|metrics-(port|bind)|groups?|id|join|peers|peer-port|replicas|zone|admin-user|cluster-clients|config-servers|(replica|slave)of|(primary|master)user|server-username|announce(-host)?|(replica|slave)-announce-.*|tls-(config|servers|peers|replication|ca-cert-.*)|(requirepass|(primary|master)auth|cluster-secret|config-password|server-password).*)$/;

/** The kinds under which the cluster keeps the settings of each daemon. */
export const KINDS = { server: 'setting', proxy: 'proxy-setting' } as const;
export const OWNERS = { server: 'data nodes', proxy: 'proxies' } as const;
export type Daemon = keyof typeof KINDS;

type Table = Promise<{ settings: Settings; directives: Directives }>;

const tableOf = (settings: unknown, directives: Directives = {}) => ({ settings: settings as Settings, directives });

export const TABLES = {
  config: async (): Table => tableOf((await import('../../nodes/config')).configSettings()),
  proxy: async (): Table => tableOf((await import('../../nodes/proxy')).proxySettings()),
  async server(): Table {
    const { SERVER_DIRECTIVES, serverSettings } = await import('../../nodes/server');
    return tableOf(serverSettings(), SERVER_DIRECTIVES);
  },
};

/** Whether one value suits all daemons. The others depend on the machine, its files or the data that a node has stored. */
export function isKeepable(name: string): boolean {
  const isLocal = /^(memory-limit|databases|middleware|availability-zone|slot-rules|database-mode)$/.test(name);
  return mayBeCommon({ kind: 'setting', name }) && !MACHINE_SETTINGS.test(name) && !isLocal;
}
