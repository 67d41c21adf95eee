/**
 * ReplicationFeed: finds the changed keys in the replication stream of a master.
 *
 * The snapshot is discarded, because values are copied by DUMP. The feed always acknowledges the offset 0, so WAIT and
 * `write-quorum` never take it for a copy of a write.
 */
import { ascii, Bytes, parseIntegerAt, type Log } from '../../base';
import {
  commands,
  findKeys,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  KeyPositions,
  KEYS_INVALID,
  resolve,
  type CommandArguments,
  type CommandSpec,
} from '../../commands';
import { networkOf } from '../../net';
import { ANNOUNCED_VERSION, MasterLink, STREAM_LIMITS, type Introduction, type LinkUser } from '../../replication';
import { COMMAND, CommandParser, NEED_MORE } from '../../resp';
import { keyNameOf } from '../key-name';
import type { ChangeFeed, MirroredServer } from '../servers/mirrored-server';

const TICK_MS = 100;
const SILENT_SECONDS_MAX = 60;

export class ReplicationFeed implements ChangeFeed, LinkUser {
  private readonly link: MasterLink;
  private parser = new CommandParser(STREAM_LIMITS);
  /** The position after the last whole command; null without a complete synchronisation. */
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
      () => (address, handler, opened) => networkOf(world).connect(address, handler, opened, client.tls),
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
      expectation: this.server.client.expectation,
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
        if (side.ownerOf(database, buffer, starts[at], ends[at]) !== this.server) return;
        const name = keyNameOf(database, buffer, starts[at], ends[at]);
        const { large, queue } = mirror.copier;
        if (large.has(name)) large.changed(name, side === mirror.primary ? replayOf(spec, args, at) : null, offset);
        mirror.databases.add(database);
        queue.add(name, nowMs);
      });
    }
  }
}

const positions = new KeyPositions();
/** In an unknown command, longer arguments are taken for values. */
const GUESSED_KEY_BYTES_MAX = 1024;

function changesAllKeys(spec: CommandSpec | null): boolean {
  return spec?.name === 'FLUSHALL' || spec?.name === 'FLUSHDB' || spec?.name === 'SWAPDB';
}

/**
 * Visits the position of each key. A key too many costs only a copy, so each argument of an unknown command counts.
 * @param spec null for an unknown command
 */
function forEachChangedKey(
  spec: CommandSpec | null,
  args: CommandArguments,
  database: number,
  visit: (database: number, at: number) => void,
): void {
  if (
    spec !== null &&
    spec.subcommands === null &&
    (spec.flags & (FLAG_WRITE | FLAG_RUNS_SCRIPT)) === 0 &&
    spec.name !== 'PFCOUNT'
  )
    return;
  const count = keyCountOf(spec, args);
  if (spec === null || count === KEYS_INVALID) {
    for (let at = 1; at < args.argc; at++)
      if (at === 1 || args.ends[at] - args.starts[at] <= GUESSED_KEY_BYTES_MAX) visit(database, at);
    return;
  }
  const keys: number[] = [];
  for (let i = 0; i < count; i++)
    if (spec.keyLayout.specs[positions.specs[i]].flags[0] !== 'RO') keys.push(positions.positions[i]);
  for (const at of keys) visit(database, at);
  if (spec.name === 'MOVE') visit(Number(argument(args, 2).toString()), 1);
  for (let at = 3; spec.name === 'COPY' && at + 1 < args.argc; at++)
    if (argument(args, at).is('db')) visit(Number(argument(args, at + 1).toString()), 2);
}

/** A copy of the words that change only the key at this position in the same way; null if there are none. */
function replayOf(spec: CommandSpec | null, args: CommandArguments, at: number): Uint8Array[] | null {
  if (spec === null || spec.movableKeys || spec.name === 'MOVE') return null;
  const count = keyCountOf(spec, args);
  if (count === 1) return Array.from({ length: args.argc }, (_, i) => argument(args, i).copy());
  // Job queues take their jobs from a long list in this way.
  const isPop = (spec.name === 'RPOPLPUSH' || spec.name === 'LMOVE') && count === 2 && at === 1;
  return isPop
    ? [ascii(spec.name === 'LMOVE' && argument(args, 3).is('left') ? 'LPOP' : 'RPOP'), argument(args, 1).copy()]
    : null;
}

function keyCountOf(spec: CommandSpec | null, args: CommandArguments): number {
  const isKnown = spec !== null && spec.subcommands === null && args.argc >= spec.argcMin && args.argc <= spec.argcMax;
  return isKnown ? findKeys(spec, args, positions) : KEYS_INVALID;
}

function argument({ buffer, starts, ends }: CommandArguments, i: number): Bytes {
  return new Bytes(buffer, starts[i], ends[i]);
}
