import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { connect } from 'slotcache';
import { startServer } from 'slotcache/testing';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { Authority, hasOpenssl } from '../../net/authority';

test('it logs in, selects the database, and gives up in time', async () => {
  await using server = await startServer({ requirepass: 'p@ss/1' });
  const client = await connect(` ${server.url}/3\n`, { protocol: 3 });
  expect(await client.command('CLIENT', 'INFO')).toMatch(/ db=3 .* resp=3/);
  await expect(connect(`redis://:wrong@127.0.0.1:${server.port}`)).rejects.toThrow('WRONGPASS');
  await expect(connect(`127.0.0.1:${freePort()}`)).rejects.toMatchObject({ code: 'CONNECT_FAILED' });
  await expect(connect(server as never)).rejects.toThrow('host:port');
  await expect(connect(server.url, { timeout: 1 } as never)).rejects.toThrow("no option 'timeout'");
  server.delay(60_000);
  await expect(connect(server.url, { timeoutMs: 20 })).rejects.toMatchObject({ code: 'TIMEOUT' });
});

test.skipIf(!hasOpenssl)('under TLS it checks the authority and the name', async () => {
  const authority = new Authority(makeFolder(), 'authority');
  const [{ cert, key }, port] = [authority.issue('localhost'), freePort()];
  await using _server = await startServer({
    'tls-port': port,
    'tls-cert-file': cert,
    'tls-key-file': key,
    'tls-auth-clients': 'no',
  });
  const tls = { ca: readFileSync(authority.cert) };
  expect(await (await connect(`rediss://localhost:${port}`, { tls })).command('PING')).toBe('PONG');
  await expect(connect(`rediss://localhost:${port}`)).rejects.toThrow('certificate');
  await expect(connect(`rediss://127.0.0.1:${port}`, { tls })).rejects.toMatchObject({ code: 'CONNECT_FAILED' });
});
