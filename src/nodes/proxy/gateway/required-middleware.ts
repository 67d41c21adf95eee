/**
 * RequiredMiddleware: keeps a proxy without middleware from serving a cluster whose other proxies have some. It would store the keys
 * of a tenant under other names, and show it those of all others.
 *
 * The first proxy that has the setting `middleware` sets `require-middleware` for the whole cluster. That stays until an operator
 * changes it, so it also holds when all proxies restart without their file.
 */
import { FLAG_NO_AUTH, type CommandSpec } from '../../../commands';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

const LACKING =
  "CLUSTERDOWN this proxy lacks the middleware of its cluster, so it serves nobody; 'slotcache status' has the remedy";
/** Clients of Sentinel must learn that they should ask another one. */
const WITHOUT_DATA = /^(?:SENTINEL |INFO$)/;
/** Config servers refuse the setting until all daemons know it. */
const ASK_EVERY_TICKS = 5;

export class RequiredMiddleware {
  private ticks = 0;

  constructor(private readonly node: ProxyNode) {}

  get isLacking(): boolean {
    const { login, middleware, settings } = this.node;
    const { values } = settings;
    return values['require-middleware'] === 'yes' && values.middleware === '' && !middleware?.length && login === null;
  }

  refusalOf(session: Session, spec: CommandSpec): string | null {
    if (!this.isLacking || (spec.flags & FLAG_NO_AUTH) !== 0 || session.user === this.node.users.adminUser) return null;
    return WITHOUT_DATA.test(spec.name) ? null : LACKING;
  }

  /** Must be called when the setting has changed. A client that waits or listens would get data without a further command. */
  review(): void {
    const { dispatch, sessions, users } = this.node;
    dispatch.review();
    for (const session of this.isLacking ? sessions.values() : [])
      if (session.user !== users.adminUser && session.role !== 'sentinel') session.closeWhenAnswered();
  }

  /** Must be called once a second. */
  tick(): void {
    const { controlPlane, settings } = this.node;
    const isUndecided = settings.values.middleware !== '' && settings.values['require-middleware'] === 'auto';
    if (isUndecided && controlPlane?.connectedTo != null && this.ticks++ % ASK_EVERY_TICKS === 0)
      controlPlane.storeSetting('require-middleware', 'yes');
  }
}
