/**
 * Puts back what a command has taken for a client that left before it could get the reply.
 *
 * A cache-server does that itself while it holds the reply (server/replies/held-takes.ts). If the reply to a pop arrives all the
 * same, the proxy pushes its elements again.
 */
import { placesOf, type Place } from '../../../parts/places';
import { IS_POP, putBackOf } from '../../../parts/sessions';
import type { CommandSpec } from '../../../commands';
import { BatchedCommand, replyTypes, type ReceivedCommand } from '../../../resp';
import type { Session } from '../clients/session';
import type { ReplyReceiver } from '../clients/ticket';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import { errorTextOf } from '../servers/replies';
import { hasOnlyOneCommand, RETRY_AFTER_MS } from '../servers/retries';

/** A client has given up. If it waits for a pop that does not block, that reply is put back instead of being sent. */
export function putBackWhenAnswered(node: ProxyNode, session: Session, backend: Backend): void {
  const spec = session.lastSpec!;
  backend.putBackFor(session);
  if (!hasOnlyOneCommand(session) || !IS_POP[spec.id]) return;
  let isDiverted = false;
  backend.divert(
    (ticket) => ticket.session === session,
    (_, command) => {
      const args = BatchedCommand.copyOf(command);
      const places = placesOf(node.route.rules, session.database, spec, args);
      isDiverted = true;
      return {
        // With a client, the outcome of the pop is asked for if its connection is lost.
        session,
        take: (_part, buffer, start, end) => putBack(node, places, session, spec, args, buffer.subarray(start, end)),
      };
    },
  );
  if (isDiverted) session.kill();
}

export function putBack(
  node: ProxyNode,
  places: readonly Place[],
  { database, reply: { protocol } }: Session,
  spec: CommandSpec,
  args: ReceivedCommand,
  reply: Uint8Array,
): void {
  const inverse = putBackOf(spec, args, reply);
  if (inverse === null) return;
  const { key, messages } = inverse;
  const slot = node.route.rules.slotOf(key, 0, key.length);
  // A custom gateway may have chosen another slot, which all keys then share.
  const own = [places.find((place) => place.slot === slot) ?? places[0]];
  const report = (reason: string): void =>
    node.world.log('warning', `An element that was popped for a client that has left is lost: ${reason}`);
  const take: ReplyReceiver['take'] = (_part, buffer, start, end) => {
    if (buffer[start] === replyTypes.ERROR) report(errorTextOf(buffer.subarray(start, end)));
  };
  const send = (): void => {
    const master = node.dispatch.placement.serverOf(own, database, protocol);
    if (master?.isReady === true) {
      master.begin(database);
      master.expectFor({ session: null, take }, 0, 0, messages.length);
      for (const message of messages) master.out.constant(message);
    } else if (master?.isParking === true) {
      master.commandWaits();
      node.world.timers.after(RETRY_AFTER_MS, send);
    } else {
      report(master?.refusal() ?? node.noOwner);
    }
  };
  send();
}
