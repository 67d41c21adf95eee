/**
 * The HTTP port of the agent, for Prometheus and supervisors. It only reads, and has no password.
 */
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { CacheError, type Log } from '../base';

export interface Pages {
  metrics(): string;
  /** Null for an unknown node. */
  probe(node: string): Promise<string | null>;
}

const CONNECTIONS_MAX = 256;
const IDLE_MS_MAX = 30_000;

/** @throws CacheError LISTEN_FAILED */
export async function openHttpPort(host: string, port: number, pages: Pages, log: Log): Promise<Server> {
  const server = createServer(({ method, url }, response) => {
    answer(pages, method, url).then(
      ([status, body]) =>
        response.writeHead(status, { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' }).end(body),
      (error: Error) => {
        log('warning', `The metrics cannot be collected: ${error.message}`);
        response.writeHead(500).end();
      },
    );
  });
  server.maxConnections = CONNECTIONS_MAX;
  try {
    await once(server.setTimeout(IDLE_MS_MAX).listen(port, host), 'listening');
  } catch (error) {
    throw new CacheError('LISTEN_FAILED', (error as Error).message, { cause: error });
  }
  return server.on('error', (error) => log('warning', `The HTTP port has failed: ${error.message}`));
}

async function answer(pages: Pages, method = '', url = ''): Promise<[status: number, body: string]> {
  const [path, query] = url.split('?');
  if (method !== 'GET' && method !== 'HEAD') return [405, 'only GET\n'];
  if (path === '/live') return [200, 'live\n'];
  if (path === '/metrics') return [200, pages.metrics()];
  if (path !== '/probe') return [404, 'try /metrics, /probe?node=<id> or /live\n'];
  const text = await pages.probe(new URLSearchParams(query).get('node') ?? '');
  return text === null ? [404, 'no such node on this host\n'] : [200, text];
}
