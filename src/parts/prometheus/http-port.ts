/**
 * The HTTP port at which a daemon answers Prometheus, load balancers and supervisors. It only reads, and has no password.
 */
import { once } from 'node:events';
import { createServer, type Server, type ServerOptions } from 'node:http';
import type { Log } from '../../base';
import { limitConnections } from './idle-connections';

type Answer = [status: number, body: string];
export type Page = (query: URLSearchParams) => Answer | Promise<Answer>;
/** Pages by their path. It may be followed by an example of a query, which is shown after a wrong path. */
type Pages = Readonly<Record<string, Page>>;
type PortOptions = ServerOptions & { host: string; port: number; connectionsMax: number; idleMsMax: number };

/** Serves the pages, and /live. */
export async function openHttpPort(options: PortOptions, pages: Pages, log: Log): Promise<Server> {
  const server = createServer(options, ({ method, url }, response) => {
    answer(pages, method, url).then(
      ([status, body]) =>
        response.writeHead(status, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(body),
      (error: Error) => {
        log('warning', `The metrics cannot be collected: ${error.message}`);
        response.writeHead(500).end();
      },
    );
  });
  limitConnections(server, options.connectionsMax);
  await once(server.setTimeout(options.idleMsMax).listen(options.port, options.host), 'listening');
  return server.on('error', (error) => log('warning', `The metrics port has failed: ${error.message}`));
}

async function answer(pages: Pages, method = '', url = ''): Promise<Answer> {
  const [path, query] = url.split('?');
  if (method !== 'GET' && method !== 'HEAD') return [405, 'only GET\n'];
  if (path === '/live') return [200, 'live\n'];
  const usages = Object.keys(pages);
  const found = usages.find((usage) => usage.split('?')[0] === path);
  return found === undefined ? [404, `try ${usages.join(', ')} or /live\n`] : pages[found](new URLSearchParams(query));
}
