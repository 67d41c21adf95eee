/** Evaluates the alert rules of the chart on what the pods of a healthy release export. */
import assert from 'node:assert/strict';
import { readExposition } from '../../../../src/platform/admin/alerts/exposition';
import { parsePromql } from '../../../../src/platform/admin/alerts/promql';
import { query } from '../../../../src/platform/admin/alerts/query';
import { SeriesStore, type Reading } from '../../../../src/platform/admin/alerts/series';
import { CHART_RULES } from '../../../deploy/chart-alerts';
import { insist } from '../../../harness/until';
import type { Pod } from '../kubernetes';
import type { Release } from './release';

/** These have samples only after a hot key, an error, a failover, a move or a finding. */
const OCCASIONAL = /hot_key|errors_total|last_failover|_moves_|_problem$/;

export async function checkAlerts(release: Release): Promise<void> {
  const rules = CHART_RULES.map(({ name, expr }) => ({ name, ...parsePromql(expr) }));
  const selectors = rules.flatMap((rule) => rule.selectors);
  await insist('all rules have their metrics, and only that for one machine is true', async () => {
    const readings = (await Promise.all((await release.pods()).map(scrape))).flat();
    const exported = new Set(readings.map(({ name }) => name));
    const missing = selectors.filter(({ name }) => !exported.has(name) && !OCCASIONAL.test(name));
    const store = new SeriesStore(selectors);
    store.addRound(readings, 0);
    const firing = rules.filter(({ expression }) => query(expression, store, Date.now()).length > 0);
    // The sandbox has a single node, so all pods of each group do run on one machine.
    assert.equal([...missing, ...firing].map(({ name }) => name).join(), 'SlotcacheGroupOnOneMachine');
    return true;
  });
}

/** The labels are those that the PodMonitor gives. */
async function scrape({ address, labels, name, node }: Pod): Promise<Reading[]> {
  const { 'app.kubernetes.io/component': component, 'slotcache/group': group } = labels;
  const target = { cluster: '$CLUSTER', component, host: node!, pod: name, ...(group && { group }) };
  const text = await (await fetch(`http://${address}:9121/metrics`)).text();
  return [{ name: 'up', labels: target, value: 1 }, ...readExposition(text, target, () => true)!];
}
