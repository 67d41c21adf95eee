/**
 * Watch: finds out when the machine at the other end of some connections has fallen silent.
 *
 * No timer runs on a command, because a blocking command, a long script and a busy application all delay a reply. Instead, a PING
 * goes over a connection of its own. A server that runs a long script does not answer that either, but its machine still accepts
 * new connections, and its Sentinels still name it.
 */
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { ignore, pause, realTimers, type CacheError } from '../../base';
import { addressText, isLoopback, type Address, type Client, type Network } from '../../net';
import { quietNetwork, withinAwake } from '../remote';

/** One connection of an application. */
export interface Watched {
  readonly localPort: number;
  /** The number of reads so far. */
  readonly reads: number;
  /** The number of writes so far, or 0 while no reply is awaited. */
  readonly awaitedWrites: number;
  lose(reason: string): void;
}

export interface WatchedServer {
  readonly address: Address;
  /** It needs no time limit. */
  logIn(network: Network): Promise<Client>;
  /** Asks the Sentinels, if there are any. */
  readonly findMaster?: () => Promise<Address | null>;
}

const CHECK_MS = 400;
const PING_MS_MAX = 1000;
/** A server tells of a script after 5 s. One that accepts connections and says nothing for twice as long is frozen. */
const MUTE_PINGS_MAX = 10;
/** Linux has sent the same bytes so often after about 3 s. */
const RETRANSMISSIONS_MAX = 4;
/** It captures the local port, the bytes that are not acknowledged, and the retransmissions. */
const SOCKET_ROW = /^ *\d+: \w+:(\w{4}) \w+:(\w{4}) 01 (\w{8}):\w+ \w+:\w+ (\w{8})/gm;

export class Watch {
  /** What each connection had at the last check. */
  private readonly watched = new Map<Watched, { reads: number; writes: number; quietChecks: number }>();
  private socket: Socket | null = null;
  private client: Promise<Client> | null = null;
  private stage: 'looking up' | 'connecting' | 'connected' = 'looking up';
  private isRunning = false;

  constructor(private readonly server: WatchedServer) {}

  /** Returns the function that ends the watch of this connection. */
  add(connection: Watched): () => void {
    this.watched.set(connection, { reads: 0, writes: 0, quietChecks: 0 });
    if (!this.isRunning) void this.run();
    return () => this.watched.delete(connection);
  }

  loseAll(reason: string): void {
    for (const connection of this.watched.keys()) connection.lose(`${addressText(this.server.address)} ${reason}`);
  }

  private async run(): Promise<void> {
    this.isRunning = true;
    for (let failures = 0; this.watched.size > 0;) {
      if (failures === 0) await pause(realTimers, CHECK_MS);
      const outcome = this.review() ? 'alive' : await this.ping();
      failures = outcome === 'alive' ? 0 : failures + 1;
      const isSilent = failures >= (outcome === 'silent' ? 2 : MUTE_PINGS_MAX);
      if (isSilent || (failures > 0 && (await this.isReplaced()))) {
        failures = 0;
        this.loseAll('does not answer');
      } else await this.findStuck();
    }
    this.hangUp();
    this.isRunning = false;
  }

  /** Returns whether no PING is needed, because a connection has got something since the last check. */
  private review(): boolean {
    let isHeard = this.watched.size === 0;
    for (const [{ reads }, last] of this.watched) {
      isHeard ||= reads !== last.reads;
      last.quietChecks = reads === last.reads ? last.quietChecks + 1 : 0;
      last.reads = reads;
    }
    return isHeard;
  }

  private async ping(): Promise<'alive' | 'mute' | 'silent'> {
    this.client ??= this.server.logIn(quietNetwork(this.follow));
    const answer = this.client.then((client) => client.pipeline([['PING']]));
    const error = await withinAwake(PING_MS_MAX, '', answer).then(ignore, (failure: CacheError) => failure);
    if (error === undefined) return 'alive';
    const { stage } = this;
    this.hangUp();
    const isUnreachable = /^E(HOST|NET)(UNREACH|DOWN)$/.test((error.cause as NodeJS.ErrnoException | null)?.code ?? '');
    if (isUnreachable) return pause(realTimers, PING_MS_MAX).then(() => 'silent');
    // A refusal comes from a machine that is alive, and a failure of DNS says nothing about it.
    if (error.code !== 'TIMEOUT' || stage === 'looking up') return 'alive';
    return stage === 'connecting' ? 'silent' : 'mute';
  }

  private readonly follow = (socket: Socket): void => {
    this.socket = socket;
    this.stage = 'looking up';
    socket.on('connectionAttempt', () => (this.stage = 'connecting')).on('connect', () => (this.stage = 'connected'));
  };

  private hangUp(): void {
    this.socket?.destroy();
    this.client = null;
  }

  private async isReplaced(): Promise<boolean> {
    const master = (await this.server.findMaster?.().catch(ignore)) ?? null;
    return master !== null && addressText(master) !== addressText(this.server.address);
  }

  /**
   * One address can stand for several machines, as a Service of Kubernetes does, so the PING may reach another one. The probes of TCP
   * find the silence then, but only while all that was sent is acknowledged. For the other case, Linux is asked.
   */
  private async findStuck(): Promise<void> {
    const { address, findMaster } = this.server;
    if (findMaster !== undefined || 'path' in address || isLoopback(address.host)) return;
    const doubtful = [...this.watched].filter(
      ([{ awaitedWrites }, last]) => last.quietChecks > 2 && awaitedWrites > last.writes,
    );
    if (doubtful.length === 0) return;
    const writes = doubtful.map(([{ awaitedWrites }]) => awaitedWrites);
    const tables = await Promise.all(
      ['tcp', 'tcp6'].map((name) => readFile(`/proc/net/${name}`, 'latin1').catch(() => '')),
    );
    const rows = Array.from(tables.join('').matchAll(SOCKET_ROW), (row) =>
      row.slice(1).map((digits) => parseInt(digits, 16)),
    );
    const byPort = new Map(rows.filter((row) => row[1] === address.port).map((row) => [row[0], row]));
    for (const [i, [connection, last]] of doubtful.entries()) {
      const [, , unacknowledged, retransmissions] = byPort.get(connection.localPort) ?? [0, 0, 0, 0];
      if (unacknowledged === 0) last.writes = writes[i];
      else if (retransmissions >= RETRANSMISSIONS_MAX) connection.lose('its bytes are not acknowledged');
    }
  }
}
