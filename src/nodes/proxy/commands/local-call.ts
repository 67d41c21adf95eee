/**
 * LocalCall: one call of a command that has a handler in the proxy. The proxy reuses one object for all calls.
 *
 * A handler does exactly one of these: it writes a reply, sends the command to servers, parks it, or begins a task.
 */
import { Output } from '../../../base';
import { CommandCall, LimitReached, type CommandSpec } from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import type { SlotId } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { CROSS_SLOTS, FORWARD } from '../routing/route';
import type { Backend } from '../servers/backend';

export { replyValue, type ReplyValue } from '../../../commands';
import { placesOf } from '../../../parts/places';

export type LocalCommand = (call: LocalCall) => void;
export type LocalCommands = Readonly<Record<string, LocalCommand>>;

export class LocalCall extends CommandCall {
  declare args: ReceivedCommand;
  session!: Session;

  constructor(readonly node: ProxyNode) {
    super();
  }

  begin(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    this.session = session;
    this.take(spec, args, session.reply);
  }

  override offers(spec: CommandSpec): boolean {
    return this.node.route.passes(spec);
  }

  override reaches(client: Session): boolean {
    return !client.isSibling;
  }

  override ownTips(spec: CommandSpec): readonly string[] {
    return spec.container === null ? [`proxy:${this.node.dispatch.handlingOf(spec)}`] : [];
  }

  /** The master for all keys of the command; without keys, always the same one. Null after the error reply. */
  masterOfKeys(): Backend | null {
    const { args, node, session, spec } = this;
    const { backends, dispatch, route } = node;
    const decision = route.planKeys(spec, args, CROSS_SLOTS, session.database);
    let master = this.masterOf(decision === FORWARD ? route.slot : backends.firstSlot);
    let refusal: string | null = null;
    if (decision === CROSS_SLOTS) {
      const places = placesOf(route.rules, session.database, spec, args);
      refusal = dispatch.placement.refusalOf(spec, places);
      master = refusal === null ? dispatch.placement.serverOf(places, session.database, this.session.lane) : null;
    }
    if (master === null) session.refuse(refusal ?? node.noOwner);
    return master;
  }

  /** In a whole database, each slot stands for its home. */
  masterOf(slot: SlotId): Backend | null {
    return this.node.backends.at(this.session.database, slot, this.session.lane);
  }

  /** Runs a handler, and answers for it if it reaches a limit. A reply that has begun cannot become an error. */
  run(handler: LocalCommand): void {
    const { reply, session } = this;
    const { out } = reply;
    const { length } = out;
    try {
      handler(this);
    } catch (error) {
      if (!(error instanceof LimitReached)) throw error;
      if (out.length === length) return reply.error(error.message);
      this.node.world.log('warning', `Client ${session.describe()} closed: ${error.message}`);
      out.clear();
      session.kill();
    }
  }

  /** Runs a handler that only writes a reply, and returns that instead of sending it. */
  capture(handler: LocalCommand): Buffer {
    const { out } = this.reply;
    const captured = (this.reply.out = new Output());
    this.run(handler);
    this.reply.out = out;
    return captured.take();
  }
}

/** Runs the handler when all earlier commands of the client are answered. */
export function afterBarrier(handler: LocalCommand): LocalCommand {
  return (call) => {
    if (call.session.passesBarrier()) handler(call);
  };
}
