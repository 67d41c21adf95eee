/**
 * LocalCall: one call of a command that the proxy answers itself. The proxy reuses one object for all calls; `begin`
 * prepares it for the next one. A handler must write exactly one reply to `reply` before it returns.
 */
import { CommandCall, type CommandArguments, type CommandSpec } from '../../commands';
import type { ProxyNode } from '../proxy-node';
import type { Session } from '../clients/session';

export type LocalCommand = (call: LocalCall) => void;

export class LocalCall extends CommandCall {
  session!: Session;

  constructor(readonly node: ProxyNode) {
    super();
  }

  begin(session: Session, spec: CommandSpec, args: CommandArguments): void {
    this.session = session;
    this.take(spec, args, session.reply);
  }

  override offers(spec: CommandSpec): boolean {
    return this.node.route.passes(spec);
  }
}
