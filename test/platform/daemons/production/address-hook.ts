/**
 * What stands behind `address-hook` in the tests: it keeps the last message that it has accepted about each cluster.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { AddressMessage } from '../../../../src/platform/admin/addresses/records';

export class AddressHook {
  readonly accepted = new Map<string, AddressMessage>();
  /** The nodes that any accepted message has removed. A message that is sent again names none. */
  readonly removed = new Set<string>();
  isDown = false;

  /** Resolves with the URL. */
  async listen(): Promise<string> {
    const server = createServer((request, response) => {
      const answer = (message: AddressMessage): void => {
        if (!this.isDown) {
          this.accepted.set(message.cluster, message);
          for (const { node } of message.removed) this.removed.add(node);
        }
        response.writeHead(this.isDown ? 503 : 204).end();
      };
      (json(request) as Promise<AddressMessage>).then(answer, () => response.destroy());
    });
    await once(server.unref().listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  }
}
