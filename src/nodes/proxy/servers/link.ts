/**
 * Link: one attempt to connect to a server, the greeting, and then the open connection.
 *
 * An attempt cannot be cancelled. So an owner that gives one up, or loses the connection, closes its link, and
 * later events of that link are ignored. The owner learns of the connection when all commands of the greeting are
 * answered without an error. No client's command is sent before that.
 *
 * The link keeps replies that wait for a lease, and the end of the connection behind them (lease-fence.ts).
 */
import { asBuffer, assert, type World } from '../../../base';
import {
  asInsider,
  externalTls,
  latestClientTls,
  namingOf,
  networkOf,
  Requests,
  type Address,
  type Connection,
  type ConnectionHandler,
  type TcpAddress,
  type TlsContext,
  type TlsSettings,
} from '../../../net';
import { replyTypes, type CommandArgument, type ReplyParser } from '../../../resp';
import { isCacheServer, type Group, type Member } from '../../../slots';
import { credentialsOf, expectationOf } from '../../../parts/views';
import type { ProxyNode } from '../proxy-node';
import { contentOf } from './replies';

const ERROR_BYTES_MAX = 1024;
/**
 * A TLS context takes milliseconds to make. After this time the files are read again, so that renewed certificates are
 * used.
 */
const CONTEXT_MS_MAX = 1000;

/** Opens a connection: `connect` of net, or a replacement in simulations and tests. */
export type Dial = (address: Address, handler: ConnectionHandler, opened: (connection: Connection) => void) => void;

/** Commands, each of which must be answered without an error. */
export type Greeting = readonly (readonly CommandArgument[])[];

/** In a greeting, this asks how the server knows the connection. The server need not support it. */
export const IDENTIFY = ['CLIENT', 'INFO'];
/** This asks a master to number the commands after it, so it is the last one of a greeting. It may be refused too. */
export const NUMBER = ['SLOTCACHE', 'NUMBER'];
/** This tells a cache-server that limits for one client do not apply. Other servers refuse it. */
const LINK = ['SLOTCACHE', 'LINK'];
export const UNSUPPORTED = /^(?:ERR|NOPERM) /;

/** A connection as CLIENT LIST of its server shows it. */
export interface ClientIdentity {
  readonly id: string;
  readonly address: string;
}

export interface LinkOwner {
  opened(): void;
  received(buffer: Uint8Array, start: number, end: number): void;
  /** The owner must close the link. */
  giveUp(reason: string): void;
}

export class Link extends Requests<Greeting[number]> implements ConnectionHandler {
  /** The answer to `IDENTIFY`; null if there is none. */
  identity: ClientIdentity | null = null;
  /** The answer to `NUMBER`; null if there is none. */
  name: string | null = null;
  /** Whether the server has accepted `LINK`. */
  isLinked = false;
  private readonly withheld: Buffer[] = [];
  private lossReason: string | null = null;

  constructor(
    private readonly owner: LinkOwner,
    private readonly greeting: Greeting,
  ) {
    super();
  }

  open(dial: Dial, { host, port }: TcpAddress): void {
    dial({ host, port }, this, (connection) => {
      if (!this.attach(connection)) return;
      if (this.greeting.length === 0) return this.owner.opened();
      for (const command of this.greeting) this.append(command, command);
      this.flush();
    });
  }

  override received(buffer: Uint8Array, start: number, end: number): void {
    if (this.owed > 0) super.received(buffer, start, end);
    else if (!this.isClosed) this.owner.received(buffer, start, end);
  }

  /** The owner hands back bytes that it may not read yet. */
  withhold(buffer: Uint8Array, start: number, end: number): void {
    this.withheld.push(Buffer.from(buffer.subarray(start, end)));
  }

  release(): void {
    for (const bytes of this.withheld.splice(0)) this.received(bytes, 0, bytes.length);
    this.reportLoss();
  }

  protected override take(reply: ReplyParser): void {
    if (reply.kind === replyTypes.PUSH || this.owed === 0) return;
    const isOptional = [IDENTIFY, NUMBER, LINK].some((each) => each === this.oldest);
    if (reply.kind === replyTypes.ERROR && !(isOptional && UNSUPPORTED.test(errorOf(reply)))) {
      // A server that does not know AUTH repeats its arguments.
      const text =
        this.oldest![0] === 'AUTH' ? beforeQuotes(errorOf(reply), String(this.oldest!.at(-1))) : errorOf(reply);
      return this.owner.giveUp(
        text.includes('DB index') ? "it has fewer databases than the setting 'databases' says" : text,
      );
    }
    if (this.oldest === LINK) this.isLinked = reply.kind !== replyTypes.ERROR;
    if (this.oldest === NUMBER) this.name = nameIn(reply.buffer.subarray(reply.start, reply.end));
    if (this.removeOldest() === IDENTIFY) this.identity = identityIn(reply.buffer.subarray(reply.start, reply.end));
    if (this.owed === 0) this.owner.opened();
  }

  protected override protocolBroken(reason: string): void {
    if (this.owed > 0) this.owner.giveUp(`it broke the protocol: ${reason}`);
  }

  /** Must be called before `close` if commands are given up. Otherwise TCP goes on sending them, and they arrive after a partition. */
  discardUnsent(): void {
    this.connection?.kernel?.reset();
  }

  closed(error: Error | null): void {
    this.lossReason = error?.message ?? 'it closed the connection';
    this.reportLoss();
  }

  private reportLoss(): void {
    if (this.lossReason !== null && !this.isClosed && this.withheld.length === 0) this.owner.giveUp(this.lossReason);
  }

  /** For a link that its owner still has. */
  checkInvariants(lacksLease: boolean): void {
    assert(!this.isClosed, 'the owner of a closed link forgets it');
    assert(this.withheld.length === 0 || lacksLease, 'replies are kept only while the lease is missing');
    assert(this.lossReason === null || this.withheld.length > 0, 'the owner learns of a loss after the last reply');
  }
}

/** Cuts an error where it begins to quote arguments, or shows the password in another way. */
function beforeQuotes(error: string, password: string): string {
  return error.split(/ ['"`](?!auth['"`])/i)[0].replaceAll(` ${password}`, ' ***');
}

/** Reads the reply to `IDENTIFY`. */
export function identityIn(reply: Uint8Array): ClientIdentity | null {
  const found = /\bid=(\d+) addr=(\S+)/.exec(asBuffer(reply).toString('utf8', 0, ERROR_BYTES_MAX));
  return found && { id: found[1], address: found[2] };
}

/** Reads the reply to `NUMBER`. */
export function nameIn(reply: Uint8Array): string | null {
  return contentOf(reply).toString('latin1') || null;
}

/** A fixed view does not say which kind its servers are. */
export function linkingOf({ isFollower, router }: ProxyNode, { id }: Member): Greeting {
  const group = router.view.groups.find(({ members }) => members.some((member) => member.id === id));
  if (!isFollower) return [LINK];
  return group?.engine === 'slotcache' ? [LINK] : [];
}

export function numberingOf(server: Member): Greeting {
  return isCacheServer(server) && server.role === 'master' ? [NUMBER] : [];
}

/** The first commands on each connection to a server. */
export function loginOf({ external, router, settings }: ProxyNode, protocol: 2 | 3, server: Member): Greeting {
  const { login } = external.isAt(server) ? external.route!.endpoint.credentials : credentialsOf(settings.values);
  return [...login, ...expectationOf(router.view, server.id), ...(protocol === 3 ? [['HELLO', 3]] : [])];
}

/** The first commands on a shared connection. */
export function greetingOf(node: ProxyNode, protocol: 2 | 3, group: Group, server = group.master!): Greeting {
  const { databases } = node.settings.values;
  const selects = databases > 1 ? [databases - 1, 0].map((index) => ['SELECT', index]) : [];
  return [...loginOf(node, protocol, server), ...epochOf(group), ...routedOf(node, server), ...selects];
}

/** Tells a server that fences itself by which view the next commands are routed. */
export function routedOf({ knownVersion }: ProxyNode, server: Member): Greeting {
  return isCacheServer(server) ? [['SLOTCACHE', 'ROUTED', knownVersion]] : [];
}

/** Tells a cache-server the epoch by which commands are sent to it. It answers STALEEPOCH if it knows a higher one. */
export function epochOf({ engine, epoch, id }: Group): Greeting {
  return engine === 'slotcache' ? [['SLOTCACHE', 'EPOCH', id, epoch]] : [];
}

/** Returns the text of the error reply that `parser` has found. */
export function errorOf({ buffer, start, end }: ReplyParser): string {
  return asBuffer(buffer).toString('utf8', start + 1, Math.min(end - 2, start + ERROR_BYTES_MAX));
}

/** Opens connections to the servers of the cluster, under TLS if the settings say so. */
export function dialAsSet({ settings: { values }, world }: ProxyNode): Dial {
  const context = recent(world, () => latestClientTls(values));
  const network = values['config-servers'].length > 0 ? asInsider(networkOf(world)) : networkOf(world);
  return dialUnder(world, () => (credentialsOf(values).usesTls ? context() : null), network);
}

/** For `rediss://`: the certificate must have the name of the host, and Node's authorities are trusted too. */
export function dialByName(world: World, settings: TlsSettings): Dial {
  return dialUnder(
    world,
    recent(world, () => ({ ...externalTls(settings, null, '', false), naming: (host) => namingOf([host]) })),
  );
}

function recent(world: World, make: () => TlsContext): () => TlsContext {
  let known: { readonly context: TlsContext; readonly untilMs: number } | null = null;
  return () => {
    const nowMs = world.clock.monotonicMs();
    if (known === null || nowMs > known.untilMs) known = { context: make(), untilMs: nowMs + CONTEXT_MS_MAX };
    return known.context;
  };
}

/** @param tlsNow returns null for a plain connection. If it throws, the attempt fails with that error */
export function dialUnder(world: World, tlsNow: () => TlsContext | null, { connect } = networkOf(world)): Dial {
  return (address, handler, opened) => {
    try {
      connect(address, handler, opened, tlsNow());
    } catch (error) {
      world.timers.endOfTurn(() => handler.closed(error as Error));
    }
  };
}
