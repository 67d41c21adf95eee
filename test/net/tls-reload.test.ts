/**
 * `tls-auto-reload-interval`, with real files and sockets on virtual time.
 */
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { connect } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { DAY_MS, realWorld, Settings } from '../../src/base';
import { Listeners, listenerSettings } from '../../src/net';
import { reloadingClientTls } from '../../src/net/tls-reload';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { VirtualTime } from '../sim/virtual-time';
import { Authority, hasOpenssl } from './authority';

async function presentedName(port: number): Promise<unknown> {
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { subject } = socket.getPeerCertificate();
  socket.destroy();
  return subject.CN;
}

test.skipIf(!hasOpenssl)('new connections use replaced files, as soon as these are complete and valid', async () => {
  const folder = makeFolder();
  const authority = new Authority(folder, 'authority');
  const [used, renewed, expired] = [
    authority.issue('first'),
    authority.issue('renewed', '', 9),
    authority.issue('expired'),
  ];
  const time = new VirtualTime(Date.now() + 5 * DAY_MS);
  const lines: string[] = [];
  const world = realWorld({ clock: time.clock, timers: time.timers, log: (_, line) => void lines.push(line) });
  const port = freePort();
  const settings = new Settings(listenerSettings(0));
  settings.assign({
    bind: '127.0.0.1',
    'tls-port': port,
    'tls-cert-file': used.cert,
    'tls-key-file': used.key,
    'tls-ca-cert-file': authority.cert,
    'tls-auth-clients': 'no',
  });
  const listeners = new Listeners(world, () => ({ received: () => undefined, closed: () => undefined }));
  await listeners.open(settings);
  onTestFinished(() => listeners.close());
  const outgoing = reloadingClientTls({ ...world, log: () => undefined }, settings.values);
  const { secureContext } = outgoing;
  const logOfNextSeconds = (): string[] => {
    time.run(2500);
    return lines.splice(0).filter((line) => line.includes('reload'));
  };

  copyFileSync(renewed.cert, used.cert);
  expect(logOfNextSeconds()).toEqual([]);
  expect(settings.change(['tls-auto-reload-interval', '1'], false)).toBeNull();
  expect(logOfNextSeconds()).toEqual([expect.stringContaining('is not the key of')]);
  expect(await presentedName(port)).toBe('first');
  expect(outgoing.secureContext).toBe(secureContext);

  copyFileSync(renewed.key, used.key);
  expect(logOfNextSeconds()).toEqual(['TLS materials reloaded successfully']);
  expect(outgoing.secureContext).not.toBe(secureContext);

  for (const file of ['cert', 'key'] as const) copyFileSync(expired[file], used[file]);
  expect(logOfNextSeconds()).toEqual([expect.stringContaining('is valid only from')]);
  expect(await presentedName(port)).toBe('renewed');
});
