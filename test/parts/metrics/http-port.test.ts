import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { silentLog } from '../../../src/base';
import { openHttpPort } from '../../../src/parts/prometheus/http-port';
import { freePort } from '../../harness/ports';

test('idle connections cannot fail a probe', async () => {
  const [host, port] = ['127.0.0.1', freePort()];
  const server = await openHttpPort({ host, port, connectionsMax: 4, idleMsMax: 600_000 }, {}, silentLog);
  onTestFinished(() => server.close().closeAllConnections());
  const idle = Array.from({ length: 20 }, () => connect(port, host).on('error', () => undefined));
  await Promise.all(idle.map((socket) => once(socket, 'connect')));
  expect((await fetch(`http://${host}:${port}/live`)).status).toBe(200);
  await expect.poll(() => idle.filter(({ destroyed }) => !destroyed).length).toBe(3);
});
