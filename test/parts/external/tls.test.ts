/**
 * TLS to an external server: the name that is sent and checked, and the authorities that are trusted.
 */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { expect, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { Endpoint } from '../../../src/parts/external';
import { mirrorSettings } from '../../../src/nodes/mirror';
import type { DualWrite } from '../../../src/slots';
import { makeFolder } from '../../harness/folder';
import { Authority, hasOpenssl, pemOf } from '../../net/authority';

test.skipIf(!hasOpenssl)(
  'only a server with the right name and authority gets the password',
  async ({ onTestFinished }) => {
    const folder = makeFolder();
    const [service, ours] = ['service', 'ours'].map((name) => new Authority(folder, name));
    const namesAtLogins: unknown[] = [];
    const server = createServer(pemOf(service.issue('localhost')), (socket) => {
      socket.on('error', () => undefined);
      socket.on('data', () => {
        namesAtLogins.push(socket.servername);
        socket.write('+OK\r\n');
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const { port } = server.address() as AddressInfo;

    /** Returns the name that the server got with the password, or the error. */
    async function logIn(host: string, given: object, { node = host, checksName = true } = {}) {
      const settings = mirrorSettings();
      settings.assign({ 'tls-dualwrite': 'yes', 'dualwrite-password': 'secret', ...given });
      const endpoint = Endpoint.of(realWorld(), settings.values, () => ({ host, port, checksName }) as DualWrite);
      const error = await endpoint.connect({ host: node, port }).then((client) => client.close(), String);
      return namesAtLogins.pop() ?? error;
    }

    const trusting = { 'tls-dualwrite-ca-cert-file': service.cert };
    expect(await logIn('localhost', trusting)).toBe('localhost');
    expect(await logIn('localhost', trusting, { node: '127.0.0.1' })).toBe('localhost');
    expect(await logIn('127.0.0.1', { ...trusting, 'tls-dualwrite-name': 'localhost' })).toBe('localhost');
    expect(await logIn('127.0.0.1', trusting)).toMatch(/is for localhost, not for 127.0.0.1/);
    expect(await logIn('localhost', { ...trusting, 'tls-dualwrite-name': 'other.example' })).toMatch(
      /not for other.example/,
    );
    expect(await logIn('localhost', {})).toMatch(/unable to verify/);

    const common = { 'tls-ca-cert-file': service.cert };
    expect(await logIn('localhost', common)).toBe('localhost');
    expect(await logIn('localhost', { ...common, 'tls-dualwrite-ca-cert-file': ours.cert })).toMatch(
      /unable to verify/,
    );
    expect(await logIn('127.0.0.1', common)).toMatch(/not for 127.0.0.1/);
    expect(await logIn('127.0.0.1', common, { checksName: false })).toBe(false);
  },
);
