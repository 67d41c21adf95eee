/** Scenarios of the ways to install the chart. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { skipped } from '../../../harness/report';
import { insist } from '../../../harness/until';
import { expectUpgraded, prepareUpgrade, USUAL_CHOICES, type Installation } from '../../upgraded';
import type { Scenario } from '../kubernetes';
import { LAST_CHART } from '../sandbox/layout';
import { outputOf } from '../sandbox/programs';
import { checkAlerts } from './alerts';
import { PATIENCE_MS, Release } from './release';
import { changeImage } from './restarts';
import { expectShape, reshape } from './scaling';
import { secondsSince, underWrites } from '../../writer';

const FIRST_WRITE_SECONDS_MAX = 60;

export const install: Scenario = async (kubernetes, { checksTimes }) => {
  const release = new Release(kubernetes);
  const startMs = performance.now();
  const notes = await release.install({ networkPolicy: { enabled: true } });
  const { hostname: host, port } = new URL(/redis:\/\/\S+/.exec(notes)![0]);
  await release.call(['SET', 'greeting', 'hello'], { host, port: Number(port) });
  const seconds = secondsSince(startMs);

  const commands = Array.from(notes.matchAll(/^ +(kubectl .*)$/gm), ([, line]) => outputOf(['sh', '-c', line]));
  const [password, status] = await Promise.all(commands);
  assert.equal(password, await release.secret('password'));
  assert.match(status, /^verdict +healthy/);
  await assert.rejects(release.call(['GET', 'greeting'], { password: '' }), /NOAUTH/);
  await assert.rejects(release.call(['PING'], { host: release.hostOf(`${release.fullname}-group-1-0`) }), /WRONGPASS/);
  const settings = String(await release.call(['CONFIG', 'GET', '*']));
  assert.ok(!settings.includes(await release.secret('internal-secret')), 'CONFIG GET shows the internal secret');
  await checkAlerts(release);
  return {
    figures: `from helm install to the first write: ${seconds} s`,
    values: { seconds },
    failures: checksTimes && seconds > FIRST_WRITE_SECONDS_MAX ? [`the first write took ${seconds} s`] : [],
  };
};

export const extras: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const { fullname } = release;
  const stringData = { password: 'new', old: 'old', 'users.acl': 'user app on >word ~app:* +@all\r\n' };
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  for (const object of [
    { kind: 'Secret', stringData },
    { kind: 'PersistentVolumeClaim', spec },
  ])
    await kubernetes.kubectl(
      ['create', '-f', '-'],
      JSON.stringify({ apiVersion: 'v1', metadata: { name: fullname }, ...object }),
    );
  await release.install({
    groups: 1,
    proxies: 1,
    auth: { existingSecret: fullname, alternateSecretKey: 'old', existingUsersSecret: fullname },
    backup: { schedule: '0 0 29 2 *', existingClaim: fullname, keep: 1 },
    proxy: { autoscaling: { enabled: true } },
    settings: { 'value-compression': true },
    commonLabels: { team: 'shop' },
  });
  await assert.rejects(release.call(['GET', 'other'], { username: 'app', password: 'word' }), /NOPERM/);
  assert.match(String(await release.call(['CLIENT', 'LIST'], { password: 'old' })), /password=old/);
  assert.match(await kubernetes.helm(['test', release.name, '--logs']), /has stored and returned a key/);
  return underWrites(release, async (writer) => {
    for (const job of ['first', 'second']) {
      await writer.step(`the ${job} backup`, async () => {
        await kubernetes.kubectl(['create', 'job', job, `--from=cronjob/${fullname}-backup`]);
        await kubernetes.kubectl(['wait', 'job', job, '--for=condition=Complete', `--timeout=${PATIENCE_MS}ms`]);
      });
      assert.match(await kubernetes.kubectl(['logs', `job/${job}`]), /^kept: \S+\.dump$/m);
    }
  });
};

export const fromLastRelease: Scenario = async (kubernetes) => {
  if (!existsSync(LAST_CHART)) return skipped('SLOTCACHE_LAST_RELEASE must name a checkout of the last release');
  const release = new Release(kubernetes);
  const { lastTag, repository } = kubernetes.image;
  const values = { settings: { 'hash-max-listpack-entries': '64' }, clusterSettings: { 'moves-at-once': 2 } };
  await new Release(kubernetes, release.name, LAST_CHART).install({ ...values, image: { repository, tag: lastTag } });
  const installation: Installation = {
    client: () => release.client(),
    slotcache: (...words) =>
      kubernetes.kubectl(['exec', `deploy/${release.fullname}-proxy`, '--', 'slotcache', ...words]),
    signal: (name, signal) => kubernetes.kill({ name }, signal),
  };
  await prepareUpgrade(installation, USUAL_CHOICES, '/data/before.dump');
  return underWrites(release, async (writer) => {
    await writer.step('new chart and image, with --reuse-values', () => changeImage(release));
    await expectUpgraded(installation, writer, { ...USUAL_CHOICES, ...values.settings, ...values.clusterSettings });
    await writer.step('2 groups to 3', () => reshape(release, 3, 1));
    await kubernetes.helm(['test', release.name]);
  });
};

export const reinstall: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  const changes = [
    { standalone: true },
    { fullnameOverride: 'other' },
    { persistence: { enabled: false } },
    { persistence: { size: '9Gi' } },
    { settings: { appendonly: false } },
    { tls: { enabled: true, existingSecret: 'tls' } },
  ];
  for (const change of changes) await assert.rejects(release.upgrade(change), /cannot change from .*Keep the value/);
  const again = async (): Promise<void> => {
    await release.uninstall();
    await assert.rejects(release.install({ groups: 1 }), /groups cannot change from "2" to "1"/);
    await assert.rejects(release.install({ standalone: true }), /standalone cannot change/);
    await release.install();
  };
  return underWrites(release, (writer) => writer.step('uninstall and install', again, { errors: true }));
};

export const repair: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  const values = { groups: 1, proxies: 1 };
  await release.helm('install', { ...values, image: { tag: 'missing', pullPolicy: 'Never' } });
  await insist('the pods exist', async () => (await release.pods()).length === 6);
  await release.uninstall();
  await release.install(values);
  return underWrites(release, async (writer) => {
    const mistakes = {
      'a setting that no data node accepts': { settings: { timeout: 'never' } },
      'a group that never starts': { groups: 2, server: { nodeSelector: { missing: 'label' } } },
    };
    for (const [name, mistake] of Object.entries(mistakes)) {
      await writer.step(`${name}, and a rollback`, async () => {
        await assert.rejects(release.helm('upgrade', mistake, '--reuse-values', '--wait', '--timeout=20s'));
        await release.rollback();
      });
      await expectShape(release, 1, 1);
    }
  });
};
