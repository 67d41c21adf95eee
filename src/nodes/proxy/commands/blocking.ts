/**
 * Blocking commands. Each waits on a pinned connection.
 *
 * If the server has certainly unblocked or refused the command, it is sent again with the time that is left. If the
 * connection is lost, a write may have taken an element, so it is sent again only if the next master says that it has not.
 * An element that arrives for a client that has just disconnected is put back.
 *
 * Where a server cannot unblock a command, the wait is divided into *slices*, each of which is a command with a short timeout.
 */
import { ascii, Bytes, EMPTY_BUFFER, isFailpointOn } from '../../../base';
import { findKeys, KeyPositions, timeoutMsOf, timeoutMsOfSeconds, type CommandSpec } from '../../../commands';
import { blockTimeoutAt, placesOf, type Place } from '../../../parts/places';
import { IS_POP } from '../../../parts/sessions';
import { BatchedCommand, type ReceivedCommand } from '../../../resp';
import { mayHaveFailedOver, type Group } from '../../../slots';
import type { BlockingTask, Session } from '../clients/session';
import { reencode } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import { afterAwake } from '../servers/patience';
import type { Locator, PinnedLink } from '../servers/pinned-pool';
import { contentOf, elementsOf, errorLine, errorTextOf, isError, isNull } from '../servers/replies';
import { mayPass, NOT_RUN, RETRY_AFTER_MS } from '../servers/retries';
import type { LocalCall } from './local-call';
import { putBack } from './put-back';

/** How long the reply for a client that has disconnected is awaited. */
const ABANDONED_MS_MAX = 1000;
/** One byte for the length, and the longest id of a stream entry. */
const ID_BYTES = 42;
/** A switch of a dual write waits for the end of a slice. */
const SLICE_MS = 250;
/** The position of the timeout, if it is not the last argument. */
const TIMEOUT_AT: Readonly<Record<string, number>> = { BLMOVEM: 5, BLMPOP: 1, BZMPOP: 1 };
const keyPositions = new KeyPositions();

export function block(call: LocalCall): void {
  const { args, node, session, spec } = call;
  const master = call.masterOfKeys();
  if (master === null) return;
  const isStream = spec.family === 'stream';
  const timeoutAt = isStream ? blockTimeoutAt(args) : (TIMEOUT_AT[spec.name] ?? args.argc - 1);
  if (timeoutAt === 0) return node.dispatch.forward(session, master);
  if (!session.passesBarrier() || (spec.isWrite && !session.presence.admitsWrite())) return;
  const timeoutMs = (isStream ? timeoutMsOf : timeoutMsOfSeconds)(call.arg(timeoutAt), node.world.clock.wallMs());
  const untilMs = node.beginTurn() + (Number(timeoutMs) || Infinity);
  const command = new BlockedCommand(call, typeof timeoutMs === 'string' ? null : timeoutAt, untilMs);
  session.beginTask(command);
  command.attempt();
}

class BlockedCommand implements BlockingTask {
  private readonly node: ProxyNode;
  private readonly session: Session;
  private readonly spec: CommandSpec;
  private readonly args: ReceivedCommand;
  private readonly lastIds: LastIds | null;
  private places: readonly Place[];
  /** The version of the view by whose slot rules the places were found. */
  private version: number;
  private link: PinnedLink | null = null;
  private attempts = 0;
  /** Attempts in a row that a server has refused. */
  private refusals = 0;
  /** After a lost connection: the group in the only epoch that is known to lack this write, and the error for others. */
  private lost: { readonly absentIn: Group; readonly error: Buffer } | null = null;
  /** CLIENT UNBLOCK sets it. */
  private unblocked: { readonly error: string | null } | null = null;

  constructor(
    call: LocalCall,
    /** It is null if the timeout is invalid, which the server reports. */
    private readonly timeoutAt: number | null,
    private readonly untilMs: number,
  ) {
    ({ node: this.node, session: this.session, spec: this.spec } = call);
    this.args = BatchedCommand.copyOf(call.args);
    this.lastIds = this.spec.name === 'XREAD' ? new LastIds(this.spec, this.args) : null;
    this.places = placesOf(this.node.route.rules, this.session.database, this.spec, call.args, this.args);
    this.version = this.node.knownVersion;
  }

  private readonly locate: Locator = () => {
    const { args, node, session, spec } = this;
    const { placement } = node.dispatch;
    if (this.version !== node.knownVersion) this.places = placesOf(node.route.rules, session.database, spec, args);
    this.version = node.knownVersion;
    return (
      placement.refusalOf(spec, this.places) ??
      placement.serverOf(this.places, session.database, session.reply.protocol)
    );
  };

  get isSent(): boolean {
    return this.link !== null;
  }

  get isIrrevocable(): boolean {
    return this.isSent && this.spec.isWrite && !IS_POP[this.spec.id];
  }

  attempt(): void {
    const { node, session } = this;
    node.pinned.acquire(session, this.locate, (link) => {
      if (session.blocked !== this) return typeof link === 'string' || node.pinned.release(link);
      if (typeof link === 'string') return session.endTask(this.lost?.error ?? errorLine(link));
      // The end of the input ends a blocked session by itself, but only if the proxy has seen it.
      if (session.presence.hasInputEnded || !this.spec.isWrite || session.presence.verdict() === 'run')
        return this.send(link);
      node.pinned.release(link);
      node.world.timers.after(RETRY_AFTER_MS, () => this.attempt());
    });
  }

  unblock(error: string | null): void {
    this.unblocked = { error };
    if (this.link === null) this.endWithoutData();
    else this.node.pinned.retire(this.link);
  }

  checkRules(): void {
    const denial = this.node.access.reasonAgainst(this.session, this.spec, this.args);
    if (denial !== null) this.unblock(`NOPERM ${denial}`);
  }

  abandon(): void {
    const { link } = this;
    if (IS_POP[this.spec.id]) link?.putBack();
    link?.finish();
    afterAwake(this.node.world.timers, ABANDONED_MS_MAX, () => link?.close());
  }

  private send(link: PinnedLink): void {
    const { args, lastIds, lost, node, spec, timeoutAt } = this;
    if (lost !== null && (link.group.id !== lost.absentIn.id || link.group.epoch !== lost.absentIn.epoch)) {
      node.pinned.release(link);
      return this.session.endTask(lost.error);
    }
    const keepsTimeout = this.attempts === 0 && !link.blocksInSlices && !link.needsWholeSeconds;
    const timeout = keepsTimeout ? null : ascii(String(this.timeoutFor(link)));
    this.attempts++;
    const message = reencode(args, (at) => (at === timeoutAt ? timeout : (lastIds?.at(at) ?? null)));
    lastIds?.resolve(link);
    this.link = link;
    link.isBlocked = true;
    if (spec.isWrite) node.retries.write(link, message, (reply, absentIn) => this.answered(link, reply, absentIn));
    else link.request(message, (reply) => this.answered(link, reply, null));
  }

  /** The time that is left, or a slice of it, in the unit of the command. */
  private timeoutFor({ blocksInSlices, needsWholeSeconds }: PinnedLink): number {
    // Some versions of Redis round 0.001 s down to 0, which means no timeout.
    const leftMs = Math.max(2, Math.ceil(this.untilMs - this.node.beginTurn()));
    const timeoutMs = blocksInSlices ? Math.min(leftMs, SLICE_MS) : leftMs;
    if (timeoutMs === Infinity) return 0;
    if (this.spec.family === 'stream') return timeoutMs;
    return needsWholeSeconds ? Math.ceil(timeoutMs / 1000) : timeoutMs / 1000;
  }

  private answered(link: PinnedLink, reply: Buffer, absentIn: Group | null): void {
    const { node, session } = this;
    const error = errorTextOf(reply);
    if (!NOT_RUN.test(error)) this.lost = absentIn === null ? null : { absentIn, error: reply };
    this.refusals = error !== '' && !link.isClosed ? this.refusals + 1 : 0;
    const refusesFraction =
      this.timeoutAt !== null && !link.needsWholeSeconds && error.startsWith('ERR timeout is not an integer');
    link.needsWholeSeconds ||= refusesFraction;
    const goesOn = refusesFraction || (link.blocksInSlices && isNull(reply));
    const mayRepeat =
      goesOn ||
      absentIn !== null ||
      (link.isClosed && (!this.spec.isWrite || NOT_RUN.test(error) || isFailpointOn('blocked-write-repeated'))) ||
      (link.isRetired && isNull(reply)) ||
      mayPass(node, error, this.refusals);
    this.link = null;
    if (session.isClosed) {
      link.close();
      return putBack(node, this.places, session, this.spec, this.args, reply);
    }
    node.pinned.release(link);
    if (!mayRepeat) {
      if (this.spec.isWrite && !isNull(reply)) this.noteWrite(link);
      session.endTask(reply);
      node.tracing.tracking.afterPinned(session, this.spec, this.args);
    } else if (this.unblocked !== null || (node.beginTurn() >= this.untilMs && !refusesFraction)) {
      this.endWithoutData();
    } else if (goesOn) {
      this.attempt();
    } else {
      node.world.timers.after(RETRY_AFTER_MS, () => this.attempt());
    }
  }

  private noteWrite({ group }: PinnedLink): void {
    const { node, session } = this;
    session.writtenGroups.add(group.id);
    if (mayHaveFailedOver(group, node.router.view.group(group.id))) session.noteLoss(group.id);
  }

  private endWithoutData(): void {
    const error = this.unblocked?.error ?? null;
    // A client that is drained has not timed out. It sends the command again over its next connection.
    if (this.session.closing) return this.session.endTask(EMPTY_BUFFER);
    this.session.endTask((reply) => (error === null ? reply.nullArray() : reply.error(error)));
  }
}

/** What each `$` of an XREAD has stood for. Later attempts would otherwise miss the entries in between. */
class LastIds {
  private readonly count: number;
  /** The position of the first id in the command. */
  private readonly first: number;
  private readonly ids: Buffer;

  constructor(
    spec: CommandSpec,
    private readonly args: ReceivedCommand,
  ) {
    this.count = Math.max(0, findKeys(spec, args, keyPositions));
    this.first = args.argc - this.count;
    this.ids = Buffer.alloc(this.count * ID_BYTES);
  }

  /** The id that replaces the word at this position, or null. */
  at(position: number): Uint8Array | null {
    const start = (position - this.first) * ID_BYTES;
    return start < 0 || this.ids[start] === 0 ? null : this.ids.subarray(start + 1, start + 1 + this.ids[start]);
  }

  resolve(link: PinnedLink): void {
    const { args, count, first, ids } = this;
    const answered = this.unresolved();
    const take = (reply: Buffer): void => {
      const start = (answered.next().value! - first) * ID_BYTES;
      const [id] = elementsOf(elementsOf(reply)[0]);
      if (isError(reply)) return;
      ids[start] = id === undefined ? ids.write('0', start + 1) : contentOf(id).copy(ids, start + 1, 0, ID_BYTES - 1);
    };
    for (const at of this.unresolved()) {
      const key = args.buffer.subarray(args.starts[at - count], args.ends[at - count]);
      link.request(['XREVRANGE', key, '+', '-', 'COUNT', 1], take);
    }
  }

  private *unresolved(): Generator<number, undefined> {
    for (let at = this.first; at < this.args.argc; at++)
      if (isWord(this.args, at, '$') && this.at(at) === null) yield at;
  }
}

function isWord({ buffer, ends, starts }: ReceivedCommand, at: number, word: string): boolean {
  return new Bytes(buffer, starts[at], ends[at]).is(word);
}
