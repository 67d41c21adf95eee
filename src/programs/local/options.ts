/**
 * The command line of `slotcache` and `npm start`.
 */
import { parseArgs } from 'node:util';
import { VERSION } from '../../base';
import { LOCAL_FLAGS } from '../ctl/help';

const USAGE = `Usage: slotcache [options]

Runs a whole cluster on this machine. 'slotcache --help' has the verbs for a cluster that runs.

${LOCAL_FLAGS}

Ports in use are skipped. With --platform, --port moves only the admin's port. The data are removed at the end.`;

const PROXY_PORT = 6380;
export const CONFIG_PORT = 6390;
const TEXT = { type: 'string' } as const;
const OPTIONS = {
  platform: { type: 'boolean' },
  'cluster-clients': { type: 'boolean' },
  groups: TEXT,
  replicas: TEXT,
  configs: TEXT,
  port: TEXT,
  'proxy-port': TEXT,
  'config-port': TEXT,
  'server-port': TEXT,
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean', short: 'v' },
} as const;

export type Options = ReturnType<typeof parseOptions>;

/** Whether there is no verb. A verb can follow only the options of verbs, which include `--help`. */
export function startsLocalCluster([first]: readonly string[]): boolean {
  const option = /^--([^=]+)/.exec(first ?? '')?.[1] ?? '';
  return first === undefined || (option !== 'help' && Object.hasOwn(OPTIONS, option));
}

/** Ends the process after `--help`, `--version` or a mistake. */
export function readOptions(): Options {
  try {
    return parseOptions();
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    process.exit(1);
  }
}

function parseOptions() {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help === true || values.version === true) {
    console.log(values.help === true ? USAGE : `slotcache v=${VERSION}`);
    process.exit(0);
  }
  const integer = (name: keyof typeof values, initial: number, least = 1, most = 65_535): number => {
    const value = Number(values[name] ?? initial);
    if (!Number.isInteger(value) || value < least || value > most)
      throw new Error(`--${name} must be ${least} … ${most}`);
    return value;
  };
  const configs = Number(values.configs ?? 3);
  if (![1, 3, 5].includes(configs)) throw new Error('--configs must be one of 1, 3, 5');
  if (values.platform === true && values['cluster-clients'] === true)
    throw new Error(
      "With --platform, each cluster has this choice: 'slotcache clusters create … --cluster-clients yes'",
    );
  const shift = integer('port', PROXY_PORT, 1, 64_000) - PROXY_PORT;
  return {
    platform: values.platform === true,
    'cluster-clients': values['cluster-clients'] === true,
    shift,
    configs,
    groups: integer('groups', 2, 1, 16),
    replicas: integer('replicas', 1, 0, 8),
    'proxy-port': integer('proxy-port', PROXY_PORT + shift),
    'config-port': integer('config-port', CONFIG_PORT + shift),
    'server-port': integer('server-port', 7001 + shift),
  };
}
