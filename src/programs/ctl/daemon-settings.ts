/**
 * The settings of the daemons, for the programs that check values before a daemon gets them. The tables are loaded on
 * demand, because each brings its whole daemon along.
 */
import type { Directives, Settings } from '../../base';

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
