/**
 * The HTTP port of a daemon: /metrics for Prometheus, /ready and /live for load balancers and supervisors. It only
 * reads, and shows no keys unless a setting says so. It is loaded only if `metrics-port` is set.
 */
import { collectDefaultMetrics, Registry } from 'prom-client';
import { HOUR_MS, VERSION, type World } from '../../base';
import { LatencyWindow, type MetricsSource } from '../../parts/metrics';
import { familiesOf, familiesText, openHttpPort, type Family, type Page, type Sample } from '../../parts/prometheus';
import { LoopLag } from './loop-lag';
import type { WorkerLink } from './workers/worker';

/** The daemon keeps few open files for other uses than clients. */
const LIMITS = { connectionsMax: 16, idleMsMax: 5000, requestTimeout: 5000, connectionsCheckingInterval: 5000 };

export async function serveMetrics(
  host: string,
  port: number,
  source: MetricsSource,
  world: World,
  worker: WorkerLink | null = null,
): Promise<void> {
  const workerLabel = worker === null ? {} : { worker: worker.number };
  const ofProcess = new Registry();
  ofProcess.setDefaultLabels(workerLabel);
  collectDefaultMetrics({ register: ofProcess, eventLoopMonitoringPrecision: HOUR_MS });
  new LoopLag(world).fill(ofProcess);
  const window = source.latency === undefined ? null : new LatencyWindow(source.latency);
  world.timers.every(LatencyWindow.STEP_MS, () => window?.step());

  async function collect(): Promise<Family[]> {
    const ofDaemon: Sample[] = [
      ['slotcache_build_info', 1, { version: VERSION }],
      // This gives the moment of the counters, so that a late scrape does not distort a rate.
      ['slotcache_uptime_seconds', process.uptime()],
    ];
    const own = familiesOf([...source.samples(), ...(window?.samples() ?? []), ...ofDaemon], workerLabel);
    return [...(await ofProcess.getMetricsAsJSON()), ...own];
  }

  async function collectAll(): Promise<Family[]> {
    if (worker === null) return collect();
    const question = { name: 'metrics', value: null, isLasting: false } as const;
    const others = (await new Promise<unknown>((settle) => worker.askOthers(question, settle))) as Family[][];
    return [await collect(), ...others].flat().filter(({ aggregator }) => aggregator !== 'omit');
  }

  const pages: Record<string, Page> = {
    '/metrics': async () => [200, familiesText(await collectAll())],
    '/ready'() {
      if (source.isDraining?.() === true) return [404, 'draining\n'];
      return source.isReady() ? [200, 'ready\n'] : [503, 'not ready\n'];
    },
  };
  const server = (await openHttpPort({ host, port, ...LIMITS }, pages, world.log)).unref();
  if (worker === null) return;
  worker.metrics = collect;
  worker.onRetire = () => void server.close();
}
