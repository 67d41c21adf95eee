/**
 * PrefixShortcut: if `keyPrefix` is the only middleware, a command that needs nothing but other keys goes straight to Dispatch.
 * So do such commands of the admin user, unchanged and whatever the middleware is. A restore sends millions of them.
 *
 * Such a command makes no promise and no copy that outlives its call, and its reply passes as bytes. The session takes this
 * way only while none of its commands is in the middleware, and the other way only while `owed` is 0. That keeps the order.
 */
import { asBuffer, copyBytes, decodeUtf8, KIB, widen, type Output } from '../../../base';
import { commands, endLine, findKeys, FLAG_BLOCKING, KeyPositions, type CommandSpec } from '../../../commands';
import { hasOnlyKeys, type Tenant } from '../../../parts/tenants';
import { BatchedCommand, HEAD_BYTES_MAX, replyTypes, writeHead, type ReceivedCommand } from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import { isScript } from '../servers/outcomes';
import type { GatewayClient } from './gateway-client';
import { mayWrite, Message } from './message';
import { TENANT, type Command } from './middleware';
import type { Request } from './relay';
import type { Owner } from './tenants/limits';

type TenantOf = (command: Command) => (Tenant & Owner) | null;

/** Its channel gets the prefix as a key does. */
const PUBLISH = commands.all.find(({ name }) => name === 'PUBLISH');
const IS_SUITED = commands.all.map(
  (spec) =>
    spec === PUBLISH ||
    (hasOnlyKeys(spec) && !spec.movableKeys && (spec.flags & FLAG_BLOCKING) === 0 && spec.family !== 'transactions'),
);
const CHANNEL_POSITIONS = Int32Array.of(1);
const keys = new KeyPositions();
/** A command with more words or bytes than this has room for passes the middleware. */
const prefixed = new BatchedCommand(4096);
prefixed.buffer = widen(Buffer.allocUnsafeSlow(256 * KIB));

export class PrefixShortcut implements Request {
  readonly scriptLimits = '';
  /** The replies that have not come. They are all for one tenant. */
  owed = 0;
  private tenant: Tenant | null = null;
  private command: ReceivedCommand = prefixed;
  private user = { bytes: '', text: '' };

  private readonly tenantOf: TenantOf | undefined;

  constructor(
    private readonly node: ProxyNode,
    private readonly gateway: GatewayClient,
    private readonly outgoing: Output,
  ) {
    if (node.middleware?.length === 1) this.tenantOf = (node.middleware[0] as { [TENANT]?: TenantOf })[TENANT];
  }

  /** Returns false if the command must pass the middleware. Otherwise `perform` must follow at once. */
  prepare(command: ReceivedCommand): boolean {
    const { argc, buffer, ends, starts } = command;
    const { skipsMiddleware } = this.gateway;
    if (this.tenantOf === undefined && !skipsMiddleware) return false;
    const spec = commands.find(buffer, starts[0], ends[0]);
    if (spec === null || !IS_SUITED[spec.id] || argc < spec.argcMin || argc > spec.argcMax) return false;
    if (skipsMiddleware) return this.choose(command, null);
    const tenant = this.tenantFor(spec, command);
    if (tenant === null || (tenant !== this.tenant && this.owed > 0)) return false;
    writePrefixed(spec, command, tenant.prefix);
    return this.isAdmitted(tenant, spec, prefixed.commandEnd) && this.choose(prefixed, tenant);
  }

  /**
   * Returns what `keyPrefix` would pass on for a script with keys of a transparent tenant; null for anything else. A script
   * needs its Exchange, because it may have to be sent again. But that need not run the middleware.
   */
  confinedScript({ bytes, keyPositions, spec }: Message): Message | null {
    if (this.tenantOf === undefined || spec === null || !isScript(spec) || keyPositions.length === 0) return null;
    const tenant = this.tenantFor(spec, bytes);
    if (tenant?.isTransparent !== true) return null;
    writePrefixed(spec, bytes, tenant.prefix);
    return new Message(prefixed, { rules: '', tenant, owner: tenant, isOfGateway: false });
  }

  /** The way through the middleware has the refusals, and can wait for the rate and for the data nodes. */
  private isAdmitted(owner: Owner, spec: CommandSpec, bytes: number): boolean {
    const { tenantClient } = this.gateway;
    if (owner.text !== tenantClient.tenant?.prefix) return false;
    try {
      tenantClient.join(owner);
    } catch {
      return false;
    }
    return tenantClient.admitsAtOnce(spec, bytes);
  }

  private choose(command: ReceivedCommand, tenant: Tenant | null): true {
    this.command = command;
    this.tenant = tenant;
    this.owed++;
    return true;
  }

  perform(): void {
    this.node.dispatch.perform(this.gateway.session, this.command);
  }

  takeBytes(buffer: Uint8Array, start: number, end: number): void {
    this.owed--;
    if (buffer[start] !== replyTypes.ERROR || this.tenant === null) return this.outgoing.bytes(buffer, start, end);
    const error = asBuffer(buffer).toString('utf8', start, end);
    this.gateway.tenantClient.tenant?.noteError(error);
    this.outgoing.constant(Buffer.from(this.tenant.stripError(error)));
  }

  takeWire(replies: number): boolean {
    const { session } = this.gateway;
    if (this.outgoing.length > 0 || session.isGone) return false;
    this.owed -= replies;
    session.wire.flush(session.connection);
    return true;
  }

  take(): void {
    this.owed--;
  }

  /** Also returns null if the command with its prefixes might not fit into `prefixed`. */
  private tenantFor(spec: CommandSpec, command: ReceivedCommand): ReturnType<TenantOf> {
    const { argc, commandEnd, commandStart } = command;
    if (argc > prefixed.starts.length) return null;
    const { client, session } = this.gateway;
    const { database, reply, user } = session;
    if (user.name !== this.user.bytes) this.user = { bytes: user.name, text: decodeUtf8(user.name) };
    try {
      const tenant = this.tenantOf!(
        new LazyCommand(command, spec.name, mayWrite(spec), this.user.text, database, reply.protocol, client),
      );
      const bytesMax = commandEnd - commandStart + argc * ((tenant?.prefix.length ?? 0) + HEAD_BYTES_MAX);
      return bytesMax > prefixed.buffer.length ? null : tenant;
    } catch {
      // The middleware meets the same error, and makes it the reply.
      return null;
    }
  }
}

/** Few functions of `keyPrefix` look at the words, so they are copied only on demand, during the call. */
class LazyCommand implements Command {
  readonly inTransaction = false;

  constructor(
    private readonly bytes: ReceivedCommand,
    readonly name: string,
    readonly isWrite: boolean,
    readonly user: string,
    readonly database: number,
    readonly protocol: 2 | 3,
    readonly client: Command['client'],
  ) {}

  get args(): readonly Buffer[] {
    return new Message(this.bytes).describe(this).args;
  }

  get keys(): readonly Buffer[] {
    return new Message(this.bytes).describe(this).keys;
  }
}

/** The keys of a script, and of a command without movable keys, are found in their order. */
function writePrefixed(spec: CommandSpec, command: ReceivedCommand, prefix: Uint8Array): void {
  const { argc, buffer, ends, starts } = command;
  const target = prefixed.buffer;
  const count = spec === PUBLISH ? 1 : findKeys(spec, command, keys);
  const positions = spec === PUBLISH ? CHANNEL_POSITIONS : keys.positions;
  let at = writeHead(target, 0, replyTypes.ARRAY, argc);
  for (let i = 0, key = 0; i < argc; i++) {
    const added = key < count && positions[key] === i ? prefix.length : 0;
    const length = added + ends[i] - starts[i];
    prefixed.starts[i] = at = writeHead(target, at, replyTypes.BULK, length);
    prefixed.ends[i] = at + length;
    if (added > 0) {
      copyBytes(prefix, 0, added, target, at);
      key++;
    }
    copyBytes(buffer, starts[i], ends[i], target, at + added);
    at = endLine(target, at + length);
  }
  prefixed.argc = argc;
  prefixed.commandEnd = at;
}
