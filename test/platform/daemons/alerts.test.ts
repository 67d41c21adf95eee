/**
 * Alerts on a running platform, beside a real Prometheus and real Alertmanagers that are set up as docs/guides/platform/alerts.md says.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { PANELS } from '../../../src/platform/admin/alerts/dashboard';
import { parsePromql, type Labels } from '../../../src/platform/admin/alerts/promql';
import { RULES } from '../../../src/platform/admin/alerts/rules';
import { HostGauge } from '../../../src/platform/agent/metrics';
import { realWorld } from '../../../src/base';
import { build, connectTo, hasProgram } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { serve } from './prometheus-programs';
import { Testbed } from './testbed';

const [PROMETHEUS_CONFIG, INHIBIT_RULES] = Array.from(
  readFileSync('docs/guides/platform/alerts.md', 'utf8').matchAll(/```yaml\n(.*?)```/gs),
  ([, text]) => text,
);
/** A full or overloaded machine rightly causes these. */
const OF_THE_MACHINE = /DiskAlmostFull|LatencyHigh|CpuHigh|HotKey|Elections|Failover/;
/** This cluster has no import, TLS, address hook or replaced load balancer, and is known to its admin. */
const OF_OTHER_CLUSTERS = /Mirror|Import|Expiring|AddressHook|Retiring|Unmanaged/;
const POLL = { timeout: 90_000, interval: 500 };

async function get<Answer>(url: string, query: Labels = {}): Promise<Answer> {
  const response = await fetch(`${url}?${new URLSearchParams(query).toString()}`);
  expect(response.status, `${url} ${JSON.stringify(query)}`).toBe(200);
  return (await response.json()) as Answer;
}

function written(testbed: Testbed, name: string, text: string): string {
  writeFileSync(join(testbed.directory, name), text);
  return join(testbed.directory, name);
}

function startAlertmanager(testbed: Testbed, name: string, port?: number): Promise<string> {
  const config = `route: { receiver: none }\nreceivers: [{ name: none }]\n${INHIBIT_RULES}`;
  const args = [
    `--config.file=${written(testbed, `${name}.yml`, config)}`,
    `--storage.path=${join(testbed.directory, name)}`,
    '--cluster.listen-address=',
  ];
  return serve('prometheus-alertmanager', '/-/ready', args, port);
}

async function startPrometheus(testbed: Testbed, alertmanager: string): Promise<string> {
  written(testbed, 'slotcache-rules.yml', await testbed.cachectl('alerts rules --platform'));
  written(testbed, 'slotcache-token', testbed.token);
  const config = PROMETHEUS_CONFIG.replaceAll('127.0.0.1:6399', new URL(testbed.url).host).replaceAll('10s', '2s');
  const alerting = `alerting: { alertmanagers: [{ static_configs: [{ targets: ['${new URL(alertmanager).host}'] }] }] }`;
  return serve('prometheus', '/-/ready', [
    `--config.file=${written(testbed, 'prometheus.yml', config + alerting)}`,
    `--storage.tsdb.path=${join(testbed.directory, 'prometheus')}`,
  ]);
}

/** Makes one key hot, and causes an error of the proxy. */
async function sendTraffic(testbed: Testbed, command = 'INCR', length = 10_000): Promise<void> {
  const url = new URL((await testbed.cachectl('clusters url shop')).trim());
  const client = await connectTo({ host: url.hostname, port: Number(url.port) });
  await client.command('AUTH', url.password);
  await client.pipeline([['NOSUCHCOMMAND'], ...Array.from({ length }, () => [command, 'hot'])]);
  await client.close();
}

/** The selectors of rules and the panels for which Prometheus has never seen a series. */
async function unmatched(prometheus: string, sinceMs: number): Promise<string[]> {
  const { data } = await get<{ data: Labels[] }>(`${prometheus}/api/v1/series`, { 'match[]': '{job=~"slotcache.*"}' });
  // Simulated hosts lack these. host-metrics.test.ts checks them.
  const ofRealHosts = [...new HostGauge(realWorld(), null, '.').samples()].map(([name]) => name);
  const onlyOfRealHosts = ofRealHosts.filter((name) => !data.some((labels) => labels['__name__'] === name));
  // The proxies have had another error than those that the rule selects.
  const series: Labels[] = data.map((labels) => ({ ...labels, ...('err' in labels && { err: 'CLUSTERDOWN' }) }));
  // All clients have come through a proxy.
  series.push({ __name__: 'slotcache_server_hot_key_qps' });
  // No server has been unfit.
  const states = data.filter((labels) => labels['__name__'] === 'slotcache_config_node_state' && 'state' in labels);
  series.push(...states.map((labels) => ({ ...labels, state: 'no-lease' })));
  // Most kinds of findings have not occurred.
  for (const severity of ['critical', 'warning'])
    for (const kind of 'busy down proxy-down memory-low config-down disk-error no-failover no-link failover-paused'.split(
      ' ',
    ))
      series.push({ __name__: 'slotcache_config_problem', severity, kind });
  const missing = RULES.filter(({ name }) => !OF_OTHER_CLUSTERS.test(name))
    .flatMap(({ expr }) => parsePromql(expr).selectors)
    .filter(({ name, matches }) => !series.some((labels) => labels['__name__'] === name && matches(labels)))
    .map(({ name }) => name)
    .filter((name) => !onlyOfRealHosts.includes(name));
  for (const [title, , legend, expr] of Object.values(PANELS).flat()) {
    const query = expr.replaceAll('$cluster', 'shop').replaceAll('$host', '.+').replaceAll('$__rate_interval', '1m');
    const range = { query, start: `${sinceMs / 1000}`, end: `${Date.now() / 1000}`, step: '2' };
    const answer = await get<{ data: { result: { metric: Labels }[] } }>(`${prometheus}/api/v1/query_range`, range);
    const isShown = answer.data.result.some(({ metric }) => legend in metric);
    if (!isShown && !onlyOfRealHosts.some((name) => expr.includes(name))) missing.push(title);
  }
  return missing;
}

const hasPrograms = ['prometheus', 'prometheus-alertmanager'].every(hasProgram);

test.skipIf(!hasPrograms)('cache-admin and Prometheus watch a cluster alike', async () => {
  build();
  const [startMs, port] = [Date.now(), freePort()];
  const testbed = await Testbed.start({
    adminArgs: ['--scrape-interval-ms', '2000', '--alertmanager', `http://127.0.0.1:${port}`],
  });
  onTestFinished(() => testbed.stop());
  const receivers = [await startAlertmanager(testbed, 'of-admin', port), await startAlertmanager(testbed, 'other')];
  const prometheus = await startPrometheus(testbed, receivers[1]);
  const instant = async (query: string) =>
    (await get<{ data: { result: { metric: Labels }[] } }>(`${prometheus}/api/v1/query`, { query })).data.result;
  const alerts = async () =>
    (await testbed.call('GET /alerts')).filter(({ labels }) => !OF_THE_MACHINE.test(labels['alertname']));
  const received = (url: string, filter: string, inhibited = 'true') =>
    get<{ labels: Labels; annotations: Labels }[]>(`${url}/api/v2/alerts`, { filter, inhibited });

  // A healthy cluster: all targets are up, and nothing fires or is pending.
  await expect.poll(() => instant('up == 1'), POLL).toHaveLength(7);
  const balancer = spawnSync('haproxy', ['-v']).status === 0 ? 'haproxy' : 'builtin';
  await testbed.cachectl(
    `clusters create shop --yes --groups 1 --drills yes --balancer ${balancer} --setting maxmemory-policy=noeviction`,
  );
  await testbed.cachectl('clusters backups create shop');
  const { nodes } = await testbed.cluster('shop');
  await expect.poll(() => instant('slotcache_node_up == 1'), POLL).toHaveLength(nodes.length);
  await until('a hot key', async () => {
    // On an overloaded machine the load balancer may close the connection.
    await sendTraffic(testbed).catch(() => undefined);
    return (await instant('slotcache_proxy_hot_key_qps')).length > 0;
  });
  await expect.poll(alerts, POLL).toEqual([]);
  await expect.poll(() => instant(`ALERTS{alertname!~".*(${OF_THE_MACHINE.source})"}`), POLL).toEqual([]);
  expect(
    testbed
      .logOf('admin')
      .split('\n')
      .filter((line) => /Alert|rule/.test(line) && !OF_THE_MACHINE.test(line)),
  ).toEqual([]);
  await testbed.cachectl('drills run shop proxy-kill --yes');
  // Only a cache that is read estimates its hits. A burst of reads would make its sample too small for that.
  await testbed.cachectl('clusters set shop --setting maxmemory-policy=allkeys-lru --yes');
  await until('an estimate of the hits', async () => {
    await sendTraffic(testbed, 'GET', 200).catch(() => undefined);
    await sleep(500);
    return (await instant('slotcache_server_estimated_hit_ratio{factor="2"}')).length > 0;
  });

  // A master is frozen, and the agent of a proxy's host ends.
  const master = (await testbed.cluster('shop')).nodes.find(({ role }) => role === 'master')!;
  const proxy = nodes.find(({ kind }) => kind === 'proxy')!;
  process.kill(master.pid, 'SIGSTOP');
  await testbed.kill(proxy.host);
  for (const filter of [`alertname=SlotcacheHostDown`, `alertname=SlotcacheFailover`, `pod=${master.id}`]) {
    const [ofAdmin, ofPrometheus] = await Promise.all(
      receivers.map((url) => until(`${filter} at ${url}`, async () => (await received(url, filter))[0])),
    );
    expect(ofAdmin).toMatchObject({ labels: ofPrometheus.labels, annotations: ofPrometheus.annotations });
    expect(Object.keys(ofAdmin.labels)).toEqual(Object.keys(ofPrometheus.labels));
  }
  const firing = async (name: string) =>
    (await alerts()).find(({ labels, state }) => labels['alertname'] === name && state === 'firing');
  expect(await until('the proxy', () => firing('SlotcacheProxyDown'))).toMatchObject({
    mutedBy: `host ${proxy.host} down`,
  });
  await expect.poll(() => received(receivers[1], 'alertname=SlotcacheProxyDown'), POLL).toHaveLength(1);
  expect(await received(receivers[1], 'alertname=SlotcacheProxyDown', 'false')).toEqual([]);
  expect(await received(receivers[0], 'alertname=SlotcacheProxyDown')).toEqual([]);
  await expect.poll(() => unmatched(prometheus, startMs), { ...POLL, timeout: 30_000 }).toEqual([]);

  // The verbs, and a restart of the admin.
  const { id } = (await firing('SlotcacheServerDown'))!;
  await testbed.cachectl(['alerts', 'ack', id, 'on it']);
  const silence = JSON.parse(
    await testbed.cachectl(`--json silences add pod=${master.id} --for 2h --reason test`),
  ) as Labels;
  expect(await testbed.attempt('silences add pod --reason x')).toMatchObject({
    err: expect.stringContaining('label=value'),
  });
  await testbed.attempt('receivers set both --format alertmanager --business other', { password: receivers.join() });
  await testbed.cachectl('receivers test both');
  for (const url of receivers) await expect.poll(() => received(url, 'alertname=SlotcacheTest'), POLL).toHaveLength(1);
  await testbed.kill('admin');
  await expect.poll(() => instant('ALERTS{alertname="SlotcacheAdminDown"}'), POLL).toHaveLength(1);
  testbed.launch('admin');
  await expect
    .poll(() => testbed.cachectl('alerts list'), POLL)
    .toMatch(new RegExp(`${id} .* firing +silence \\w+ +admin`));
  expect(await testbed.cachectl('silences list')).toContain(`pod=${master.id}`);
  await testbed.cachectl(`silences delete ${silence['id']}`);
  expect(JSON.parse(await testbed.cachectl('alerts dashboard --platform'))).toMatchObject({ uid: 'slotcache-cluster' });

  process.kill(master.pid, 'SIGCONT');
  testbed.launch(proxy.host);
  await expect.poll(() => testbed.cachectl('alerts history'), POLL).toContain(id);
  await expect.poll(() => received(receivers[0], 'alertname=SlotcacheServerDown'), POLL).toEqual([]);
  expect(testbed.logOf('admin').match(/Alert \w+: SlotcacheServerDown/g)).toHaveLength(2);
});
