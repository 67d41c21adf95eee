/**
 * URLs, sealed access, and the slots and redirections of a Redis Cluster.
 */
import { expect, test } from 'vitest';
import { realWorld } from '../../../src/base';
import {
  clusterSlotOf,
  Endpoint,
  NO_ACCESS,
  openAccess,
  parseExternalUrl,
  redirectionIn,
  sealAccess,
} from '../../../src/parts/external';
import { mirrorSettings } from '../../../src/nodes/mirror';
import type { DualWrite } from '../../../src/slots';

const address = { host: 'old.example', port: 7000 };

test.each([
  ['old.example:7000', { address, access: null }],
  [' REDIS://old.example:7000/0\r\n', { address, access: null }],
  ['old.example', { address: { port: 6379 } }],
  ['[::1]:7000', { address: { host: '::1', port: 7000 } }],
  ['::1:7000', { address: { host: '::1', port: 7000 } }],
  ['rediss://old.example:7000/', { address, access: { usesTls: true, password: '' } }],
  ['redis://ann:p%40ss@old.example:7000', { address, access: { user: 'ann', password: 'p@ss', usesTls: false } }],
  ['valkeys://:a/b+c=#?:@%@old.example:7000', { address, access: { user: '', password: 'a/b+c=#?:@%' } }],
  ['redis://secret@old.example:7000', { access: { user: '', password: 'secret' } }],
  ['redis://default:secret@old.example', { access: { user: '', password: 'secret' } }],
  ['redis+sentinel://a,b:1/shop/0', { address: { host: 'a', port: 26_379 }, seeds: ['b:1'], masterName: 'shop' }],
])('the URL %j is read', (text, expected) => {
  expect(parseExternalUrl(text)).toMatchObject(expected);
});

test.each([
  ['redis://ann:secret', 'host and port'],
  ['rediss:/ann:secret@host', 'does not begin with'],
  ['http://:secret@host', 'scheme'],
  ['redis://host?password=secret', 'options'],
  ['redis://:secret@host/3', 'all databases'],
  ['redis://:secret@host:65536', 'host and port'],
  ['host:6380,password=secret,ssl=True', 'host and port'],
  ['6379', 'host and port'],
  ['', 'host and port'],
])('the URL %j is refused without showing it', (text, reason) => {
  expect(() => parseExternalUrl(text)).toThrow(new RegExp(`^(?!.*secret).*${reason}`));
});

test('sealed access opens only whole and with its password', () => {
  const access = { ...NO_ACCESS, password: 'sécret' };
  const sealed = sealAccess(access, 'key');
  expect(Buffer.from(sealed, 'base64').includes('cret')).toBe(false);
  expect(openAccess(sealed, 'key')).toEqual(access);
  expect([openAccess(sealed, ''), openAccess(sealed.slice(0, -8), 'key'), openAccess('', 'key')]).toEqual([
    null,
    null,
    null,
  ]);
});

test('a node keeps the access when the password of the config servers changes, and a new one names the remedy', () => {
  const settings = mirrorSettings();
  const dualWrite = { ...address, access: sealAccess({ ...NO_ACCESS, password: 'secret' }, 'old') } as DualWrite;
  const endpoint = () => Endpoint.of(realWorld(), settings.values, () => dualWrite);
  settings.assign({ 'config-password': 'old', 'dualwrite-password': 'for another server' });
  const running = endpoint();
  expect(running.credentials.login).toEqual([['AUTH', 'secret']]);
  settings.assign({ 'config-password': 'new' });
  expect(running.credentials.login).toEqual([['AUTH', 'secret']]);
  expect(endpoint().credentials.login).toEqual([]);
  expect(() => endpoint().tls).toThrow('whole URL');
});

test('a redirection is read with the host of its sender, and an invalid one is not followed', () => {
  expect(clusterSlotOf(Buffer.from('123456789'))).toBe(0x31c3);
  expect(redirectionIn('ASK 7 :7001', address)).toEqual({ kind: 'ASK', slot: 7, address: { ...address, port: 7001 } });
  expect(redirectionIn('MOVED 16383 ::1:7001', address)?.address).toEqual({ host: '::1', port: 7001 });
  for (const text of ['MOVED 16384 a:1', 'MOVED 1 ?:1', 'MOVED 1 a:0', 'ERR MOVED 1 a:1'])
    expect(redirectionIn(text, address)).toBeNull();
});
