/**
 * FailoverLog: writes each change of master to the log of the machine, so that one log tells what has happened to the cluster.
 */
import type { World } from '../../base';
import type { FailoverReportRow } from '../../nodes/config';
import type { ConfigClient } from '../../operations';
import { timeText } from '../../parts/documents';
import type { ClusterView } from '../../slots';

const REPORTS_MAX = 100;

export class FailoverLog {
  private readonly startedAtMs: number;
  private basis = '';
  private known = new Set<string>();

  constructor(private readonly world: World) {
    this.startedAtMs = world.clock.wallMs();
  }

  async follow(control: ConfigClient, view: ClusterView): Promise<void> {
    const basis = String(view.groups.map(({ epoch, state }) => [epoch, state]));
    if (basis === this.basis) return;
    const reports = await control.read('FAILOVER REPORTS', REPORTS_MAX);
    const lines = reports.filter((report) => report['ended-at-ms'] >= this.startedAtMs).map(lineOf);
    for (const [level, text] of lines.reverse()) if (!this.known.has(text)) this.world.log(level, text);
    this.known = new Set(lines.map(([, text]) => text));
    this.basis = basis;
  }
}

function lineOf(report: FailoverReportRow) {
  const { group, kind, outcome, reason, 'former-master': former, 'new-master': successor } = report;
  const what = `${kind === 'planned' ? 'Switch' : 'Failover'} of group ${group} at ${timeText(report['ended-at-ms'])}`;
  const result = outcome === 'promoted' ? `${successor} has replaced ${former}` : `given up, ${former} stays master`;
  return [kind === 'planned' ? 'notice' : 'warning', `${what}: ${result}${reason && ` (${reason})`}`] as const;
}
