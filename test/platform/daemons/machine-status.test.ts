/**
 * What `slotcache status` says on machines, after harmless work and without a majority. And a password that is in use does not end unasked.
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { MINUTE_MS, realTimers } from '../../../src/base';
import { logIn } from '../../../src/operations';
import { killChildren } from '../../harness/child';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines, type Machine } from '../../harness/machines';

/** Other test files run machines at the same addresses, and at the same time. */
const OWN_PORTS = ['--port', '6880'];
const METRICS_PORT = 18889;
const KEYS = 500;

beforeAll(build);
afterEach(killChildren);

async function fullSyncsOf({ host }: Machine): Promise<number[]> {
  const text = await (await fetch(`http://${host}:${METRICS_PORT}/metrics`)).text();
  return Array.from(text.matchAll(/^redis_replica_resyncs_full\S* (\d+)/gm), ([, count]) => Number(count));
}

test('looking counts as no fault, and a machine that is cut off shows what it has', { timeout: 10 * MINUTE_MS }, () => {
  const folder = makeFolder();
  return withMachines(
    folder,
    async (machines) => {
      const [first, ...others] = machines;
      const client = await first.connect();
      await client.pipeline(Array.from({ length: KEYS }, (_, i) => ['SET', `cart:${i}`, i]));
      await client.close();

      const before = await Promise.all(machines.map(fullSyncsOf));
      expect(before.flat()).toHaveLength(machines.length);
      await first.cachectl('keys', 'largest');
      await first.cachectl('backups', 'create', join(folder, 'dump'));
      expect(await Promise.all(machines.map(fullSyncsOf))).toEqual(before);
      expect(JSON.parse(await first.cachectl('analyses', 'file', join(folder, 'dump'), '--json')).totals.keys).toBe(
        KEYS,
      );

      // An open connection outlasts the end of its password, and would fail only after the next failover.
      await first.cachectl('users', 'set', 'default', '--', '>second');
      const { hostname: host, port } = await others[0].url();
      const stale = await logIn(realTimers, { host, port: Number(port), password: 'second' });
      await stale.command('CLIENT', 'SETNAME', 'nightly');
      for (const words of [
        ['url', '--only'],
        ['users', 'set', 'default', '--', '<second'],
      ])
        await expect(first.cachectl(...words)).rejects.toThrow(/could not log in again: nightly at 127/);
      await first.cachectl('url', '--only', '--force');
      await first.cachectl('url', '--only');
      await stale.close();

      // The files of a group whose keys have all moved are not worth a note.
      for (const groups of ['2', '1']) await first.cachectl('shape', '--groups', groups);
      await expect.poll(() => readdirSync(first.dir).join(), { timeout: MINUTE_MS }).toMatch(/former-group-2-empty-/);
      await first.untilHealthy();
      expect(await first.cachectl('status')).not.toContain('set-aside');

      // Frozen processes neither answer nor refuse a connection.
      for (const pid of others.flatMap(({ pids }) => pids)) process.kill(pid, 'SIGSTOP');
      await expect.poll(async () => (await first.startCachectl('check').ended).code, { timeout: MINUTE_MS }).toBe(3);
      const status = first.startCachectl('status');
      expect((await status.ended).code).toBe(3);
      expect(status.stdout).toMatch(new RegExp(`^verdict +failing[^]*${first.host}:\\d+ .* ${KEYS} `));
      expect(status.log).toContain(`These machines do not answer: ${others.map(({ host }) => host).join(', ')}`);
      expect(status.log).toMatch(/machines recover --force[^]*--survivor/);
    },
    OWN_PORTS,
  );
});
