/**
 * Zones simulate machines that can be cut off from each other. They are network namespaces on one bridge, to
 * which the drill itself is also connected.
 *
 * A process in a zone has the zone's address. Its pid, signals and files work as usual; only its network can be
 * broken. `cut` blocks a zone's link in both directions, by disabling its port at the bridge. (The link itself
 * stays up, because otherwise the kernel would detect its return a second late.) `blockTo` drops packets from
 * one zone to another, while those of the other direction arrive: the neighbour table gets a hardware address
 * that does not exist. Packets are lost without an error, as when a switch fails. Needs Linux and root.
 */
import { execFileSync, type StdioOptions } from 'node:child_process';
import { existsSync } from 'node:fs';

/** A hardware address that does not exist on the bridge. */
const UNKNOWN_ADDRESS = '02:00:00:00:00:01';
const SUBNETS = 200;
/** Port states of a bridge, as defined for the spanning tree protocol. */
const DISABLED = 0;
const FORWARDING = 3;
/** Only error output is read. */
const ERRORS_ONLY: StdioOptions = ['ignore', 'ignore', 'pipe'];

export class Zone {
  readonly host: string;

  constructor(
    private readonly prefix: string,
    readonly number: number,
    network: string,
  ) {
    this.host = `${network}.${number}`;
  }

  get namespace(): string {
    return `${this.prefix}n${this.number}`;
  }

  /** The network interface of the zone's link at the bridge. */
  get linkName(): string {
    return `${this.prefix}v${this.number}`;
  }

  /** The command prefix that runs a program in this zone. The program keeps the pid of the spawned process. */
  get enter(): readonly string[] {
    return ['ip', 'netns', 'exec', this.namespace];
  }

  /** Disconnects the zone from all others. */
  cut(): void {
    this.setPort(DISABLED);
  }

  mend(): void {
    this.setPort(FORWARDING);
  }

  private setPort(state: number): void {
    execFileSync('bridge', ['link', 'set', 'dev', this.linkName, 'state', String(state)], { stdio: ERRORS_ONLY });
  }

  /** Drops packets from this zone to another. Packets from that zone still arrive. */
  blockTo(other: Zone): void {
    ip(
      '-n',
      this.namespace,
      'neigh',
      'replace',
      other.host,
      'lladdr',
      UNKNOWN_ADDRESS,
      'dev',
      'eth0',
      'nud',
      'permanent',
    );
  }

  unblockTo(other: Zone): void {
    ip('-n', this.namespace, 'neigh', 'del', other.host, 'dev', 'eth0');
  }
}

const standing = new Set<Zones>();
process.on('exit', () => standing.forEach((zones) => zones.dispose()));

export class Zones {
  readonly all: readonly Zone[];
  private readonly bridge: string;

  private constructor(prefix: string, network: string, count: number) {
    this.bridge = `${prefix}br`;
    this.all = Array.from({ length: count }, (_, i) => new Zone(prefix, i + 1, network));
    ip('link', 'add', this.bridge, 'type', 'bridge');
    ip('addr', 'add', `${network}.254/24`, 'dev', this.bridge);
    ip('link', 'set', this.bridge, 'up');
    for (const { namespace, linkName, host } of this.all) {
      ip('netns', 'add', namespace);
      ip('link', 'add', linkName, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', namespace);
      ip('link', 'set', linkName, 'master', this.bridge, 'up');
      ip('-n', namespace, 'addr', 'add', `${host}/24`, 'dev', 'eth0');
      ip('-n', namespace, 'link', 'set', 'eth0', 'up');
      ip('-n', namespace, 'link', 'set', 'lo', 'up');
    }
  }

  /** Returns why zones cannot be made here, or null if they can. */
  static reasonAgainst(): string | null {
    if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'network namespaces need root on Linux';
    return existsSync('/run/netns') || canMakeNamespaces() ? null : 'network namespaces cannot be created here';
  }

  /** Makes zones with names and addresses of this process, so that several drills can run at the same time. */
  static make(count: number): Zones {
    const zones = new Zones(`sc${process.pid}`.slice(0, 10), `10.77.${process.pid % SUBNETS}`, count);
    standing.add(zones);
    return zones;
  }

  /** Removes the zones. Processes in them continue without a network. */
  dispose(): void {
    standing.delete(this);
    for (const { linkName, namespace } of this.all) {
      quietly('link', 'del', linkName);
      quietly('netns', 'del', namespace);
    }
    quietly('link', 'del', this.bridge);
  }
}

function ip(...args: readonly string[]): void {
  execFileSync('ip', args, { stdio: ERRORS_ONLY });
}

function quietly(...args: readonly string[]): void {
  try {
    ip(...args);
  } catch {
    // It does not exist any more.
  }
}

function canMakeNamespaces(): boolean {
  const name = `sc${process.pid}try`;
  try {
    ip('netns', 'add', name);
    ip('netns', 'del', name);
    return true;
  } catch {
    return false;
  }
}
