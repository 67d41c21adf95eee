/**
 * SiblingLink: asks one other proxy for its card, again and again.
 *
 * Silence is counted in checks, so a process that was paused blames nobody. One lost connection does not make a proxy
 * lost, because a worker that retires closes its connections too. An address does not tell whether its port is for
 * TLS. So a proxy that has a TLS port tries both ways in turn.
 */
import { addressOf, asInsider, clientTls, networkOf, type TlsContext } from '../../../net';
import { ConfigConnection, type Connect } from '../../../parts/views';
import type { ProxyNode } from '../proxy-node';
import { GONE, ownPorts, parseCard, siblingProof, type Card, type Ports } from './card';

const SILENT_CHECKS_MAX = 8;
const FAILURES_MAX = 2;

export class SiblingLink {
  readonly host: string;
  /** The last card; null before the first, and for a proxy that is too old to have one. */
  card: Card | null = null;
  /** The number of connections that have failed since the last answer. */
  failures = 0;
  private readonly port: number;
  private knownPorts: Ports | null = null;
  private connection: ConfigConnection | null = null;
  private usesTls: boolean;
  /** It is null while no answer is awaited. */
  private silentChecks: number | null = null;

  constructor(
    private readonly node: ProxyNode,
    readonly address: string,
  ) {
    this.host = addressOf(address).host;
    this.port = addressOf(address).port;
    this.usesTls = this.ports.tls === this.port;
  }

  get isLost(): boolean {
    return this.failures >= FAILURES_MAX;
  }

  /** Whether it has either answered or failed. */
  get isKnown(): boolean {
    return this.knownPorts !== null || this.isLost;
  }

  /** Whether the proxy still names this port. An open connection outlasts a change of the port. */
  get isCurrent(): boolean {
    return Object.values(this.card?.ports ?? {}).includes(this.port);
  }

  get health(): number {
    return this.card === null || this.isLost ? GONE : this.card.health;
  }

  /** Without a card, a proxy with the same port as this one is taken to have the same TLS port too. */
  get ports(): Ports {
    if (this.card !== null) return this.knownPorts!;
    const { plain = 0, tls = 0 } = ownPorts(this.node);
    if (this.port === plain || this.port === tls) return { plain, tls };
    return this.knownPorts ?? (plain === 0 && tls !== 0 ? { tls: this.port } : { plain: this.port });
  }

  /** Asks for the first card, unless that was done. */
  begin(): void {
    if (!this.isKnown && this.connection === null) this.ask();
  }

  /** @param isDue whether a new card is wanted */
  check(isDue: boolean): void {
    if (this.silentChecks === null) {
      if (isDue) this.ask();
      return;
    }
    this.silentChecks++;
    if (this.silentChecks >= SILENT_CHECKS_MAX) this.fail('it does not answer', FAILURES_MAX);
  }

  close(): void {
    const { connection } = this;
    this.connection = this.silentChecks = null;
    connection?.close();
  }

  private ask(): void {
    const { connection, node } = this;
    this.silentChecks = 0;
    if (connection === null) return this.connect();
    connection.send(['PROXY', 'CARD', siblingProof(node), node.siblings.ownId], (answer) => {
      if (connection.isClosed) return;
      this.silentChecks = null;
      this.failures = 0;
      this.card = typeof answer === 'string' ? parseCard(answer) : null;
      this.knownPorts = { ...this.card?.ports, [this.usesTls ? 'tls' : 'plain']: this.port };
      node.siblings.review();
    });
  }

  private connect(): void {
    this.connection = new ConfigConnection(addressOf(this.address), {
      opened: () => this.ask(),
      pushed: () => undefined,
      lost: ({ message }) => this.fail(message),
    });
    try {
      this.connection.begin(connectorToSibling(this.node, this.usesTls));
    } catch (error) {
      this.fail((error as Error).message);
    }
  }

  private fail(reason: string, count = 1): void {
    const { sentinel, settings, siblings, world } = this.node;
    const { isKnown, isLost } = this;
    this.close();
    this.failures += count;
    if (isLost || !isKnown) this.usesTls = !this.usesTls && settings.values['tls-port'] !== 0;
    if (!this.isLost) return this.begin();
    if (isLost) return;
    world.log('notice', `The proxy ${this.address} cannot be reached: ${reason}`);
    if (isKnown) sentinel.siblingLost(this);
    siblings.review();
  }
}

/** @throws CacheError BAD_SETTING: a file for TLS is missing or invalid */
export function connectorToSibling(node: ProxyNode, usesTls: boolean): Connect {
  const { connect } = asInsider(networkOf(node.world));
  const context = usesTls ? tlsContextOf(node) : null;
  return (address, handler, opened) => connect(address, handler, opened, context);
}

/** A proxy that knows no authority trusts the certificates that it shows itself. */
function tlsContextOf({ settings: { values } }: ProxyNode): TlsContext {
  const hasAuthority = values['tls-ca-cert-file'] !== '' || values['tls-ca-cert-dir'] !== '';
  return clientTls(hasAuthority ? values : { ...values, 'tls-ca-cert-file': values['tls-cert-file'] });
}
