/**
 * The one target of a machine for Prometheus: the metrics of all its daemons, which the label `daemon` tells apart.
 */
import { appendTo, systemReason, type World } from '../../base';
import { metricsText, openHttpPort, type Sample } from '../../parts/prometheus';
import type { Machine } from './machine';
import type { Processes } from './processes';
import type { Site } from './site';

const LIMITS = { connectionsMax: 16, idleMsMax: 10_000 };

/** Another program may have had the port since before this version, so that does not keep the machine from serving. */
export async function serveMetrics(
  world: World,
  site: Site,
  { backups }: Machine,
  processes: Processes,
): Promise<void> {
  const { metricsAddress: host, ports } = site;
  const port = ports.metricsOf(ports.card);
  const page = async (): Promise<[number, string]> => {
    const own: Sample[] = backups?.state
      ? [['slotcache_machine_backup_timestamp_seconds', backups.state.lastMs / 1000]]
      : [];
    return [200, metricsText(own) + joinMetrics(await processes.scrape())];
  };
  await openHttpPort({ host, port, ...LIMITS }, { '/metrics': page }, world.log).catch((error: unknown) =>
    world.log('warning', `The metrics of this machine are not served at port ${port}: ${systemReason(error)}`),
  );
}

/** The text format wants all samples of a metric together, below one HELP and one TYPE. */
export function joinMetrics(texts: readonly (readonly [daemon: string, text: string])[]): string {
  const families = new Map<string, string[]>();
  for (const [daemon, text] of texts) {
    let family = '';
    for (const line of text.split('\n').filter(Boolean)) {
      family = /^# HELP (\w+)/.exec(line)?.[1] ?? family;
      if (!line.startsWith('#'))
        appendTo(
          families,
          family,
          line.replace(/[{ ]/, (end) => `{daemon="${daemon}"${end === '{' ? ',' : '} '}`),
        );
      else if ((families.get(family)?.length ?? 0) < 2) appendTo(families, family, line);
    }
  }
  return [...families.values()]
    .flat()
    .map((line) => `${line}\n`)
    .join('');
}
