/** A client of a node in the same process, without a socket. */
import { Client } from '../../src/net';
import type { ProxyNode } from '../../src/nodes/proxy';
import type { DataNode } from '../../src/nodes/server';

export function memoryClient(node: DataNode | ProxyNode, options?: Parameters<typeof Client.over>[3]): Client {
  const end = node.connectInMemory();
  const client = Client.over(end.connection, node.world.timers, {}, options);
  end.attach(client);
  return client;
}
