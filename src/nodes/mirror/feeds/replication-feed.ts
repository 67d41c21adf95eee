/**
 * ReplicationFeed: finds the changed keys in the replication stream of a master.
 *
 * The snapshot is discarded, because values are read by commands. The feed always acknowledges the offset 0, so WAIT and
 * `write-quorum` never take it for a copy of a write.
 *
 * A foreign server may refuse PSYNC by any error, by closing or by silence, and a cloud's proxy may pass it to only one
 * of its shards. So there the feed counts as connected only when markers have come through the stream.
 */
import { Bytes, parseIntegerAt, pause, type Log } from '../../../base';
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
} from '../../../commands';
import { networkOf } from '../../../net';
import {
  ANNOUNCED_VERSION,
  STREAM_LEVEL,
  MasterLink,
  STREAM_LIMITS,
  type Introduction,
  type LinkUser,
} from '../../../parts/replication';
import { COMMAND, CommandParser, NEED_MORE } from '../../../resp';
import type { ChangeFeed, FeedSite } from './change-feed';
import { Markers, MARKERS_FOR_ALL_SHARDS } from './markers';

const TICK_MS = 100;
const SILENT_SECONDS_MAX = 60;
/** A master that prepares a snapshot sends an empty line each second. */
const IGNORED_AFTER_MS = 3000;
const STALLED_AFTER_MS = 10_000;
/** A longer time between two checks does not count as silence, because either end may have been stopped. */
const CHECK_GAP_MS_MAX = 1000;
const FAILURES_MAX = 3;

export class ReplicationFeed implements ChangeFeed, LinkUser {
  readonly name = 'replication';
  private readonly markers: Markers;
  private readonly link: MasterLink;
  private parser = new CommandParser(STREAM_LIMITS);
  /** The position after the last whole command; null without a complete synchronisation. */
  private place: { id: string; offset: number } | null = null;
  private promisedPlace = this.place;
  private database = 0;
  private cancelTick: (() => void) | null = null;
  private isProven = false;
  private refusal: string | null = null;
  private lastWarning = '';
  private hasFailed = false;
  /** The checks in a row before which a connection has ended. */
  private failures = 0;
  private lastCheck = { atMs: 0, receivedBytes: -1, silentMs: 0 };

  constructor(private readonly site: FeedSite) {
    const { client } = site;
    const { world } = client.host;
    const log: Log = (level, message) => {
      // A server that does not know AUTH repeats its arguments.
      const text = client.host.access.withoutSecrets?.(message) ?? message;
      if (level === 'warning') this.lastWarning = text;
      world.log(level === 'notice' ? 'verbose' : level, `${client.member.id}: ${text}`);
    };
    this.markers = new Markers(site);
    this.link = new MasterLink(
      { ...world, log },
      this,
      () => (address, handler, opened) => networkOf(world).connect(address, handler, opened, client.tls),
    );
  }

  get isConnected(): boolean {
    return this.isStreaming && (this.isProven || !this.isForeign);
  }

  get isPromised(): boolean {
    const { link } = this;
    return this.failures === 0 && (link.state === 'sync' || link.isKeptWaiting);
  }

  async open(): Promise<void> {
    const { client } = this.site;
    if (this.cancelTick === null) {
      this.link.start(client.member);
      this.cancelTick = client.host.world.timers.every(TICK_MS, () => this.tick());
    }
    if (this.hasFailed) this.failures++;
    else if (this.isConnected) this.failures = 0;
    this.hasFailed = false;
    if (this.isConnected) return;
    if (this.isStreaming) {
      await this.markers.prove(MARKERS_FOR_ALL_SHARDS, () => this.sync());
      this.isProven = true;
      return;
    }
    if (this.refusal !== null) throw client.failure(this.refusal);
    if (this.failures >= FAILURES_MAX) throw client.failure(this.lastWarning);
    if (this.isForeign && this.silentMs() > (this.isPromised ? STALLED_AFTER_MS : IGNORED_AFTER_MS))
      throw client.failure('it does not answer PSYNC');
  }

  async sync(): Promise<void> {
    const { client } = this.site;
    const info = await client.info('replication');
    while (this.isStreaming && this.place!.id === info.get('master_replid')) {
      if (this.place!.offset >= Number(info.get('master_repl_offset'))) return;
      if (!this.isConnected && this.silentMs() > IGNORED_AFTER_MS)
        throw client.failure('its replication stream is silent');
      await pause(client.host.world.timers, 1);
    }
    if (this.isStreaming) this.link.fail('Its replication stream has another id now');
    throw client.failure('its replication stream is interrupted');
  }

  close(): void {
    this.cancelTick?.();
    this.link.stop();
  }

  private get isStreaming(): boolean {
    return this.link.state === 'connected';
  }

  private get isForeign(): boolean {
    return !this.site.isOwn && !this.site.client.isSlotcache;
  }

  /** For how long the calls of this method have seen nothing arrive. */
  private silentMs(): number {
    const { lastCheck } = this;
    const { receivedBytes, state } = this.link;
    const atMs = this.site.client.host.world.clock.monotonicMs();
    const isSilent = receivedBytes === lastCheck.receivedBytes && state !== 'connect';
    const silentMs = isSilent ? lastCheck.silentMs + Math.min(CHECK_GAP_MS_MAX, atMs - lastCheck.atMs) : 0;
    this.lastCheck = { atMs, receivedBytes, silentMs };
    return silentMs;
  }

  private tick(): void {
    this.link.tick();
    // Redis begins the stream at the first acknowledgement after its child process has ended.
    this.link.acknowledge();
  }

  introduce(): Introduction {
    const { password, user } = this.site.client.credentials;
    return {
      user,
      password,
      port: 0,
      address: '',
      version: ANNOUNCED_VERSION,
      capabilities: [STREAM_LEVEL],
      place: this.place,
      handsOver: false,
      isObserver: true,
      expectation: this.site.client.expectation,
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
    const error = /PSYNC from master: -(.*)/.exec(reason)?.[1] ?? '';
    if (/^(?:ERR|NOPERM)/.test(error)) this.refusal = error;
  }

  whole(): void {
    this.place = this.promisedPlace;
    this.site.missed('its replication stream has begun anew');
    this.link.synchronized();
    this.link.release();
  }

  resumed(id: string | null): void {
    if (this.place === null) return this.link.fail('It continues a stream that was not requested');
    if (id === null || id === this.place.id) return;
    // Values may have been read from the former master that this one never had.
    this.place.id = id;
    this.site.missed('it has replaced another master');
  }

  stream(buffer: Uint8Array, start: number, end: number): void {
    const { parser, place } = this;
    parser.feed(buffer, start, end);
    for (let answer; (answer = parser.next()) !== NEED_MORE;) {
      if (answer !== COMMAND) {
        this.place = null;
        return this.link.fail(`Its replication stream is invalid: ${parser.errorText}`);
      }
      place!.offset += parser.commandEnd - parser.commandStart;
      this.take(parser, place!.offset);
    }
  }

  lost(): void {
    this.hasFailed = true;
    this.parser = new CommandParser(STREAM_LIMITS);
  }

  arriving(): void {}
  piece(): void {}

  changed(): void {
    if (this.link.state === 'sync' || this.isStreaming) this.refusal = null;
  }

  private take(args: CommandArguments, offset: number): void {
    const { markers, site } = this;
    const { buffer, starts, ends } = args;
    const spec = resolve(commands, args);
    if (spec?.name === 'SELECT') {
      this.database = parseIntegerAt(buffer, starts[1], ends[1]);
      return;
    }
    if (changesAllKeys(spec)) return site.missed(spec!.name);
    if ((spec === null || spec.subcommands !== null) && this.takeSlotCommand(args)) return;
    const { wantsChanges } = site;
    if (!wantsChanges && !markers.areAwaited) return;
    forEachChangedKey(spec, args, this.database, (database, at) => {
      if (markers.take(buffer, starts[at], ends[at]) || !wantsChanges) return;
      site.changed(database, buffer, starts[at], ends[at], { offset, spec, args, at });
    });
  }

  /** Returns whether this is one of the commands with which a Redis Cluster moves or empties whole slots. */
  private takeSlotCommand(args: CommandArguments): boolean {
    const name = argument(args, 0);
    const numberAt = (i: number): number => Number(argument(args, i).toString());
    if (name.is('cluster')) {
      if (args.argc > 2 && argument(args, 1).is('flushslot')) this.site.emptied(numberAt(2), numberAt(2));
      return true;
    }
    if (!name.is('trimslots') && !name.is('sflush')) return false;
    // The ranges of TRIMSLOTS follow the word RANGES and their number.
    for (let at = name.is('sflush') ? 1 : 3; at + 1 < args.argc; at += 2)
      this.site.emptied(numberAt(at), numberAt(at + 1));
    return true;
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

function keyCountOf(spec: CommandSpec | null, args: CommandArguments): number {
  const isKnown = spec !== null && spec.subcommands === null && args.argc >= spec.argcMin && args.argc <= spec.argcMax;
  return isKnown ? findKeys(spec, args, positions) : KEYS_INVALID;
}

function argument({ buffer, starts, ends }: CommandArguments, i: number): Bytes {
  return new Bytes(buffer, starts[i], ends[i]);
}
