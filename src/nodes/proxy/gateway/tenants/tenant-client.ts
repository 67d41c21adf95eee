/**
 * TenantClient: applies the limits of a tenant to one connection. The connection belongs to the tenant of its last login or command.
 */
import { decodeUtf8 } from '../../../../base';
import { FLAG_DENYOOM, FLAG_READONLY, type CommandSpec } from '../../../../commands';
import { isFreeOfRate } from '../../../../parts/acl';
import { ReplyError } from '../../../../resp';
import { LATE_MS } from '../../clients/presence';
import type { Session } from '../../clients/session';
import type { ProxyNode } from '../../proxy-node';
import { isScript } from '../../servers/outcomes';
import type { Owner, TenantLimits } from './limits';
import type { TenantState } from './tenant-state';

export class TenantClient {
  tenant: TenantState | null = null;
  private owner: Owner | null = null;
  private user = '';
  private loginLimits: TenantLimits | null = null;
  /** When the present series of delays began, and when its last one ends. */
  private delayedSinceMs = 0;
  private delayedUntilMs = -Infinity;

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

  /** Counts a command of the tenant that was joined last, unless it must wait or be refused. */
  admitsAtOnce(spec: CommandSpec, bytes: number): boolean {
    const tenant = this.tenant!;
    const waitMs = this.waitMsOf(spec);
    if (tenant.announced !== null || waitMs > 0 || this.refusalOf(spec, bytes, waitMs) !== null) return false;
    tenant.countCommand(isFreeOfRate(spec), this.node.beginTurn());
    return true;
  }

  /** Counts a command of the tenant that was joined last. Returns how long it must wait for the rate. @throws ReplyError */
  admit(spec: CommandSpec, bytes: number): number {
    if (this.tenant === null) return 0;
    const waitMs = this.waitMsOf(spec);
    const refusal = this.refusalOf(spec, bytes, waitMs);
    if (refusal !== null) throw new ReplyError(refusal);
    this.tenant.countCommand(isFreeOfRate(spec), this.node.beginTurn());
    return waitMs;
  }

  /**
   * Must be called when a command has waited for a rate since this time. Its client gets replies meanwhile, but those behind it
   * may be minutes old. They must not overwrite what a client that has given up has written over a new connection.
   */
  noteDelay(sinceMs: number): void {
    const { node, session } = this;
    if (sinceMs - this.delayedUntilMs > LATE_MS) this.delayedSinceMs = sinceMs;
    this.delayedUntilMs = node.beginTurn();
    if (this.delayedUntilMs - this.delayedSinceMs < LATE_MS) return;
    // Its reads would use up the rate of the clients that are still there.
    if (session.isGone) session.kill();
    else session.presence.noteDelay();
  }

  private waitMsOf(spec: CommandSpec): number {
    return isFreeOfRate(spec) ? 0 : this.tenant!.waitMs(this.node.beginTurn());
  }

  private refusalOf(spec: CommandSpec, bytes: number, waitMs: number): string | null {
    const tenant = this.tenant!;
    return this.node.tenants!.obstacleFor(tenant, isScript(spec), needsMemory(spec)) ?? tenant.refusalOf(bytes, waitMs);
  }
}

function needsMemory(spec: CommandSpec): boolean {
  return (spec.flags & FLAG_DENYOOM) !== 0 || (isScript(spec) && (spec.flags & FLAG_READONLY) === 0);
}
