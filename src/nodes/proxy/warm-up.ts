/**
 * Warm-up: makes V8 compile the path of a command before the first client connects. A temporary proxy serves a rehearsal,
 * in front of a server that only pretends to store keys. No command reaches the real servers.
 */
import { asBuffer, silentLog, type World } from '../../base';
import {
  addressText,
  connect,
  listen,
  type Connection,
  type ConnectionHandler,
  type Listener,
  type Network,
} from '../../net';
import { Rehearsal } from '../../parts/sessions';
import { ProxyNode } from './proxy-node';
import { proxySettings, staticView } from './settings';

const ANY_PORT = { host: '127.0.0.1', port: 0 };
const OWN_PORTS: Network = { connect, listen: (address, _, accept) => listen(address, { isExclusive: true }, accept) };
const ROUNDS = 70;
const VALUES = [5, 30, 300, 2000].map((length) => `$${length}\r\n${'x'.repeat(length)}\r\n`);
const REPLIES = ['+OK\r\n', '$-1\r\n', ':1\r\n', ...VALUES];

/** Never fails, because the proxy works without a warm-up too. */
export async function warmUpProxy(world: World): Promise<void> {
  const rehearsal = new Rehearsal(world);
  let server: Listener | undefined;
  let node: ProxyNode | undefined;
  try {
    server = await OWN_PORTS.listen(ANY_PORT, {}, pretend);
    const settings = proxySettings();
    settings.assign({
      requirepass: rehearsal.password,
      'config-servers': '',
      group: `1 ${addressText(server.address)}`,
    });
    const apart = { ...world, log: silentLog, network: OWN_PORTS };
    node = new ProxyNode(apart, settings);
    node.acceptView(staticView(settings.values.group, '')!);
    await rehearsal.run(await node.listen(ANY_PORT), ROUNDS);
  } catch (error) {
    world.log('debug', `No warm-up: ${(error as Error).message}`);
  }
  await node?.stop();
  void server?.close();
}

/** Gives some reply to each command. In a rehearsal, only the start of a command has a star. */
function pretend(connection: Connection): ConnectionHandler {
  let count = 0;
  return {
    received(buffer, start, end) {
      const stars = asBuffer(buffer).toString('latin1', start, end).match(/\*/g) ?? [];
      connection.write(Buffer.from(stars.map(() => REPLIES[count++ % REPLIES.length]).join('')));
    },
    closed: () => undefined,
  };
}
