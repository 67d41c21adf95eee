/**
 * Blocking commands. Each waits on a pinned connection.
 *
 * If the server has certainly unblocked or refused the command, it is sent again with the time that is left. If the
 * connection is lost, a write may have taken an element, so it is sent again only if the next master says that it has not.
 * An element that arrives for a client that has just disconnected is put back.
 */
import { ascii, Bytes, EMPTY_BUFFER, isFailpointOn, stringOfBytes } from '../../base';
import { timeoutMsOf, timeoutMsOfSeconds, type CommandSpec } from '../../commands';
import { BatchedCommand, replyTypes, type CommandArgument, type ReceivedCommand } from '../../resp';
import type { Group } from '../../slots';
import type { BlockingTask, Session } from '../clients/session';
import { argumentsOf } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import { blockTimeoutAt } from '../routing/argument-checks';
import { keyNamesOf } from '../routing/command-facts';
import { placesOf, type Place } from '../routing/places';
import { groupBitOf, mayHaveFailedOver } from '../servers/backend';
import { afterAwake } from '../servers/patience';
import type { Locator, PinnedLink } from '../servers/pinned-pool';
import { contentOf, elementsOf, errorLine, errorTextOf, isError, isNull } from '../servers/replies';
import { mayPass, NOT_RUN, RETRY_AFTER_MS } from '../servers/retries';
import type { LocalCall } from './local-call';

/** How long the reply for a client that has disconnected is awaited. */
const ABANDONED_MS_MAX = 1000;
/** To undo a pop, only the name of the command, a number and LEFT are read. */
const WORD_BYTES_MAX = 16;

export function block(call: LocalCall): void {
  const { args, node, session, spec } = call;
  const master = call.masterOfKeys();
  if (master === null) return;
  const isStream = spec.family === 'stream';
  const timeoutAt = isStream ? blockTimeoutAt(args) : spec.name.endsWith('MPOP') ? 1 : args.argc - 1;
  if (timeoutAt === 0) return node.dispatch.forward(session, master);
  if (!session.passesBarrier()) return;
  // The server reports an invalid timeout.
  const timeoutMs =
    Number((isStream ? timeoutMsOf : timeoutMsOfSeconds)(call.arg(timeoutAt), node.world.clock.wallMs())) || Infinity;
  const command = new BlockedCommand(call, timeoutAt, node.beginTurn() + timeoutMs);
  session.beginTask(command);
  command.attempt();
}

class BlockedCommand implements BlockingTask {
  private readonly node: ProxyNode;
  private readonly session: Session;
  private readonly spec: CommandSpec;
  private readonly args: ReceivedCommand;
  private readonly words: Uint8Array[];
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
    private readonly timeoutAt: number,
    private readonly untilMs: number,
  ) {
    ({ node: this.node, session: this.session, spec: this.spec } = call);
    this.args = BatchedCommand.copyOf(call.args);
    this.words = argumentsOf(this.args);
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

  attempt(): void {
    const { node, session } = this;
    node.pinned.acquire(session, this.locate, (link) => {
      if (session.blocked !== this) return typeof link === 'string' || node.pinned.release(link);
      return typeof link === 'string' ? session.endTask(this.lost?.error ?? errorLine(link)) : this.send(link);
    });
  }

  unblock(error: string | null): void {
    this.unblocked = { error };
    if (this.link === null) this.endWithoutData();
    else this.node.pinned.retire(this.link);
  }

  abandon(): void {
    const { link } = this;
    link?.finish();
    afterAwake(this.node.world.timers, ABANDONED_MS_MAX, () => link?.close());
  }

  private send(link: PinnedLink): void {
    const { lost, node, spec, words } = this;
    if (lost !== null && (link.group.id !== lost.absentIn.id || link.group.epoch !== lost.absentIn.epoch)) {
      node.pinned.release(link);
      return this.session.endTask(lost.error);
    }
    if (this.attempts++ > 0 && this.untilMs < Infinity) {
      // Some versions of Redis round 0.001 s down to 0, which means no timeout.
      const leftMs = Math.max(2, Math.ceil(this.untilMs - this.node.beginTurn()));
      words[this.timeoutAt] = ascii(String(spec.family === 'stream' ? leftMs : leftMs / 1000));
    }
    if (spec.name === 'XREAD') this.resolveLastIds(link);
    this.link = link;
    link.isBlocked = true;
    if (spec.isWrite) node.retries.write(link, words, (reply, absentIn) => this.answered(link, reply, absentIn));
    else link.request(words, (reply) => this.answered(link, reply, null));
  }

  /** Replaces each `$` for later attempts, which would otherwise miss the entries in between. */
  private resolveLastIds(link: PinnedLink): void {
    const keys = keyNamesOf(this.spec, this.args);
    for (const [i, key] of keys.entries()) {
      const at = this.words.length - keys.length + i;
      if (!new Bytes(this.words[at]).is('$')) continue;
      link.request(['XREVRANGE', ascii(key), '+', '-', 'COUNT', 1], (reply) => {
        const [id] = elementsOf(elementsOf(reply)[0]);
        if (!isError(reply)) this.words[at] = id === undefined ? ascii('0') : contentOf(id);
      });
    }
  }

  private answered(link: PinnedLink, reply: Buffer, absentIn: Group | null): void {
    const { node, session } = this;
    const error = errorTextOf(reply);
    if (!NOT_RUN.test(error)) this.lost = absentIn === null ? null : { absentIn, error: reply };
    this.refusals = error !== '' && !link.isClosed ? this.refusals + 1 : 0;
    const mayRepeat =
      absentIn !== null ||
      (link.isClosed && (!this.spec.isWrite || NOT_RUN.test(error) || isFailpointOn('blocked-write-repeated'))) ||
      (link.isRetired && isNull(reply)) ||
      mayPass(node, error, this.refusals);
    this.link = null;
    if (session.isClosed) {
      link.close();
      return restorePopped(node, this.places, session, this.words, reply);
    }
    node.pinned.release(link);
    if (!mayRepeat) {
      if (this.spec.isWrite && !isNull(reply)) this.noteWrite(link);
      session.endTask(reply);
      node.tracing.tracking.afterPinned(session, this.spec, this.args);
    } else if (this.unblocked !== null || node.beginTurn() >= this.untilMs) {
      this.endWithoutData();
    } else {
      node.world.timers.after(RETRY_AFTER_MS, () => this.attempt());
    }
  }

  private noteWrite({ group }: PinnedLink): void {
    const { node, session } = this;
    session.writtenGroups |= groupBitOf(group.id);
    if (mayHaveFailedOver(group, node.router.view.group(group.id))) session.lostGroups |= groupBitOf(group.id);
  }

  private endWithoutData(): void {
    const error = this.unblocked?.error ?? null;
    // A client that is drained has not timed out. It sends the command again over its next connection.
    if (this.session.closing) return this.session.endTask(EMPTY_BUFFER);
    this.session.endTask((reply) => (error === null ? reply.nullArray() : reply.error(error)));
  }
}

/**
 * Puts back what a blocking command has popped for a client that disconnected before it could get the reply.
 *
 * BLMOVE and XREADGROUP need nothing: their elements are still in the other list, or pending.
 * @param words of the command
 */
function restorePopped(
  node: ProxyNode,
  places: readonly Place[],
  { database, reply: { protocol } }: Session,
  words: readonly Uint8Array[],
  reply: Uint8Array,
): void {
  const inverse = inverseOf(
    words.map((word) => stringOfBytes(word.subarray(0, WORD_BYTES_MAX)).toUpperCase()),
    elementsOf(reply),
  );
  if (inverse === null) return;
  const key = contentOf(elementsOf(reply)[0]);
  const own = places.filter(({ at }) => key.equals(words[at]));
  const report = (reason: string): void =>
    node.world.log('warning', `An element that was popped for a client that has left is lost: ${reason}`);
  const send = (): void => {
    const master = node.dispatch.placement.serverOf(own, database, protocol);
    if (master?.isReady === true) {
      master.begin(database);
      master.request(inverse, (result) => isError(result) && report(errorTextOf(result)));
    } else if (master?.isParking === true) {
      master.commandWaits();
      node.world.timers.after(RETRY_AFTER_MS, send);
    } else {
      report(master?.refusal() ?? node.noOwner);
    }
  };
  send();
}

function inverseOf(words: readonly string[], [key, ...popped]: readonly Uint8Array[]): CommandArgument[] | null {
  const [name, , keyCount] = words;
  if (popped.length === 0 || !/POP(?:MIN|MAX)?$/.test(name)) return null;
  // In reverse order, a score comes before its member.
  const values = leavesOf(popped).reverse();
  if (name.startsWith('BZ')) return ['ZADD', contentOf(key), 'NX', ...values];
  const isLeft = name === 'BLMPOP' ? words[3 + Number(keyCount)] === 'LEFT' : name === 'BLPOP';
  return [isLeft ? 'LPUSH' : 'RPUSH', contentOf(key), ...values];
}

function leavesOf(replies: readonly Uint8Array[]): Buffer[] {
  const open = (reply: Uint8Array): Uint8Array[] => (reply[0] === replyTypes.ARRAY ? elementsOf(reply) : [reply]);
  return replies.flatMap(open).flatMap(open).map(contentOf);
}
