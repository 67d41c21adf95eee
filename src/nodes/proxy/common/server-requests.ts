/**
 * The proxy's own requests about the settings and libraries of a server. They use its control link.
 */
import { decodeReply } from '../../../resp';
import type { Member } from '../../../slots';
import { Inventory, type CommonName } from '../../../parts/views';
import type { ProxyNode } from '../proxy-node';

/** Clients wait for these requests, so a silent server is given up early. */
const WAIT_MS_MAX = 1000;

/** Words have one character per byte. Resolves with the reply, which is an Error if it is missing or invalid. */
export function tell({ sideLinks, world }: ProxyNode, server: Member, words: readonly string[]): Promise<unknown> {
  const command = words.map((word) => Buffer.from(word, 'latin1'));
  return new Promise<Buffer>((resolve, reject) => {
    world.timers.after(WAIT_MS_MAX, () => reject(new Error('no answer')));
    sideLinks.controlOf(server).request(command, resolve);
  })
    .then((reply) => decodeReply(reply, 0, reply.length, { binary: true }))
    .catch((error: unknown) => error);
}

export async function inventoryOf(node: ProxyNode, server: Member, names: readonly CommonName[]): Promise<Inventory> {
  return new Inventory(await Promise.all(Inventory.questions(names).map((words) => tell(node, server, words))));
}
