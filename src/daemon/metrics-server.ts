/**
 * The HTTP port of a daemon: /metrics for Prometheus, /ready and /live for load balancers and supervisors. It only
 * reads, and shows no keys unless a setting says so. It is loaded only if `metrics-port` is set.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { AggregatorRegistry, collectDefaultMetrics, Counter, Gauge, Registry } from 'prom-client';
import { VERSION, type Log } from '../base';
import { LatencyWindow, type MetricsSource, type Sample } from '../metrics';
import { workerLink, type WorkerLink } from './workers/worker';

/** The daemon keeps few open files for other uses than clients. */
const CONNECTIONS_MAX = 16;
const IDLE_MS_MAX = 5000;

export async function serveMetrics(host: string, port: number, source: MetricsSource, log: Log): Promise<void> {
  const ofProcess = new Registry();
  collectDefaultMetrics({ register: ofProcess });
  const window = source.latency === undefined ? null : new LatencyWindow(source.latency);
  setInterval(() => window?.step(), LatencyWindow.STEP_MS).unref();

  async function answer(method = '', url = ''): Promise<[status: number, body: string]> {
    const [path] = url.split('?');
    if (method !== 'GET' && method !== 'HEAD') return [405, 'only GET\n'];
    if (path === '/live') return [200, 'live\n'];
    if (path === '/ready' && source.isDraining?.() === true) return [404, 'draining\n'];
    if (path === '/ready') return source.isReady() ? [200, 'ready\n'] : [503, 'not ready\n'];
    if (path !== '/metrics') return [404, 'try /metrics, /ready or /live\n'];
    return [200, await (workerLink === null ? collect() : await ofAllWorkers(workerLink)).metrics()];
  }

  function collect(): Registry {
    const samples: Sample[] = [
      ...source.samples(),
      ...(window?.samples() ?? []),
      ['slotcache_build_info', 1, { version: VERSION }],
      // The moment of these counters, so that a late scrape does not distort a rate.
      ['slotcache_uptime_seconds', process.uptime()],
    ];
    const registry = Registry.merge([ofProcess, registryOf(samples)]);
    if (workerLink !== null) registry.setDefaultLabels({ worker: workerLink.number });
    return registry;
  }

  const server = createServer(
    { requestTimeout: IDLE_MS_MAX, connectionsCheckingInterval: IDLE_MS_MAX },
    (request, response) => {
      answer(request.method, request.url).then(
        ([status, body]) => response.writeHead(status, { 'content-type': ofProcess.contentType }).end(body),
        (error: Error) => {
          log('warning', `The metrics cannot be collected: ${error.message}`);
          response.writeHead(500).end();
        },
      );
    },
  );
  if (workerLink !== null) {
    workerLink.metrics = () => collect().getMetricsAsJSON();
    workerLink.onRetire = () => void server.close();
  }
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.setTimeout(IDLE_MS_MAX).listen(port, host).unref(), 'listening');
  server.on('error', (error) => log('warning', `The metrics port has failed: ${error.message}`));
}

/** Nothing is added up, because each worker has its own label. */
async function ofAllWorkers(link: WorkerLink): Promise<Registry> {
  const others = await new Promise<unknown[]>((settle) =>
    link.askOthers({ name: 'metrics', value: null, isLasting: false }, settle),
  );
  return AggregatorRegistry.aggregate([await link.metrics!(), ...others] as object[]);
}

function registryOf(samples: readonly Sample[]): Registry {
  const registry = new Registry();
  for (const [name, value, labels = {}] of samples) {
    const options = { name, help: name.replaceAll('_', ' '), labelNames: Object.keys(labels), registers: [registry] };
    const metric =
      registry.getSingleMetric(name) ?? (name.endsWith('_total') ? new Counter(options) : new Gauge(options));
    (metric as Counter | Gauge).inc(labels, Number(value));
  }
  return registry;
}
