/**
 * ReplicationFeed: finds the changed keys in the replication stream of a master.
 *
 * The snapshot is discarded, because values are copied by DUMP. The feed always acknowledges the offset 0, so WAIT and
 * `write-quorum` never take it for a copy of a write.
 */
import { parseIntegerAt, type Log } from '../../base';
import { commands, resolve, type CommandArguments } from '../../commands';
import { connect } from '../../net';
import { ANNOUNCED_VERSION, MasterLink, STREAM_LIMITS, type Introduction, type LinkUser } from '../../replication';
import { COMMAND, CommandParser, NEED_MORE } from '../../resp';
import { keyNameOf } from '../key-name';
import { changesAllKeys, forEachChangedKey, replayOf } from './changed-keys';
import type { ChangeFeed, MirroredServer } from './mirrored-server';

const TICK_MS = 100;
const SILENT_SECONDS_MAX = 60;

export class ReplicationFeed implements ChangeFeed, LinkUser {
  private readonly link: MasterLink;
  private parser = new CommandParser(STREAM_LIMITS);
  /** After the last whole command; null without a complete synchronisation. */
  private place: { id: string; offset: number } | null = null;
  private promisedPlace = this.place;
  private database = 0;
  private cancelTick: (() => void) | null = null;

  constructor(private readonly server: MirroredServer) {
    const { client, mirror } = server;
    const { world } = mirror.node;
    const log: Log = (level, message) =>
      world.log(level === 'notice' ? 'verbose' : level, `${client.member.id}: ${message}`);
    this.link = new MasterLink(
      { ...world, log },
      this,
      () => (address, handler, opened) => connect(address, handler, opened, client.tls),
    );
  }

  get isConnected(): boolean {
    return this.link.state === 'connected';
  }

  async open(): Promise<void> {
    if (this.cancelTick !== null) return;
    this.cancelTick = this.server.mirror.node.world.timers.every(TICK_MS, () => this.tick());
    this.link.start(this.server.client.member);
  }

  async sync(): Promise<void> {
    const { client, mirror } = this.server;
    const info = await client.info('replication');
    for (; this.isConnected && this.place!.id === info.get('master_replid'); await mirror.pause(1)) {
      if (this.place!.offset >= Number(info.get('master_repl_offset'))) return;
    }
    if (this.isConnected) this.link.fail('Its replication stream has another id now');
    throw client.failure('its replication stream is interrupted');
  }

  close(): void {
    this.cancelTick?.();
    this.link.stop();
  }

  private tick(): void {
    this.link.tick();
    // Redis begins the stream at the first acknowledgement after its child process has ended.
    this.link.acknowledge();
  }

  introduce(): Introduction {
    const { password, user } = this.server.client.credentials;
    return {
      user,
      password,
      port: 0,
      address: '',
      version: ANNOUNCED_VERSION,
      place: this.place,
      handsOver: false,
      isObserver: true,
    };
  }

  timeoutSeconds(): number {
    return SILENT_SECONDS_MAX;
  }

  acknowledgement(): number[] {
    return [0];
  }

  promised(id: string, offset: number): void {
    this.place = null;
    this.promisedPlace = { id, offset };
  }

  refused(reason: string): void {
    if (/PSYNC from master: -(?:ERR|NOPERM)/.test(reason)) this.server.useTracking();
  }

  whole(): void {
    this.place = this.promisedPlace;
    this.server.missed('its replication stream has begun anew');
    this.link.synchronized();
    this.link.release();
  }

  resumed(id: string | null): void {
    if (this.place === null) return this.link.fail('It continues a stream that was not requested');
    if (id === null || id === this.place.id) return;
    // Values may have been read from the former master that this one never had.
    this.place.id = id;
    this.server.missed('it has replaced another master');
  }

  stream(buffer: Uint8Array, start: number, end: number): void {
    const { parser, place } = this;
    const { nowMs } = this.server.mirror;
    parser.feed(buffer, start, end);
    for (let answer; (answer = parser.next()) !== NEED_MORE;) {
      if (answer !== COMMAND) {
        this.place = null;
        return this.link.fail(`Its replication stream is invalid: ${parser.errorText}`);
      }
      place!.offset += parser.commandEnd - parser.commandStart;
      this.take(parser, place!.offset, nowMs);
    }
  }

  lost(): void {
    this.parser = new CommandParser(STREAM_LIMITS);
  }

  arriving(): void {}
  piece(): void {}
  changed(): void {}

  private take(args: CommandArguments, offset: number, nowMs: number): void {
    const { mirror, side } = this.server;
    const { buffer, starts, ends } = args;
    const spec = resolve(commands, args);
    if (spec?.name === 'SELECT') this.database = parseIntegerAt(buffer, starts[1], ends[1]);
    else if (changesAllKeys(spec)) this.server.missed(spec!.name);
    else if (mirror.listensTo(side)) {
      forEachChangedKey(spec, args, this.database, (database, at) => {
        if (side.ownerOf(buffer, starts[at], ends[at]) !== this.server) return;
        const name = keyNameOf(database, buffer, starts[at], ends[at]);
        const { large, queue } = mirror.copier;
        if (large.has(name)) large.changed(name, side === mirror.primary ? replayOf(spec, args, at) : null, offset);
        mirror.databases.add(database);
        queue.add(name, nowMs);
      });
    }
  }
}
