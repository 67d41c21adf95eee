/**
 * TenantClient: applies the limits of a tenant to one connection. The connection belongs to the tenant of its last login or command.
 */
import { decodeUtf8 } from '../../../../base';
import { FLAG_DENYOOM, FLAG_READONLY, type CommandSpec } from '../../../../commands';
import type { Session } from '../../clients/session';
import type { ProxyNode } from '../../proxy-node';
import { isScript } from '../../servers/outcomes';
import { isFreeOfRate } from '../included/rate-limit';
import type { Owner, TenantLimits } from './limits';
import type { TenantState } from './tenant-state';

export class TenantClient {
  tenant: TenantState | null = null;
  private owner: Owner | null = null;
  private user = '';
  private loginLimits: TenantLimits | null = null;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
  ) {}

  /** Must be called after a login, and with null after RESET and at the end. */
  leave(loginLimits: TenantLimits | null): void {
    this.tenant?.sessions.delete(this.session);
    this.tenant = this.owner = null;
    this.loginLimits = loginLimits;
  }

  /**
   * Makes the connection one of this tenant, and brings the limits up to date. Returns an error reply if it has too many.
   * It throws what the program's function for the limits throws.
   */
  join(owner: Owner): string | null {
    const { node, session } = this;
    const tenants = node.ensureTenants();
    const isKnown = owner === this.owner || owner.text === this.tenant?.prefix;
    const tenant = isKnown ? this.tenant : tenants.stateOf(owner.text);
    if (tenant === null)
      return owner.limitsOf === null && this.loginLimits === null ? null : 'ERR this gateway has too many tenants';
    if (!isKnown) {
      this.leave(this.loginLimits);
      this.user = decodeUtf8(session.user.name);
      tenant.loggedIn(this.loginLimits);
    }
    tenants.use(tenant, owner, this.user, node.beginTurn());
    const refusal = isKnown || session.isClosed ? null : tenant.admitClient(session);
    if (refusal !== null) {
      tenant.noteError(refusal);
      return refusal;
    }
    this.tenant = tenant;
    this.owner = owner;
    return null;
  }

  /** Counts a command of the tenant that was joined last, or returns the error reply. */
  admit(spec: CommandSpec, bytes: number): string | null {
    const { node, tenant } = this;
    if (tenant === null) return null;
    const runsScript = isScript(spec);
    const needsMemory = (spec.flags & FLAG_DENYOOM) !== 0 || (runsScript && (spec.flags & FLAG_READONLY) === 0);
    return (
      node.tenants!.obstacleFor(tenant, runsScript, needsMemory) ??
      tenant.admitCommand(bytes, isFreeOfRate(spec), node.beginTurn())
    );
  }
}
