/**
 * Listens to the Sentinels of Redis for a change of master.
 *
 * After a planned failover, the former master answers PING and takes writes for about ten more seconds, and then loses them. So its
 * clients must leave by themselves. A slotcache closes its clients at the right moment, and is not listened to.
 */
import type { Socket } from 'node:net';
import { ignore, pause, realTimers } from '../../base';
import { addressText, type TcpAddress } from '../../net';
import type { PushReply } from '../../resp';
import { quietNetwork, type Remote } from '../remote';

const LISTEN_AGAIN_MS = 2000;
/** Each version of slotcache has this line in its INFO, and no Redis. */
const OF_SLOTCACHE = /^multiplexing_api:libuv/m;

/** Calls `switched` with the address of each former master. Returns the function that ends it. */
export function followSwitches(remote: Remote, switched: (former: string) => void): () => void {
  const sockets = new Map<TcpAddress, Socket>();
  let isEnded = false;
  const end = (): void => {
    isEnded = true;
    for (const socket of sockets.values()) socket.destroy();
  };
  const push = ({ values: [kind, , text] }: PushReply): void => {
    const [name, host, port] = String(text).split(' ');
    if (String(kind) !== 'message' || name !== remote.masterName) return;
    remote.forgetMaster();
    switched(addressText({ host, port: Number(port) }));
  };
  const listen = async (address: TcpAddress): Promise<void> => {
    const { promise: lost, resolve: closed } = Promise.withResolvers();
    const network = quietNetwork((socket) => sockets.set(address, socket.setKeepAlive(true, LISTEN_AGAIN_MS)));
    const client = await remote.logIn(remote.sentinelAt(address), network, { push, closed });
    const replies = await client.pipeline([...remote.sentinelLogin, ['HELLO', 3], ['INFO', 'server']]);
    if (OF_SLOTCACHE.test(String(replies.at(-1)))) return end();
    await client.command('SUBSCRIBE', '+switch-master');
    await lost;
  };
  for (const address of remote.sentinels)
    void (async () => {
      for (; !isEnded; await pause(realTimers, LISTEN_AGAIN_MS)) {
        await listen(address).catch(ignore);
        sockets.get(address)?.destroy();
      }
    })();
  return end;
}
