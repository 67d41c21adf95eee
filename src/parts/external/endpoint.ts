/**
 * Endpoint: an external server with the credentials and the TLS context for all of its addresses.
 *
 * The access comes from the view if the user gave a URL, and else from the settings of the node. Both may change while a
 * dual write runs, so they are read at each use.
 */
import { CacheError, Settings, within, type SettingsValues, type World } from '../../base';
import {
  addressOf,
  addressText,
  Client,
  clientTls,
  externalTls,
  networkOf,
  readCertificates,
  tlsSettings,
  type ClientEvents,
  type TcpAddress,
  type TlsContext,
  type TlsSettings,
} from '../../net';
import type { DualWrite, ExternalTarget } from '../../slots';
import { loginWith, serverAccessSettings, type ServerCredentials } from '../views';
import { NO_ACCESS, openAccess, type ExternalAccess } from './access';
import { readTopology, type Topology } from './topology';

export type EndpointSettings = TlsSettings &
  SettingsValues<ReturnType<typeof serverAccessSettings>> & { readonly 'config-password': string };

type Target = ExternalTarget & Pick<DualWrite, 'access' | 'checksName'>;

/** The names of the connections of proxies and mirrors begin with this. */
export const OWN_CLIENT_PREFIX = 'slotcache-';
const ANSWER_MS_MAX = 5000;
/** After this time the files are read again, so that renewed certificates are used. */
const CONTEXT_MS_MAX = 10_000;
const REASON_CHARS_MAX = 400;
/** The length from which a text is hidden as the beginning of a password. Servers cut the arguments that they repeat. */
const SECRET_START_CHARS = 8;

export class Endpoint {
  private opened: { sealed: string; password: string; access: ExternalAccess | null } | null = null;
  private knownTls: { context: TlsContext; basis: string; untilMs: number } | null = null;

  private constructor(
    private readonly world: World,
    private readonly values: EndpointSettings,
    private readonly targetNow: () => Target,
    private readonly given: ExternalAccess | null,
  ) {}

  /** The endpoint of a proxy or a mirror. */
  static of(world: World, values: EndpointSettings, dualWrite: () => DualWrite): Endpoint {
    return new Endpoint(world, values, dualWrite, null);
  }

  /** The endpoint of a tool. `tls` may name a certificate that it presents. */
  static with(
    world: World,
    target: ExternalTarget,
    access: ExternalAccess | null,
    tls?: Partial<TlsSettings>,
  ): Endpoint {
    const { values } = new Settings({ ...tlsSettings(), ...serverAccessSettings() });
    const checked = { ...target, checksName: true };
    return new Endpoint(world, { ...values, ...tls, 'config-password': '' }, () => checked, access);
  }

  get target(): ExternalTarget {
    return this.targetNow();
  }

  get credentials(): ServerCredentials {
    const { password, user, usesTls } = this.access ?? NO_ACCESS;
    return { user, password, usesTls, login: loginWith(user, password) };
  }

  /**
   * The context for each connection; null without TLS.
   * @throws CacheError BAD_SETTING if a file is unusable or the access cannot be opened
   */
  get tls(): TlsContext | null {
    const { access, values } = this;
    if (access === null) {
      const message = 'the password of the config servers has changed; run slotcache import again with the whole URL';
      throw new CacheError('BAD_SETTING', message);
    }
    if (!access.usesTls) return null;
    const { checksName, host } = this.targetNow();
    const files = Object.entries(values).filter(([name]) => name.startsWith('tls-'));
    const basis = JSON.stringify([access.authorities, access.serverName, checksName, host, files]);
    const nowMs = this.world.clock.monotonicMs();
    if (this.knownTls?.basis !== basis || nowMs > this.knownTls.untilMs)
      this.knownTls = { context: this.makeTls(access), basis, untilMs: nowMs + CONTEXT_MS_MAX };
    return this.knownTls.context;
  }

  /** Connects to a server with data, and logs in. Its replies have strings as Buffers. */
  connect(address: TcpAddress, events: ClientEvents = {}): Promise<Client> {
    return this.open(address, events, async (client) => {
      for (const words of this.credentials.login) await client.command(...words);
    });
  }

  /** Connects to an address that may be a Sentinel. That can have a password of its own, that of the data, or none. */
  connectToSeed(address: TcpAddress): Promise<Client> {
    const { sentinelPassword, sentinelUser } = this.access ?? NO_ACCESS;
    const logins = [...loginWith(sentinelUser, sentinelPassword), ...this.credentials.login];
    return this.open(address, {}, async (client) => {
      let refusal: Error | null = null;
      for (const words of logins) {
        const [outcome] = await client.pipeline([words]);
        if (!(outcome instanceof Error)) return;
        refusal = outcome;
      }
      const [outcome] = await client.pipeline([['PING']]);
      if (outcome instanceof Error && outcome.message.startsWith('NOAUTH')) throw refusal ?? outcome;
    });
  }

  /** Reads the topology once, at the first address of the target that answers. Rejects with the reason of the first. */
  async discover(): Promise<Topology> {
    const { host, port, seeds = [] } = this.target;
    const errors: unknown[] = [];
    for (const address of [{ host, port }, ...seeds.map(addressOf)]) {
      try {
        const client = await this.connectToSeed(address);
        return await this.readTopology(client, address, ANSWER_MS_MAX).finally(() => void client.close());
      } catch (error) {
        errors.push(error);
      }
    }
    throw errors[0];
  }

  readTopology(client: Client, address: TcpAddress, limitMs: number): Promise<Topology> {
    return this.answerOf(address, limitMs, readTopology(client, address, this.target));
  }

  /** Removes the passwords from an error of the server, which may repeat the arguments of AUTH. */
  withoutSecrets(text: string): string {
    const { password, sentinelPassword } = this.access ?? NO_ACCESS;
    return hidden(hidden(text, password), sentinelPassword);
  }

  /** It is null if the view has one that cannot be opened. */
  private get access(): ExternalAccess | null {
    const { given, values } = this;
    const sealed = this.targetNow().access;
    if (sealed === undefined) return given ?? accessAsSet(values);
    const password = values['config-password'];
    // What was opened once stays valid when the password of the config servers changes.
    if (this.opened?.sealed !== sealed || (this.opened.access === null && this.opened.password !== password))
      this.opened = { sealed, password, access: openAccess(sealed, password) ?? openAccess(sealed, '') };
    return this.opened.access;
  }

  private makeTls({ authorities, serverName }: ExternalAccess): TlsContext {
    const { values } = this;
    const { access, checksName, host } = this.targetNow();
    const file = values['tls-dualwrite-ca-cert-file'];
    const hasOwnAuthorities = values['tls-ca-cert-file'] !== '' || values['tls-ca-cert-dir'] !== '';
    if (checksName !== true && access === undefined && hasOwnAuthorities && file === '' && serverName === '')
      return clientTls(values);
    const trusted = authorities || (file === '' ? null : readCertificates('tls-dualwrite-ca-cert-file', file));
    return externalTls(values, trusted, serverName || host, serverName !== '');
  }

  private async open(
    address: TcpAddress,
    events: ClientEvents,
    logIn: (client: Client) => Promise<void>,
  ): Promise<Client> {
    const { world } = this;
    const connecting = Client.connect(address, world.timers, events, { binary: true }, this.tls, networkOf(world));
    try {
      await this.answerOf(address, ANSWER_MS_MAX, connecting.then(logIn));
      return await connecting;
    } catch (error) {
      connecting.then((client) => client.close()).catch(() => undefined);
      throw error;
    }
  }

  /** Rejects with an error that names the address and has no password. */
  private async answerOf<Value>(address: TcpAddress, limitMs: number, answer: Promise<Value>): Promise<Value> {
    try {
      return await within(this.world.timers, limitMs, { message: `no answer within ${limitMs} ms` }, answer);
    } catch (error) {
      if (!(error instanceof CacheError) || error.code === 'CONNECT_FAILED') throw error;
      const reason = this.withoutSecrets(error.message).slice(0, REASON_CHARS_MAX);
      throw new CacheError(error.code, `${addressText(address)}: ${reason}`);
    }
  }
}

function accessAsSet(values: EndpointSettings): ExternalAccess {
  return {
    ...NO_ACCESS,
    user: values['dualwrite-username'],
    password: values['dualwrite-password'],
    usesTls: values['tls-dualwrite'],
    serverName: values['tls-dualwrite-name'],
  };
}

/** Ends the text where a quoted secret begins. A short one is looked for only in quotes, because it may be a usual word. */
function hidden(text: string, secret: string): string {
  if (secret === '') return text;
  const start = secret.slice(0, SECRET_START_CHARS);
  const marks = secret.length > SECRET_START_CHARS ? [''] : ["'", '"', '`'];
  const at = Math.min(...marks.map((mark) => text.indexOf(mark + start)).filter((each) => each >= 0));
  return at === Infinity ? text : `${text.slice(0, at)}***`;
}
