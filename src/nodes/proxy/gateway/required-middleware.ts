/**
 * RequiredMiddleware: keeps a proxy without middleware from serving a cluster whose other proxies have some. It would store the keys
 * of a tenant under other names, and show it those of all others.
 *
 * A proxy that has the setting `middleware` sets `require-middleware` for the whole cluster, once all proxies have some. So a
 * cluster that has always had both kinds goes on. The setting stays until an operator changes it, and so it also holds when all
 * proxies restart without their file.
 */
import { FLAG_NO_AUTH, type CommandSpec } from '../../../commands';
import type { SelfReport } from '../../../parts/views';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

const LACKING =
  "CLUSTERDOWN this proxy lacks the middleware of its cluster, so it serves nobody; 'slotcache status' has the remedy";
/** Clients of Sentinel must learn that they should ask another one. */
const WITHOUT_DATA = /^(?:SENTINEL |INFO$)/;

export class RequiredMiddleware {
  constructor(private readonly node: ProxyNode) {}

  get isLacking(): boolean {
    return this.node.settings.values['require-middleware'] === 'yes' && !this.isPresent;
  }

  get report(): Pick<SelfReport, 'middleware'> {
    return this.isPresent ? { middleware: 'present' } : this.isLacking ? { middleware: 'lacking' } : {};
  }

  private get isPresent(): boolean {
    const { login, middleware, settings } = this.node;
    return settings.values.middleware !== '' || (middleware?.length ?? 0) > 0 || login !== null;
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
    if (isUndecided && controlPlane?.connectedTo != null) controlPlane.requireMiddleware();
  }
}
