/** Plays one scenario in a Kubernetes namespace of its own, collects the evidence, and clears up for the next one. */
import { linkSync, mkdirSync, readdirSync, realpathSync, writeFileSync } from 'node:fs';
import { realTimers, within } from '../../../../src/base';
import { insist } from '../../../harness/until';
import { FAKE_NODE, Kubernetes, type Scenario, type ScenarioOptions } from '../kubernetes';
import { callApi } from './api';
import { killContainers } from './containers';
import { setDnsFaults } from './dns';
import { EVIDENCE } from './layout';

const POD_LOGS = '/var/log/containers';
const LOGS_EVERY_MS = 250;
const SCENARIO_MS_MAX = 20 * 60_000;

export async function playScenario(scenario: Scenario, namespace: string, options: ScenarioOptions): Promise<void> {
  const folder = `${EVIDENCE}/${namespace}`;
  mkdirSync(folder, { recursive: true });
  keepLogs(namespace, folder);
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await callApi('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } });

  const kubernetes = new Kubernetes(namespace);
  const report = await within(realTimers, SCENARIO_MS_MAX, 'the scenario', scenario(kubernetes, options)).catch(
    (error: Error) => ({ figures: 'not completed', failures: [error.stack ?? error.message] }),
  );
  writeFileSync(`${folder}/report.json`, JSON.stringify(report));
  if (report.failures.length === 0) return;
  writeFileSync(`${folder}/events.txt`, await kubernetes.kubectl(['events']).catch(String));
  writeFileSync(`${folder}/objects.txt`, await kubernetes.kubectl(['get', 'all,pvc,pdb', '-o', 'wide']).catch(String));
}

/** The pods get no grace period, because the next scenario needs their CPU. */
export async function clearAfterScenario(namespace: string): Promise<void> {
  await setDnsFaults();
  await callApi('DELETE', `/api/v1/namespaces/${namespace}`);
  await callApi('DELETE', `/api/v1/namespaces/${namespace}/pods?gracePeriodSeconds=0`);
  await callApi('DELETE', `/api/v1/nodes?labelSelector=${FAKE_NODE}`);
  await insist('the containers have ended', () => killContainers(namespace, null) === 0);
}

/** The kubelet removes a log with its pod, so each gets a second link. Their numbers are the order of their starts. */
function keepLogs(namespace: string, folder: string): void {
  const kept = new Set<string>();
  setInterval(() => {
    for (const name of readdirSync(POD_LOGS)) {
      const [pod, podNamespace] = name.split('_');
      if (podNamespace !== namespace || kept.has(name)) continue;
      kept.add(name);
      try {
        linkSync(realpathSync(`${POD_LOGS}/${name}`), `${folder}/${pod}.${kept.size}.log`);
      } catch {
        // The pod has gone already.
      }
    }
  }, LOGS_EVERY_MS);
}
