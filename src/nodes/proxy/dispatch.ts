/**
 * Dispatch: the path of a parsed command through the proxy.
 *
 * Most commands have their keys in one slot and come from a client without modes. They are only counted and forwarded.
 * All others pass the checks in Redis' order, and are then queued after MULTI, or given to their handler (commands/).
 *
 * A command may be parked at several points, and then takes this path again from the start. So nothing before that
 * point may have an effect that must not be repeated.
 */
import { assert } from '../../base';
import type { User } from '../../parts/acl';
import {
  FLAG_NO_AUTH,
  FLAG_PROTECTED,
  FLAG_READONLY,
  needsAllSlots,
  NO_AUTH,
  replyName,
  type CommandArguments,
  type CommandSpec,
  READ_ONLY,
} from '../../commands';
import type { ReceivedCommand } from '../../resp';
import { DEBUG_NOT_ALLOWED, execAborted, FOR_SUBSCRIBERS, notForSubscribers } from '../../parts/sessions';
import { isAboutDatabase, patternsStayIn, placesOf } from '../../parts/places';
import type { Session } from './clients/session';
import { askAll, divide } from './commands/fan-out';
import { HANDLER_BY_ID, HANDLING_BY_NAME, type Handling } from './commands/handlers';
import { LocalCall } from './commands/local-call';
import { isWritingScript, readOnlyCall } from './discovery/replica-port';
import type { CommandHooks } from './gateway/command-hooks';
import type { ProxyNode } from './proxy-node';
import { Placement } from './routing/placement';
import { reasonFor } from './routing/plan-errors';
import {
  ALL_GROUPS,
  CROSS_SLOTS,
  FORWARD,
  INVALID_ARGUMENTS,
  LOCAL,
  REFUSED,
  SPLIT,
  WRONG_ARITY,
} from './routing/route';
import type { Backend } from './servers/backend';
import { countDeletedKeys, DELETES_KEYS, nameIfFlushing } from './servers/senders';

/** Commands that the proxy answers itself are limited, because their arguments become strings on the V8 heap. */
const LOCAL_COMMAND_BYTES_MAX = 64 * 1024 * 1024;

export class Dispatch {
  /** The hooks of a custom gateway. `review` must be called after a change. */
  hooks: CommandHooks | null = null;
  readonly placement: Placement;
  /** For a sample of the current command: the server that has got it, or the size of its reply as far as that is known. */
  replySource: Backend | number = 0;
  /** No feature is in use that looks at every command. */
  private isPlain = true;
  private readonly call: LocalCall;

  constructor(private readonly node: ProxyNode) {
    this.call = new LocalCall(node);
    this.placement = new Placement(node);
  }

  /** Must be called when such a feature is turned on or off. */
  review(): void {
    this.isPlain = this.needsNoChecks;
  }

  checkInvariants(): void {
    assert(this.isPlain === this.needsNoChecks, 'a feature that looks at every command calls `review`');
  }

  private get needsNoChecks(): boolean {
    const { clientPause, drain, fixedModes, heldSlots, localCache, replicas, requiredMiddleware, tracing } = this.node;
    return (
      this.hooks === null &&
      !requiredMiddleware.isLacking &&
      clientPause.mode === 'none' &&
      !drain.isLeaving &&
      !heldSlots.holdsDatabase &&
      fixedModes.faults.size === 0 &&
      localCache.mode === 'off' &&
      !replicas.isForAllClients &&
      !tracing.monitors.isAny
    );
  }

  handlingOf(spec: CommandSpec): Handling {
    if (!this.node.route.passes(spec)) return 'refused';
    return (
      HANDLING_BY_NAME.get(spec.name) ??
      (spec.fanout === null ? 'routed' : spec.fanout === 'by key' ? 'split' : 'all_groups')
    );
  }

  perform(session: Session, command: ReceivedCommand): void {
    const { backends, lanes, load, route, statistics } = this.node;
    const decision = route.plan(command, session.database);
    if (session.user.limitsClients && decision < WRONG_ARITY && this.isHeldByLimits(session, command)) return;
    if (lanes.separatesReaders && decision < WRONG_ARITY && !session.flow.chooseLane(route.spec, command)) return;
    if (
      decision !== FORWARD ||
      !this.isPlain ||
      !session.isPlain ||
      !isSimplyAllowed(session.user, route.spec, command)
    ) {
      session.turnTo(command);
      this.performInFull(session, decision);
      return;
    }
    session.recognise(route.spec);
    this.forward(session, backends.of(route.slot, session.lane), command);
    if (session.parkedCommand !== null) return;
    statistics.ran(route.spec.id);
    statistics.slotRequests[route.slot]++;
    if (--load.countdown <= 0) this.sample(session, route.spec, command);
  }

  /** Whether the command must wait for a limit of its user, or was refused for one. */
  private isHeldByLimits(session: Session, command: ReceivedCommand): boolean {
    const { spec } = this.node.route;
    const refusal = session.passLimits(spec, command);
    if (refusal !== null) reject(session, refusal, spec.name === 'EXEC');
    return refusal !== null || session.wait === 'rate';
  }

  /** Sends a command whose keys are in the slot of the route. */
  forward(session: Session, backend: Backend | null, command = session.command): void {
    const { route } = this.node;
    session.forward(backend, command);
    this.replySource = backend ?? 0;
    if (backend === null || session.parkedCommand !== null) return;
    if ((route.spec.flags & FLAG_READONLY) === 0) session.writtenGroups.add(backend.group.id);
    if (DELETES_KEYS[route.spec.id]) countDeletedKeys(this.node, backend, session, command.argc - 1);
  }

  /** Runs the handler of a command, which writes to `session.reply` or asks servers. */
  answer(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    this.call.begin(session, spec, args);
    this.call.run(HANDLER_BY_ID[spec.id]!);
  }

  /** Runs the current command of the session, which has passed the checks when it was queued. */
  runDeferred(session: Session): void {
    const { route } = this.node;
    const decision = route.plan(session.command, session.database);
    session.recognise(route.spec);
    this.run(session, route.spec, decision);
  }

  private performInFull(session: Session, decision: number): void {
    const { clientPause, load, route, statistics, tracing } = this.node;
    this.replySource = 0;
    if (session.transaction?.rest != null) return session.transaction.rest.proceed();
    if (session.role === 'replica' && decision < WRONG_ARITY && isWritingScript(route.spec))
      return this.perform(session, readOnlyCall(route.spec, session.command));
    if (!session.passesRaisedBarrier()) return;
    const hookError =
      decision < WRONG_ARITY && session.authenticated ? this.hooks?.before(session, route.spec) : undefined;
    if (hookError === null) decision = route.plan(session.command, session.database);
    const { spec } = route;
    if (session.replyMode === 'skipped' && session.passesBarrier()) session.setReplyMode('on');
    if (session.isWaiting) return;
    const { command, replyMode, reply } = session;
    const { errors } = reply;
    const countedErrors = statistics.errors.total;
    const refusal =
      decision >= WRONG_ARITY
        ? reasonFor(decision, route, command)
        : (hookError ?? this.refusalOf(session, spec, decision));
    if (decision <= WRONG_ARITY) session.recognise(spec);
    if (refusal !== null) reject(session, refusal, decision <= WRONG_ARITY && spec.name === 'EXEC');
    else if (!clientPause.parks(session, spec)) this.run(session, spec, decision);
    if (session.parkedCommand !== null) return;
    if (hookError !== undefined) this.hooks!.dispatched(session);
    if (replyMode === 'skip') session.noteSkipped();
    if (refusal !== null && decision <= WRONG_ARITY) statistics.rejectedCalls[spec.id]++;
    if (refusal !== null) return;
    statistics.ran(spec.id);
    if (--load.countdown <= 0) this.sample(session, spec, command);
    this.countSlots(spec, command, decision, session.database);
    if (reply.errors !== errors) {
      statistics.failedCalls[spec.id]++;
      // The handlers that data nodes use too, such as that of AUTH, only write their errors.
      if (statistics.errors.total === countedErrors) statistics.errors.count(reply.lastError);
    }
    if (session.tracker !== null) tracing.tracking.afterCommand(session, spec);
    if (session.tracker !== null && !session.hasTask) tracing.tracking.afterReply(session);
    if (tracing.monitors.isAny) tracing.monitors.show(session, spec, command);
  }

  private sample(session: Session, spec: CommandSpec, command: ReceivedCommand): void {
    const { replySource } = this;
    const { load, users } = this.node;
    // The admin user is the cluster's own tool. Otherwise an open console would be listed as the busiest client.
    if (session.user === users.adminUser) return load.skip();
    const sample = load.sample(session.actsFor ?? session, session.database, spec, command);
    if (sample === null) return;
    if (typeof replySource === 'number') sample.replyBytes = replySource;
    else replySource.measureReply(sample);
  }

  private countSlots(spec: CommandSpec, args: CommandArguments, decision: number, database: number): void {
    const { route, statistics } = this.node;
    // Scripts, blocking commands and WATCH have a handler, so their plan has no slot.
    const planned = decision === LOCAL ? route.planKeys(spec, args, CROSS_SLOTS, database) : decision;
    if (planned === FORWARD || decision === CROSS_SLOTS) statistics.slotRequests[route.slot]++;
    else if (planned === SPLIT) for (let i = 0; i < route.keys.count; i++) statistics.slotRequests[route.slots[i]]++;
  }

  /** Returns why the command may not run, or null. It must be known and have a valid number of arguments. */
  private refusalOf(session: Session, spec: CommandSpec, decision: number): string | null {
    const { access, drain, requiredMiddleware, route, settings, siblings } = this.node;
    const { command, connection } = session;
    if (!session.authenticated && (spec.flags & FLAG_NO_AUTH) === 0) return NO_AUTH;
    const lack = requiredMiddleware.refusalOf(session, spec);
    if (lack !== null) return lack;
    if (!route.passes(spec) && !this.maySwap(session, spec)) return reasonFor(decision, route, command);
    if ((spec.flags & FLAG_PROTECTED) !== 0) {
      const permission = settings.values['enable-debug-command'];
      if (permission === 'no' || (permission === 'local' && !connection.isLocal)) return DEBUG_NOT_ALLOWED;
    }
    const isHuge = command.commandEnd - command.commandStart > LOCAL_COMMAND_BYTES_MAX;
    if (isHuge && this.handlingOf(spec) === 'local' && spec.name !== 'ECHO')
      return 'ERR the arguments of this command are too long';
    const denial = access.reasonAgainst(session, spec, command);
    if (denial !== null) return `NOPERM ${denial}`;
    if (session.role === 'replica' && spec.isWrite) return READ_ONLY;
    if (session.isSubscriber && session.reply.protocol === 2 && !FOR_SUBSCRIBERS.test(spec.name))
      return notForSubscribers(replyName(spec));
    const redirection = drain.isLeaving && decision === FORWARD ? siblings.redirection(session, spec) : null;
    return redirection ?? hiddenAccessOf(this.node, session, spec) ?? this.misplacementOf(session, spec, decision);
  }

  /** Whether the command is a SWAPDB that one server may be able to run. */
  private maySwap({ command, database }: Session, spec: CommandSpec): boolean {
    const { node, placement } = this;
    if (spec.name !== 'SWAPDB') return false;
    const places = placesOf(node.route.rules, database, spec, command);
    return placement.isOneGroup || places.some((place) => placement.isWhole(place.database));
  }

  /** A transaction judges its commands itself, because it may select another database. */
  private misplacementOf(session: Session, spec: CommandSpec, decision: number): string | null {
    const { node, placement } = this;
    const { command, database, transaction } = session;
    if (transaction !== null) return null;
    const fault = placement.faultOf(database);
    if (fault !== null && usesDatabase(spec)) return fault;
    if (!hasSeveralPlaces(spec, decision)) return null;
    return placement.refusalOf(spec, placesOf(node.route.rules, database, spec, command));
  }

  /** Sends a command whose places may be used together. */
  private forwardByPlaces(session: Session, spec: CommandSpec): void {
    const { command, database, lane } = session;
    const places = placesOf(this.node.route.rules, database, spec, command);
    const server = this.placement.serverOf(places, database, lane);
    if (server?.takesCommands === true) nameIfFlushing(this.node, server, session, spec, command);
    this.forward(session, server);
  }

  private run(session: Session, spec: CommandSpec, decision: number): void {
    const { node } = this;
    const { localCache, replicas, route, tracing } = node;
    if (session.transaction?.queues(spec) === true) return session.transaction.queue(spec);
    const held = node.backends.held(session.reply.protocol);
    if (held !== null && (needsAllSlots(spec) || (node.backends.isChanging(session.database) && usesDatabase(spec))))
      return session.forward(held, session.command);
    if (localCache.mode !== 'off' && localCache.intercepts(session, spec, decision)) return;
    if (!replicas.keepsOrder(session, spec, decision)) return;
    if (session.tracker !== null) tracing.tracking.beforeRead(session, spec, session.command);
    if (decision === FORWARD) return this.forward(session, replicas.serverFor(session, route.slot));
    // The cursors of SCAN must name the group, and a user may have to get fewer keys than the server lists.
    const needsHandler = spec.name === 'SCAN' || (spec.name === 'KEYS' && !session.user.seesAllKeys);
    const isForHome = this.placement.isWhole(session.database) && isAboutDatabase(spec) && !needsHandler;
    if (isForHome || hasSeveralPlaces(spec, decision)) return this.forwardByPlaces(session, spec);
    // The keys cannot be found. Any server words the error better than the proxy could.
    if (decision === INVALID_ARGUMENTS || decision === REFUSED)
      return session.forward(node.backends.any(session.lane), session.command);
    session.endRun();
    if (decision === SPLIT) return divide(session, node);
    if (decision === ALL_GROUPS) return askAll(session, node, spec.merge!);
    session.beginReply();
    this.answer(session, spec, session.command);
    session.endReply();
  }
}

function hasSeveralPlaces({ name }: CommandSpec, decision: number): boolean {
  return decision === CROSS_SLOTS || name === 'SWAPDB';
}

function usesDatabase(spec: CommandSpec): boolean {
  return spec.firstKey > 0 || spec.movableKeys || isAboutDatabase(spec);
}

/** SORT, which has movable keys, needs a further check. */
function isSimplyAllowed(user: User, spec: CommandSpec, args: CommandArguments): boolean {
  return user.isUnrestricted || (!spec.movableKeys && user.allows(spec, args));
}

function reject(session: Session, error: string, isExec: boolean): void {
  if (isExec) session.endTransaction();
  if (session.transaction !== null) session.transaction.isFailed = true;
  session.refuse(isExec ? execAborted(error) : error);
}

const PATTERNS_DENIED = 'ERR BY and GET options of SORT denied due to insufficient ACL permissions.';

/**
 * SORT can reach more keys than its arguments name. A server checks that access against its own user, which is the
 * proxy's. So this returns an error if the command could bypass the rules of the client's user, and else null.
 */
function hiddenAccessOf({ route }: ProxyNode, { command, user }: Session, spec: CommandSpec): string | null {
  if (user.isUnrestricted) return null;
  // No pattern stays in a slot that does not exist.
  const hasPatterns = spec.declaration.proxy === 'key patterns' && !patternsStayIn(route.rules, command, -1);
  return hasPatterns && !user.mayReadAllKeysWith(spec, command) ? PATTERNS_DENIED : null;
}
