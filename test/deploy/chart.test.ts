/** What the chart renders. What needs a cluster, such as a refused upgrade, is in the drill `kubernetes`. */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { parsePromql } from '../../src/platform/admin/alerts/promql';
import { findProgram } from '../../src/platform/agent/processes';
import { dataBytesIn, GIB, MIB, VERSION } from '../../src/base';
import { METRICS } from '../../src/parts/prometheus/catalogue';
import { makeFolder } from '../harness/folder';
import { rounds } from '../rounds';
import { CHART, helm, Rendering, type Manifest } from './chart-rendering';

const lacksHelm = findProgram('helm') === null;
const folder = makeFolder();

const enabled = { enabled: true };
const OPTIONS = {
  tls: { enabled: true, existingSecret: 'tls' },
  auth: { existingSecret: 'mine', existingSecretKey: 'word', existingInternalSecret: 'ours' },
  networkPolicy: enabled,
  podMonitor: enabled,
  prometheusRule: enabled,
  logFormat: 'json',
};

/** Values, and settings of the first data node that follow from them. */
const VARIANTS: Record<string, [object, object]> = {
  default: [{}, { group: 1, appendonly: true, 'memory-limit': 2 ** 30, 'announce-host': 'cache-slotcache-group-1-0' }],
  'all options': [OPTIONS, { port: 0, 'tls-replication': true, masterauth: 'ours/internal-secret' }],
  'direct clients': [
    { ...OPTIONS, directClients: true },
    {
      'direct-tls-port': 6383,
      'client-password': 'mine/word',
      'cluster-announce-hostname': expect.stringMatching(/-1-0\.\w+\.svc$/),
    },
  ],
  'cluster clients': [
    { ...OPTIONS, clusterClients: true },
    {
      'cluster-clients': true,
      'client-password': 'mine/word',
      'announce-host': expect.stringMatching(/-1-0\.\w+\.svc$/),
    },
  ],
  standalone: [{ standalone: true }, { group: 0, 'config-servers': [], appendonly: true }],
  'standalone with all options': [
    { ...OPTIONS, standalone: true },
    { 'tls-port': 6379, requirepass: 'mine/word' },
  ],
  'no volumes, replicas or password': [
    { replicas: 0, persistence: { enabled: false }, auth: { enabled: false } },
    { appendonly: false, save: [], requirepass: expect.stringMatching(/^\w{48}$/) },
  ],
};

const MISTAKES: [object, RegExp][] = [
  [{ settings: { 'maxmemory-polcy': 'allkeys-lru' } }, /maxmemory-polcy/],
  [{ tls: enabled }, /needs tls.existingSecret/],
  [{ group: 3 }, /group/],
  [{ groups: 0 }, /groups/],
  [{ replicas: null }, /replicas/],
  [{ maxmemory: 'much' }, /maxmemory/],
  [{ image: { tag: 1.1 } }, /tag/],
  [{ settings: { dir: '/tmp' } }, /dir/],
  [{ settings: { 'maxmemory-policy': 'lru' } }, /allkeys-lru/],
  [{ clusterSettings: { 'down-after-ms': 3 } }, /down-after-ms/],
  [{ databases: { 16: 'whole' } }, /no database 16/],
  [{ auth: { password: 'two\nlines' } }, /password/],
  [{ auth: { password: 'one', existingSecret: 'other' } }, /either/],
  [{ auth: { password: 'one', enabled: false } }, /need auth.enabled/],
  [{ tls: { existingSecret: 'tls' } }, /need tls.enabled/],
  [{ prometheusRule: enabled }, /needs podMonitor/],
  [{ maxmemory: '4gb' }, /maxmemory=4gb does not fit into 1Gi/],
  [{ server: { resources: { limits: { memory: '128Mi' } } } }, /cannot work with 128Mi/],
  [{ proxy: { resources: { limits: { memory: 50_000_000 } } } }, /Raise proxy.resources/],
  [{ backup: { schedule: '@daily' } }, /needs backup.existingClaim/],
  [{ service: { nodePort: 30_001 } }, /needs service.type/],
  [{ server: { resources: null } }, /needs a limit/],
];

const namesOf = (manifests: readonly Manifest[]): string[] => manifests.map(({ metadata }) => metadata.name);

test('the chart has the version of the package', () => {
  expect(parse(readFileSync(join(CHART, 'Chart.yaml'), 'utf8'))).toMatchObject({
    version: VERSION,
    appVersion: VERSION,
  });
});

describe.skipIf(lacksHelm)('values', () => {
  const variants = Object.entries(VARIANTS);
  test.each(variants.slice(0, rounds(1, Infinity)))('helm lint passes: %s', (_, [values]) => {
    expect(helm(['lint', '--strict', CHART], values)).toContain(' 0 chart(s) failed');
  });

  test.each(variants)('the daemons accept their settings: %s', (_, [values, expected]) => {
    const rendering = new Rendering(values);
    const settings = namesOf(rendering.daemons).map((name) => rendering.settingsOf(name, folder));
    expect(settings.find((each) => 'appendonly' in each)).toMatchObject(expected);
  });

  test.each(MISTAKES.slice(0, rounds(2, Infinity)))('%j is refused', (values, reason) => {
    expect(() => new Rendering(values)).toThrow(reason);
  });

  test.each([1, 3, 16])('the chart finds as much room in %i GiB as a data node', (gib) => {
    const values = { server: { resources: { limits: { memory: `${gib}Gi` } } }, persistence: { size: '100Mi' } };
    const dataMib = dataBytesIn(gib * GIB, { 'repl-backlog-size': 16 * MIB }) / MIB;
    expect(() => helm(['template', CHART, '--set', 'auth.password=word'], values)).toThrow(
      `cannot hold the ${dataMib} MiB`,
    );
  });

  test('text stays text, numbers keep their digits, and only proxies have the password', () => {
    const text = `a "b' #c: $(POD_NAME) $$ {{ .Values }} \\n +%2F/@ü <no value>`;
    const rendering = new Rendering({
      maxmemory: 4_000_000_000,
      checkSizes: false,
      auth: { password: text },
      settings: {
        'availability-zone': text,
        maxclients: 1e6,
        appendfsync: false,
        databases: 32,
        hz: null,
      },
      proxy: { settings: { user: ['one on nopass', 'two off'] }, annotations: { note: text } },
      databases: { 1: 'whole', 20: 'split' },
      clusterSettings: { 'lag-limit-bytes': 1e7 },
    });
    const [server, proxy, config] = ['group-2', 'proxy', 'config'].map((name) => rendering.settingsOf(name, folder));
    const internal = rendering.secret('cache-slotcache-internal', 'internal-secret');
    expect(server).toMatchObject({ 'availability-zone': text, requirepass: internal });
    expect(server).toMatchObject({ maxmemory: 4e9, maxclients: 1e6, appendfsync: 'no', hz: 10 });
    expect(proxy).toMatchObject({ requirepass: text, 'server-password': internal, databases: 32, user: { length: 2 } });
    expect(config).toMatchObject({
      'database-modes': ['1=whole', '20=split'],
      'cluster-settings': ['lag-limit-bytes=10000000'],
    });
    expect(rendering.all('Deployment')[0]).toHaveProperty('spec.template.metadata.annotations.note', text);
    expect(decodeURIComponent(new URL(rendering.secret('cache-slotcache', 'url')).password)).toBe(text);
  });
});

describe.skipIf(lacksHelm)('objects', () => {
  test('a new shape changes no pod, and Jobs apply it', () => {
    const auth = { password: 'the same' };
    const before = new Rendering({ auth });
    const after = new Rendering({ auth, groups: 3, replicas: 0, databases: { 1: 'whole' } }, [
      'cache',
      CHART,
      '--is-upgrade',
    ]);
    const podsOf = ({ daemons }: Rendering): object[] => daemons.map(({ spec }) => spec.template);
    expect(podsOf(after)).toEqual(expect.arrayContaining(podsOf(before)));
    const jobs = after
      .all('Job')
      .map(({ metadata, spec: { template } }) => [
        metadata.annotations!['helm.sh/hook'],
        ...[...(template.spec.initContainers ?? []), ...template.spec.containers].map(({ args }) => args.join(' ')),
      ]);
    const shape = 'shape --groups 3 --replicas 0 --ordinals --maxmemory auto --memory-limit 1Gi';
    expect(jobs).toEqual([
      ['pre-upgrade,pre-rollback', 'databases set 1 whole', `${shape} --prepare`],
      ['post-upgrade,post-rollback', shape],
    ]);
    expect(before.all('PodDisruptionBudget')).toHaveLength(4);
    expect(namesOf(after.all('PodDisruptionBudget'))).toEqual(['cache-slotcache-config', 'cache-slotcache-proxy']);
    // The internal secret does not follow from the password.
    expect(after.all('Secret')[1].data).not.toEqual(before.all('Secret')[1].data);
  });

  test('another chart can depend on it twice, under the longest name of a release', () => {
    const parent = join(folder, 'parent');
    cpSync(CHART, join(parent, 'charts/slotcache'), { recursive: true });
    const dependencies = ['pageCache', 'queue'].map((alias) => ({ name: 'slotcache', version: VERSION, alias }));
    writeFileSync(
      join(parent, 'Chart.yaml'),
      stringify({ apiVersion: 'v2', name: 'parent', version: '1.0.0', dependencies }),
    );
    const values = { global: { any: 1 }, pageCache: OPTIONS, queue: { enabled: true, standalone: true } };
    const { daemons, manifests } = new Rendering(values, ['1.'.padEnd(53, 'x'), parent, '--is-upgrade']);
    expect(daemons).toHaveLength(5);
    expect(namesOf(daemons).filter((name) => name.length > 52)).toEqual([]);
    expect(namesOf(manifests).filter((name) => !/^[a-z][-a-z0-9]{1,62}$/.test(name))).toEqual([]);
    expect(new Set(manifests.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).size).toBe(manifests.length);
  });

  test('empty lists of a network policy admit only the release itself', () => {
    const policies = new Rendering({ networkPolicy: { ...enabled, clientsFrom: [], metricsFrom: [] } }).all(
      'NetworkPolicy',
    );
    expect(policies.map(({ spec }) => spec.ingress)).toEqual([
      [{ from: [{ podSelector: policies[0].spec.podSelector }] }],
    ]);
  });
});

describe.skipIf(lacksHelm)('as Argo CD renders it', () => {
  const args = ['cache', CHART, '--api-versions=apps/v1/StatefulSet,batch/v1/Job'];
  const render = (values: object) => new Rendering({ auth: OPTIONS.auth, ...values }, args);

  /** Runs the first hook beside the record of a release, with a slotcache that prints its words. */
  function beforeSync(record: Record<string, string>, values: object, shape = record): string {
    const job = render(values)
      .all('Job')
      .find(({ metadata }) => metadata.annotations!['helm.sh/hook'] === 'pre-upgrade')!;
    const mount = makeFolder();
    const reply = JSON.stringify({ groups: Number(shape.groups), replicas: Number(shape.replicas) });
    const slotcache = `#!/bin/sh\nif [ "$*" = 'shape --json' ]; then echo '${reply}'; else echo "$@"; fi`;
    for (const [name, text] of Object.entries({ ...record, slotcache }))
      writeFileSync(join(mount, name), text, { mode: 0o755 });
    const words = job.spec.template.spec.containers[0].args.map((word) =>
      word.replaceAll('$$', '$').replace('"/record"', `"${mount}"`),
    );
    const { status, stderr, stdout } = spawnSync(process.execPath, ['--eval', ...words], {
      env: { PATH: mount },
      encoding: 'utf8',
    });
    return `${status} ${stdout}${stderr}`.trim();
  }

  test('it asks for Secrets, and is then always the same', () => {
    expect(() => render({ auth: {} })).toThrow(/auth.existingSecret .* and auth.existingInternalSecret/);
    expect(render({}).manifests).toEqual(render({}).manifests);
    expect(() => render({ server: { resources: { limits: { memory: '32Gi' } } } })).toThrow(
      '8Gi cannot hold the 24576 MiB',
    );
  });

  test('the first hook does not wait for the service account of the pods', () => {
    const pods = { serviceAccountName: 'late' };
    const podsOfJobs = (values: object) =>
      render(values)
        .all('Job')
        .map(({ spec }) => spec.template.spec);
    const [first, second] = podsOfJobs({ pods });
    expect(first).not.toHaveProperty('serviceAccountName');
    expect(second).toMatchObject(pods);
    const job = { serviceAccountName: 'early' };
    expect(podsOfJobs({ pods, job })[0]).toMatchObject(job);
  });

  test('the first hook empties groups, refuses fixed values, and otherwise needs no cluster', () => {
    const { data } = render({}).all('ConfigMap')[0];
    expect([beforeSync({}, {}), beforeSync(data, { proxies: 3 })]).toEqual(['0', '0']);
    expect(beforeSync(data, { groups: 1 })).toMatch(/^0 shape --groups 1 .* --prepare$/);
    expect(beforeSync(data, {}, { ...data, groups: '1' })).toContain(`0 shape --groups ${data.groups} `);
    for (const change of [{ standalone: true }, { nameOverride: 'other' }, { tls: OPTIONS.tls, groups: 1 }])
      expect(beforeSync(data, change)).toMatch(/^1 \S+ cannot change from .*Keep the value/);
  });
});

test.skipIf(lacksHelm)('the usual values reach their objects', () => {
  const pods = { extraEnv: [{ name: 'TZ', value: 'UTC' }], extraVolumes: [{ name: 'more', emptyDir: {} }] };
  const rendering = new Rendering({
    nameOverride: 'kv',
    commonLabels: { team: 'shop' },
    global: { imageRegistry: 'mirror.example.com', imagePullSecrets: ['pull'] },
    image: { repository: 'registry.example.com/tools/slotcache' },
    auth: { ...OPTIONS.auth, alternateSecretKey: 'old', existingUsersSecret: 'users' },
    service: { type: 'LoadBalancer', nodePort: 30_001, loadBalancerSourceRanges: ['192.0.2.0/24'] },
    backup: { schedule: '@daily', existingClaim: 'dumps' },
    proxy: { autoscaling: enabled },
    podMonitor: enabled,
    dashboard: enabled,
    pods,
  });
  for (const { metadata } of rendering.manifests) expect(metadata).toHaveProperty('labels.team', 'shop');
  for (const { spec } of rendering.daemons)
    expect(spec.template.spec).toMatchObject({
      imagePullSecrets: [{ name: 'pull' }],
      volumes: expect.arrayContaining(pods.extraVolumes),
      containers: [
        { image: `mirror.example.com/tools/slotcache:${VERSION}`, env: expect.arrayContaining(pods.extraEnv) },
      ],
    });
  expect(rendering.all('Service').find(({ metadata }) => metadata.name === 'cache-kv')!.spec).toMatchObject({
    loadBalancerSourceRanges: ['192.0.2.0/24'],
    ports: [{ nodePort: 30_001 }],
  });
  expect(rendering.settingsOf('proxy', folder)).toMatchObject({
    'requirepass-alternate': 'mine/old',
    aclfile: expect.stringMatching(/users.acl$/),
  });
  expect(namesOf(rendering.all('HorizontalPodAutoscaler', 'CronJob', 'Pod'))).toEqual([
    'cache-kv-proxy',
    'cache-kv-backup',
    'cache-kv-test',
  ]);
  const { panels } = JSON.parse(rendering.all('ConfigMap')[0].data['shop-cache-kv.json']);
  expect(panels[1].targets[0].expr).toContain('cluster="shop/cache-kv"');
  for (const each of [rendering, new Rendering({ proxies: null })])
    expect(each.all('Deployment')[0].spec).not.toHaveProperty('replicas');
});

test.skipIf(lacksHelm).each([
  [{}, 'Deployment', ['CACHECTL_SERVERS', 'CACHECTL_PASSWORD_FILE', 'CACHECTL_PROXY_PASSWORD_FILE']],
  [{ standalone: true }, 'StatefulSet', ['CACHECTL_PASSWORD_FILE']],
])('with %j, the pod of an undo has its passwords, and a disk that no data node uses', (values, kind, variables) => {
  const pod = new Rendering(values).all(kind)[0].spec.template.spec;
  const disk = kind === 'Deployment' ? 'data' : 'scratch';
  const env = [{ name: 'TMPDIR', value: `/${disk}` }, ...variables.map((name) => expect.objectContaining({ name }))];
  expect(pod).toMatchObject({
    volumes: expect.arrayContaining([{ name: disk, emptyDir: {} }]),
    containers: [
      {
        env: expect.arrayContaining(env),
        volumeMounts: expect.arrayContaining([{ name: disk, mountPath: `/${disk}` }]),
      },
    ],
  });
});

test.skipIf(lacksHelm)('alerts see only their release, and the PodMonitor gives them their labels', () => {
  const rendering = new Rendering({
    podMonitor: enabled,
    prometheusRule: { ...enabled, without: ['SlotcacheHotKey'] },
  });
  const [{ relabelings }] = rendering.all('PodMonitor')[0].spec.podMetricsEndpoints as {
    relabelings: { targetLabel: string }[];
  }[];
  const groups = rendering.all('PrometheusRule')[0].spec.groups as { rules: { alert: string; expr: string }[] }[];
  const rules = groups.flatMap((group) => group.rules);
  expect(relabelings).toContainEqual({ targetLabel: 'cluster', replacement: 'shop/cache-slotcache' });
  expect(rules.map(({ alert }) => alert).filter((name) => /Host|Balancer|HotKey|ServerDown/.test(name))).toEqual([
    'SlotcacheServerDown',
  ]);
  for (const rule of rules) {
    const { selectors } = parsePromql(rule.expr);
    expect(rule.expr.match(/\{cluster="shop\/cache-slotcache"/g)).toHaveLength(selectors.length);
    const ofMetrics = selectors.flatMap(({ name }) => METRICS.get(name)?.labels.split(' ') ?? []);
    const uses = JSON.stringify(rule).match(/(?<=\b(by|on) \()[^)]+|(?<=\$labels\.)\w+/g)!;
    expect(['pod', ...relabelings.map(({ targetLabel }) => targetLabel), ...ofMetrics]).toEqual(
      expect.arrayContaining(uses.flatMap((list) => list.split(', '))),
    );
  }
});
