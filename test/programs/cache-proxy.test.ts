/**
 * cache-proxy as a process, while it has no view of the cluster.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { runProgram } from '../../src/programs/ctl/program';
import { build, startServer, connectTo, Daemon, endAll } from '../harness/daemon';
import { freePort } from '../harness/ports';

beforeAll(build);
afterAll(endAll);

test('a proxy starts even if its config servers are down, and reports that', async () => {
  const port = freePort();
  const proxy = new Daemon('dist/bin/cache-proxy.js', ['--port', String(port), '--config-servers', '127.0.0.1:1']);
  await proxy.says(/Ready to accept connections/);
  const client = await connectTo(port);
  expect(await client.command('PING')).toBe('PONG');
  await expect(client.command('GET', 'a')).rejects.toThrow(
    'CLUSTERDOWN The cluster view is not known yet (config server 127.0.0.1:1: ',
  );
  await client.close();
  expect(proxy.stdout).toContain('No config server has sent a view yet');
});

test('a data node says why it has no config server, and is not taken for one', async () => {
  const [port, absent] = [freePort(), `127.0.0.1:${freePort()}`];
  await startServer(port, `--config-servers=${absent}`);
  const client = await connectTo(port);
  await expect.poll(() => client.command('SET', 'a', 1).catch(String)).toContain(`(config server ${absent}: `);
  let text = '';
  const add = (more: string): string => (text += more);
  await runProgram(['--servers', `127.0.0.1:${port} ${absent}`, 'status'], { out: add, err: add });
  expect(text).toContain(`127.0.0.1:${port} is not a config server`);
});
