/**
 * A proxy on virtual time with a fake config server and fake masters. Everything happens only when a test says so.
 */
import { setFailpoint, type Failpoint } from '../../../src/base/failpoints';
import { addressText, type Address } from '../../../src/net';
import { ProxyNode, proxySettings, type Dial } from '../../../src/public/proxy';
import { ClusterView, slotOf, type Engine, type GroupState } from '../../../src/public/slots';
import { OLDEST_LEVEL } from '../../../src/slots';
import { watchInvariants } from '../../invariants';
import { FakeServer, VirtualTime } from '../../parts/views/virtual';
import { RawClient } from './cluster';

/** The commands that the proxy sends by itself. */
const OWN_COMMANDS = /^(SLOTCACHE|SELECT|HELLO|CLIENT (INFO|KILL))/;

/** A server that answers each command with its own name, at once or after `release`. */
export class FakeMaster extends FakeServer {
  /** Replies to commands of clients are held back. */
  isHeld = false;
  /** Lower epochs are refused. */
  epochMin = 0;
  /** Other replies, without their last CR LF, by the beginning of the command. Null blocks the command. */
  replies: Record<string, string | null> = {};
  private waiting = '';

  override answer(words: readonly string[]): string | null {
    const reply = this.replyTo(words);
    if (!this.isHeld) return reply || null;
    if (OWN_COMMANDS.test(words.join(' ')) && this.waiting === '') return reply;
    this.waiting += reply;
    return null;
  }

  private replyTo(words: readonly string[]): string {
    const line = words.join(' ');
    const chosen = Object.entries(this.replies).find(([start]) => line.startsWith(start))?.[1];
    if (chosen !== undefined) return chosen === null ? '' : `${chosen}\r\n`;
    // Otherwise the proxy would open another connection, to ask why replies are held.
    if (line === 'SLOTCACHE LINK') return '-ERR unknown subcommand\r\n';
    if (line === 'CLIENT ID') return `:${this.sessions.length}\r\n`;
    if (line === 'CLIENT INFO') return `+id=${this.sessions.length} addr=proxy:1\r\n`;
    if (words[0] === 'SLOTCACHE' && Number(words[3]) < this.epochMin) return '-STALEEPOCH a higher epoch is known\r\n';
    return OWN_COMMANDS.test(words.join(' ')) ? '+OK\r\n' : `+${this.address.host}\r\n`;
  }

  /** Sends the replies that were held back over the newest connection, if that is open. */
  release(): void {
    this.isHeld = false;
    this.sessions.at(-1)!.send(this.waiting);
    this.waiting = '';
  }

  /** The commands of clients that it has received. */
  get commands(): string[] {
    return this.heard.filter((line) => !OWN_COMMANDS.test(line));
  }
}

export interface FakeGroup {
  readonly epoch: number;
  readonly state?: GroupState;
  /** The name of the master. */
  readonly master: string;
  /** The cluster and all members have ids, so the servers fence themselves. */
  readonly hasIds?: boolean;
  readonly lastSlot?: number;
}

/** Group 1 owns the lower half of the slots and has the members a and b. Group 2 has c. */
export class FakeCluster {
  readonly time = new VirtualTime();
  readonly config = new FakeServer(this.time, { host: 'config', port: 6390 });
  readonly a = new FakeMaster(this.time, { host: 'a', port: 6379 });
  readonly b = new FakeMaster(this.time, { host: 'b', port: 6379 });
  readonly c = new FakeMaster(this.time, { host: 'c', port: 6379 });
  readonly proxy: ProxyNode;
  private version = 10;

  constructor(
    settings: Parameters<ReturnType<typeof proxySettings>['assign']>[0] = {},
    private readonly engine: Engine = 'slotcache',
  ) {
    const values = proxySettings();
    values.assign({ port: 0, databases: 1, 'config-servers': 'config:6390', announce: 'proxy:6380', ...settings });
    const dial: Dial = (address: Address, handler, opened) => {
      [this.a, this.b, this.c]
        .find((server) => addressText(server.address) === addressText(address))!
        .accept(handler, opened);
    };
    this.proxy = new ProxyNode(this.time.world, values, dial, (_address, handler, opened) =>
      this.config.accept(handler, opened),
    );
    watchInvariants(this.proxy);
    this.proxy.controlPlane!.start();
    this.pass(5);
  }

  /** The next view, with this state of group 1. Group 2 is always serving, with c. */
  viewOf({ epoch, state = 'serving', master, hasIds = false, lastSlot = 511 }: FakeGroup): ClusterView {
    const role = (name: string): 'master' | 'replica' => (name === master ? 'master' : 'replica');
    const member = (host: string) => ({
      host,
      port: 6379,
      zone: '',
      role: role(host),
      node: hasIds ? host : undefined,
    });
    const { engine } = this;
    return new ClusterView({
      ...(hasIds && { cluster: 'ours', settings: { 'busy-limit-ms': 30_000 } }),
      version: ++this.version,
      groups: [
        { id: 1, epoch, engine, state, members: [member('a'), member('b')] },
        { id: 2, epoch: 1, engine, members: [{ ...member('c'), role: 'master' }] },
      ],
      slots: [
        [0, lastSlot, 1],
        [lastSlot + 1, 1023, 2],
      ],
    });
  }

  /** Lets the config server grant leases as that of a cluster with an id does. */
  grant(busy = '', cluster = 'ours'): void {
    this.config.renewal = `*5\r\n:800\r\n:1\r\n+\r\n+${cluster}\r\n+${busy}\r\n`;
  }

  /** Pushes the next view and returns its version. */
  push(group: FakeGroup): number {
    const view = this.viewOf(group);
    if (group.hasIds === true) this.grant();
    const json = JSON.stringify(view.with({ version: view.version, level: OLDEST_LEVEL }));
    this.config.sessions.at(-1)!.send(`>3\r\n$4\r\nview\r\n:${view.version}\r\n$${json.length}\r\n${json}\r\n`);
    this.pass(10);
    return view.version;
  }

  pass(ms: number): void {
    this.time.pass(ms);
  }

  client(): RawClient {
    return new RawClient(this.proxy);
  }

  /** Sends commands, lets `ms` pass, and returns the replies that arrived meanwhile. */
  ask(client: RawClient, text: string, ms = 20): string {
    const before = client.text.length;
    client.send(text);
    this.pass(ms);
    return client.text.slice(before);
  }

  /** The version that the proxy has last reported as in force. */
  get inForce(): number {
    const renewals = this.config.heard.filter((line) => line.startsWith('LEASE'));
    return Number(renewals.at(-1)!.split(' ')[4]);
  }
}

/** One key of group 1 and one of group 2. */
export const [LOWER, UPPER] = [(slot: number) => slot < 512, (slot: number) => slot >= 512].map((isThere) => {
  for (let i = 0; ; i++) if (isThere(slotOf(`key${i}`))) return `key${i}`;
});

/** Runs `task` with a failpoint switched on. */
export function withFailpoint(name: Failpoint, task: () => void): void {
  setFailpoint(name);
  try {
    task();
  } finally {
    setFailpoint(null);
  }
}
