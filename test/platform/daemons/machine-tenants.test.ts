/**
 * `slotcache tenants` on machines, whose proxies are asked through `slotcache node`.
 */
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { killChildren } from '../../harness/child';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines } from '../../harness/machines';

/** Other test files run machines at the same addresses, and at the same time. */
const OWN_PORTS = ['--port', '6680'];

beforeAll(build);
afterEach(killChildren);

test('a tenant is counted at whichever machine it connects', () => {
  const folder = makeFolder();
  const file = join(folder, 'tenants.mjs');
  const middleware = `keyPrefix(() => '{é}:', { transparent: true, limits: { bytes: 2 ** 22 } })`;
  writeFileSync(file, `import { keyPrefix } from '${resolve('dist/index.js')}';\nexport default [${middleware}];\n`);
  return withMachines(
    folder,
    async ([first, second]) => {
      const client = await second.connect();
      await client.command('SET', 'a', '1');
      await expect
        .poll(async () => JSON.parse(await first.cachectl('tenants', '--json')))
        .toMatchObject([{ prefix: '{é}:', keys: 1, connections: 1, limit_bytes: 2 ** 22 }]);
      await client.close();
    },
    [...OWN_PORTS, '--proxy', 'middleware', file],
  );
});
