import { resolve } from 'node:path';
import { fitClientsToOpenFiles } from '../../net';
import {
  demandServerLogin,
  middlewareOf,
  ProxyNode,
  proxyMetrics,
  proxySettings,
  warmUpProxy,
} from '../../nodes/proxy';
import { chooseTransport, type Daemon } from './daemon';
import { prepareForTraffic } from './first-traffic';
import { inlineMore } from './node-flags';
import { loadUserModule } from './user-module';
import { Supervisor } from './workers/supervisor';
import { workerLink } from './workers/worker';

const settings = proxySettings();
const { values } = settings;

export const proxyDaemon: Daemon<ProxyNode> = {
  name: 'cache-proxy',
  description: 'A stateless gateway: routes every command by crc32(key) % 1024 to the group that owns the slot.',
  settings,
  setUp: inlineMore,
  faults: values,
  metrics: { at: values, of: proxyMetrics },
  check: (log) => fitClientsToOpenFiles(settings, log, true) ?? chooseTransport(values.transport, log),
  worker: workerLink,
  supervisor: (log, { directory, stdin }) =>
    values.workers > 0 && workerLink === null
      ? new Supervisor(values.workers, log, directory, stdin, values['shutdown-timeout'] * 1000)
      : null,
  async make(world, configFile, { directory }) {
    await prepareForTraffic(world, values, () => warmUpProxy(world));
    const node = new ProxyNode(world, settings);
    node.configFile = configFile;
    if (values.middleware !== '') {
      // A flag is completed by the shell, so it is relative to the directory of the shell and not to `dir`.
      const path = resolve(settings.sourceOf('middleware') === 'line' ? directory : '.', values.middleware);
      const loaded = await loadUserModule(path);
      node.middleware = middlewareOf([loaded.default].flat(), `the default export of ${path}`);
      if ('login' in loaded) node.useLogin(loaded.login, `the export \`login\` of ${path}`);
      else if (!values['admin-user']) demandServerLogin(settings);
    }
    node.workers.channel = workerLink;
    process.on('SIGQUIT', () => node.drain.begin());
    return node;
  },
};
