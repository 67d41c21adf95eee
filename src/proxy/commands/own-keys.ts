/**
 * Removes from the replies to KEYS and SCAN the keys that a server has for another group.
 *
 * Our own servers hide the keys that are arriving or have left. Stock servers cannot.
 */
import { ascii } from '../../base';
import type { ClusterView, Group, SlotId } from '../../slots';
import { contentOf, elementsOf } from '../servers/replies';
import { ask, unlessError } from './fan-out';
import type { LocalCall } from './local-call';

export function showsForeignKeys({ leftovers, moves }: ClusterView, { engine, id }: Group): boolean {
  return (
    engine === 'redis' && (leftovers.some(({ group }) => group === id) || moves.some(({ target }) => target === id))
  );
}

/** @param keys an array of keys in RESP. Returns the elements that pass */
export function keysWhere({ rules }: ClusterView, keys: Uint8Array, test: (slot: SlotId) => boolean): Uint8Array[] {
  return elementsOf(keys).filter((element) => {
    const key = contentOf(element);
    return test(rules.slotOf(key, 0, key.length));
  });
}

export function arrayOf(elements: readonly Uint8Array[]): Uint8Array {
  return Buffer.concat([ascii(`*${elements.length}\r\n`), ...elements]);
}

export function keys({ node, reply: { protocol }, session, spec }: LocalCall): void {
  const { view } = node.router;
  const masters = node.backends.owners(protocol);
  if (!masters.some(({ group }) => showsForeignKeys(view, group))) return ask(session, masters, spec.merge!);
  const own = (part: Uint8Array, i: number): Uint8Array[] =>
    keysWhere(view, part, (slot) => view.ownerOf(slot)?.id === masters[i].group.id);
  ask(
    session,
    masters,
    unlessError((parts, reply) => reply.raw(arrayOf(parts.flatMap(own)))),
  );
}
