/**
 * Dispatch: the only path from a parsed command to its handler.
 *
 * Commands of clients, of a file that is loaded, and of the master's stream all take this path. The checks come in
 * Redis' order: the command exists, arity, permission, authentication, ACL, redirection, state of the node, slot, memory. A command that
 * passes runs, or is queued after MULTI. EXEC runs the queued commands after only the check of the ACL. Commands from a
 * file or from the master (`replay`, see replay.ts) passed them where they first ran.
 *
 * Only this class appends commands to the journal. A command that changed something propagates itself, unless its
 * handler has propagated something else (`Call.propagate`). Everything that one call of `perform` propagates is one
 * unit of the stream: for EXEC, that is the whole transaction, and for EVAL all writes of the script.
 *
 * After a command that changed a key, blocked commands that wait for that key run. BackgroundTasks describes what else
 * runs between two commands.
 */
import { assert, isFailpointOn } from '../../base';
import type { Parked } from '../../parts/call';
import {
  commands,
  FLAG_DENYOOM,
  FLAG_FAST,
  FLAG_MAY_REPLICATE,
  FLAG_NO_AUTH,
  FLAG_NO_MULTI,
  FLAG_PROTECTED,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  errorReplyFor,
  LimitReached,
  NO_AUTH,
  replyName,
  unknownCommand,
  unknownSubcommand,
  unknownSubcommandOrArity,
  wrongArity,
  type CommandArguments,
  type CommandSpec,
  READ_ONLY,
} from '../../commands';
import type { ReceivedCommand } from '../../resp';
import {
  DEBUG_NOT_ALLOWED,
  execAborted,
  FOR_SUBSCRIBERS,
  NOT_IN_TRANSACTION,
  notForSubscribers,
} from '../../parts/sessions';
import { MONITOR_CLIENT_NAME } from '../../parts/views';
import { notingLibraries } from './control/local-overrides';
import { isDirectClient } from './control/rights';
import type { DataNode } from './data-node';
import { topologyRefusalOf } from './cluster-clients/handlers';
import { KEYSPACE_OF_REPLICA, OUT_OF_MEMORY, RULES_CHANGED } from './error-replies';
import { handlers } from './handlers';
import { takeNote } from './moves/notes';
import { NodeCall, type NodeHandler } from './node-call';
import { SUPERUSER } from './replay';
import { notingTakes } from './replies/held-takes';
import { REPLY_OFF, TURN_OUTPUT_BYTES_UNCHECKED, type Session } from './session';
import { RenamedCommands } from './settings/renamed-commands';
import type { Transaction } from './transaction';

const TOUCHES_KEYS = FLAG_WRITE | FLAG_READONLY | FLAG_MAY_REPLICATE;
/** The keys that these commands find expired are unrelated, so their DELs need no MULTI. */
const FINDS_ANY_KEYS = commands.all.map(({ name }) => name === 'SCAN' || name === 'RANDOMKEY');
const LISTS_KEYS: ReadonlySet<string> = new Set(['DBSIZE', 'KEYS', 'RANDOMKEY', 'SCAN']);
/** In place of the position of a reply: no replica had to confirm writes when the command began. */
const NO_QUORUM = -1;

export type Interceptor = (spec: CommandSpec, args: CommandArguments, client: { kill(): void }) => string | null;

export class Dispatch {
  /** Returns an error with which the command of a client is refused, or null. For faults in tests. */
  interceptor: Interceptor | null = null;
  readonly renames: RenamedCommands | null;
  private isInHandler = false;
  private readonly call: NodeCall;
  private readonly handlerOf: (NodeHandler | null)[];
  private readonly compression: DataNode['keyspace']['compression'];
  private readonly nowMs: () => number;
  private readonly load: DataNode['tracing']['load'];

  constructor(private readonly node: DataNode) {
    const renames = node.settings.values['rename-command'];
    this.renames = renames.length === 0 ? null : new RenamedCommands(renames, node.controlPlane !== null);
    this.call = new NodeCall(node);
    this.compression = node.keyspace.compression;
    this.load = node.tracing.load;
    this.nowMs = node.world.clock.monotonicMs;
    this.handlerOf = commands.all.map((spec) => handlerFor(spec));
  }

  /** The client whose command is running, or ran last. */
  get lastSession(): Session | undefined {
    return this.call.session;
  }

  /** The command of a client whose handler is running, so that an error that is thrown becomes its reply. */
  get runningCall(): NodeCall | null {
    return this.isInHandler && !this.call.isReplay ? this.call : null;
  }

  /** From now on this step runs before and after each handler. A node that needs none pays nothing for it. */
  surroundHandlers(step: () => void): void {
    for (const [id, handler] of this.handlerOf.entries()) {
      if (handler === null) continue;
      this.handlerOf[id] = (call) => {
        step();
        try {
          handler(call);
        } finally {
          step();
        }
      };
    }
  }

  /** Finds the command and checks its arity. Returns null after an error reply. */
  resolve(session: Session, args: CommandArguments): CommandSpec | null {
    let root = commands.find(args.buffer, args.starts[0], args.ends[0]);
    // Files and masters may use the original names.
    if (this.renames !== null && (root === null || session.user !== SUPERUSER)) root = this.renames.find(root, args);
    let spec = root;
    if (root !== null && root.subcommands !== null && args.argc > 1) {
      spec = root.subcommands.find(args.buffer, args.starts[1], args.ends[1]);
    }
    if (spec !== null && args.argc >= spec.argcMin && args.argc <= spec.argcMax) return spec;
    this.reject(session, spec, this.reasonAgainst(session, root, spec, args));
    return null;
  }

  /**
   * Why `args` are invalid. `root` is the command that the first word names, `spec` the subcommand, if there is one.
   */
  private reasonAgainst(
    session: Session,
    root: CommandSpec | null,
    spec: CommandSpec | null,
    args: CommandArguments,
  ): string {
    if (root === null) return unknownCommand(args);
    if (root.family === 'module' && root.container !== null)
      return spec === null ? `ERR unknown subcommand - try \`${root.name} HELP\`` : wrongArity(replyName(root));
    if (root.container?.hidesSubcommands === true && args.argc > 1) {
      return this.mayDebug(session) ? unknownSubcommandOrArity(args, root.name) : DEBUG_NOT_ALLOWED;
    }
    if (spec !== null) return wrongArity(replyName(spec));
    const isOfTopology = root.name === 'CLUSTER' && this.node.clusterClients !== null;
    return (isOfTopology ? topologyRefusalOf(args) : null) ?? unknownSubcommand(args, root.name);
  }

  private mayDebug(session: Session): boolean {
    return session.isPermitted(this.node.settings.values['enable-debug-command']);
  }

  /** Runs or queues a command of a client, or replies why it is refused. */
  execute(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    const { node } = this;
    const { transaction } = session;
    if (session.isApplication && --this.load.countdown <= 0) return this.executeSampled(session, spec, args);
    if (this.renames !== null) args = this.renames.original(args) ?? args;
    if ((spec.flags & FLAG_PROTECTED) !== 0 && !this.mayDebug(session)) {
      this.reject(session, spec, DEBUG_NOT_ALLOWED);
      return;
    }
    if (!session.authenticated && (spec.flags & FLAG_NO_AUTH) === 0) {
      this.reject(session, spec, NO_AUTH);
      return;
    }
    if (transaction !== null && (spec.flags & FLAG_NO_MULTI) !== 0) {
      this.reject(session, spec, NOT_IN_TRANSACTION);
      return;
    }
    const injected =
      this.interceptor === null || session.isReplica || session.name === MONITOR_CLIENT_NAME
        ? null
        : this.interceptor(spec, args, session);
    if (injected !== null) return this.reject(session, spec, injected);
    if (!session.user.allows(spec, args) && this.isDenied(session, spec, args)) return;
    if (session.subscriptions !== null && session.reply.protocol === 2 && !FOR_SUBSCRIBERS.test(spec.name)) {
      this.reject(session, spec, notForSubscribers(replyName(spec)));
      return;
    }
    if ((session.isReplica || session.isMonitor) && (spec.flags & TOUCHES_KEYS) !== 0) {
      this.reject(session, spec, KEYSPACE_OF_REPLICA);
      return;
    }
    if (node.clusterClients !== null && session.isApplication && this.isRedirected(session, spec, args)) return;
    if (session.isAtDirectPort && this.endsAtDirectPort(session, spec, args)) return;
    const flags = (spec.flags & FLAG_RUNS_SCRIPT) === 0 ? spec.flags : this.prepareForScript(session, spec, args);
    if (node.gate !== null) {
      if (session.isAtDirectPort) node.directPort!.dismissals.noteCommand(session, spec, flags);
      const refusal = node.gate.reasonAgainst(spec, transaction, flags);
      if (refusal !== null) {
        this.reject(session, spec, session.followsRedirects ? this.asRedirect(refusal) : refusal);
        return;
      }
    }
    if (session.routedVersion !== null && session.routedVersion < node.proxySessions.versionMin) {
      const refusal = node.proxySessions.reasonAgainst(session, spec);
      if (refusal !== null) return this.reject(session, spec, refusal);
    }
    if (node.slotGate !== null && node.slotGate.hasObstacle && this.isMisplaced(session, spec, args)) return;
    const needsMemory = transaction === null ? (flags & FLAG_DENYOOM) !== 0 : transaction.needsMemory(spec);
    const shortage = needsMemory ? this.shortageFor(session, spec, args) : null;
    if (shortage !== null) return this.reject(session, spec, shortage);
    if ((spec.flags & FLAG_RUNS_SCRIPT) !== 0 && session.scriptLimit !== null && this.isOutOfTurn(session, spec))
      return;
    const handler = this.handlerOf[spec.id];
    if (handler === null) {
      this.reject(session, spec, wrongArity(replyName(spec)));
      return;
    }
    if (transaction !== null && transaction.queues(spec)) {
      session.queue(transaction, spec, args, flags);
      return;
    }
    this.perform(session, spec, handler, args);
    if (node.blocking.isAnyReady && !node.suspension.isActive) this.serveBlocked();
  }

  private executeSampled(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    const { load, node } = this;
    const { database, repliedBytes } = session;
    const isCounted = node.controlPlane === null || isDirectClient(node, session);
    const sample = isCounted ? load.sample(session, database.index, spec, args) : null;
    if (!isCounted) load.skip();
    // The next call decrements it again for the same command.
    load.countdown++;
    this.execute(session, spec, args);
    if (sample !== null) sample.replyBytes = Math.max(0, session.repliedBytes - repliedBytes);
  }

  /** A replica names its master instead of refusing a write, as in Valkey. */
  private asRedirect(refusal: string): string {
    const { master } = this.node.replication;
    return refusal === READ_ONLY && master !== null ? `REDIRECT ${master.host}:${master.port}` : refusal;
  }

  private serveBlocked(): void {
    const { blocking, clock, keyspace } = this.node;
    // A key may have expired during the command that created it.
    keyspace.setTime(clock.wallMs());
    blocking.serve();
  }

  /**
   * Refuses a command that the client's user may not run. Queued and blocked commands are checked again when they run.
   */
  private isDenied(session: Session, spec: CommandSpec, args: ReceivedCommand, prefix = 'NOPERM'): boolean {
    const reason = this.node.access.reasonAgainst(session, spec, args);
    if (reason !== null) this.reject(session, spec, `${prefix} ${reason}`);
    return reason !== null;
  }

  /** A client of Redis Cluster must see the code of the error, also for EXEC. */
  private isRedirected(session: Session, spec: CommandSpec, args: ReceivedCommand): boolean {
    const reason = this.node.clusterClients!.reasonAgainst(session, spec, args);
    if (reason !== null) this.reject(session, spec, reason, true);
    return reason !== null;
  }

  private endsAtDirectPort(session: Session, spec: CommandSpec, args: ReceivedCommand): boolean {
    const port = this.node.directPort!;
    if (session.isDismissed) return port.dismissals.answersWatcher(session, spec);
    const reason = port.reasonAgainst(session, spec, args);
    if (reason !== null) this.reject(session, spec, reason);
    return reason !== null;
  }

  /** Refuses a command for a slot that is moving, or is not of this group. */
  private isMisplaced(session: Session, spec: CommandSpec, args: ReceivedCommand): boolean {
    const reason = this.node.slotGate?.reasonAgainst(session, spec, args) ?? null;
    if (reason !== null) this.reject(session, spec, reason);
    return reason !== null;
  }

  /** Evicts keys if necessary. Returns the error reply to a command that needs memory, or null if it may run. */
  private shortageFor({ database, transaction }: Session, spec: CommandSpec, args: ReceivedCommand): string | null {
    const { memory, quotas } = this.node;
    if (quotas === null) return memory.refusal(args);
    const shortage = quotas.guard.refusal(database, spec, args, transaction) ?? memory.refusal(args);
    return this.mayOverdraw(shortage, spec, args) ? null : shortage;
  }

  private mayOverdraw(shortage: string | null, spec: CommandSpec, args: ReceivedCommand): boolean {
    const { memory, quotas } = this.node;
    return shortage === OUT_OF_MEMORY && !memory.account.isFull && quotas?.guard.mayOverdraw(spec, args) === true;
  }

  /** Refuses a tenant's script, or a transaction with one, if others must have a turn first. */
  private isOutOfTurn(session: Session, spec: CommandSpec): boolean {
    const { scripting } = this.node;
    const { scriptLimit, transaction } = session;
    const isExec = spec.name === 'EXEC';
    const flags = transaction === null ? (isExec ? 0 : spec.flags) : isExec ? transaction.flags : 0;
    if ((flags & FLAG_RUNS_SCRIPT) === 0) return false;
    const refusal = scripting.runner.turns.refusalOf(scriptLimit!);
    if (refusal !== null) this.reject(session, spec, refusal);
    return refusal !== null;
  }

  /** Evicts keys, because a script cannot. Returns the flags by which the command must be checked. */
  private prepareForScript({ database, transaction }: Session, spec: CommandSpec, args: ReceivedCommand): number {
    const { node } = this;
    const isExec = spec.name === 'EXEC';
    if (node.suspension.isActive || (isExec && ((transaction?.flags ?? 0) & FLAG_RUNS_SCRIPT) === 0)) return spec.flags;
    node.quotas?.guard.beforeScript(database, spec, args);
    const shortage = node.memory.refusal();
    const isOutOfMemory = shortage !== null && !this.mayOverdraw(shortage, spec, args);
    node.scripting.runner.bridge.isOutOfMemory = isOutOfMemory;
    const isChecked = isOutOfMemory || node.gate !== null || transaction !== null;
    return isChecked && !isExec ? node.scripting.flagsOf(spec, args) : spec.flags;
  }

  /** Runs or queues a command of a file or of the master's stream. It is not checked again, and never blocks. */
  replay(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    const { transaction } = session;
    const handler = this.handlerOf[spec.id];
    if (handler === null) {
      this.reject(session, spec, wrongArity(replyName(spec)));
    } else if (transaction !== null && transaction.queues(spec)) {
      transaction.add(spec, args);
    } else {
      this.call.mayBlock = false;
      this.call.isReplay = true;
      this.perform(session, spec, handler, args);
      this.call.mayBlock = true;
      this.call.isReplay = false;
    }
  }

  /**
   * Runs the queued commands for EXEC, even if one of them closes the client. If a script is suspended, Suspension
   * calls this again for the rest.
   */
  runQueued(session: Session, { queue }: Transaction): void {
    const { node } = this;
    const { out, reply } = session;
    const { errors } = reply;
    for (let spec; !session.isSuspended && (spec = queue.shift()) !== null;) {
      // A CLIENT REPLY OFF or CLIENT KILL in the queue applies to the replies after it.
      if (session.replyMode === REPLY_OFF || session.closing) reply.out = node.discardedReplies;
      const excess = this.call.isReplay ? null : node.quotas?.guard.refusalWithin(spec, queue.args, 'transaction');
      if (excess != null) this.reject(session, spec, excess);
      else if (!this.isDenied(session, spec, queue.args, RULES_CHANGED)) this.executeNested(session, spec, queue.args);
      node.discardedReplies.clear();
      if (reply.out === out && out.length > TURN_OUTPUT_BYTES_UNCHECKED) node.checkOutputLimit(session);
    }
    // The queued commands have already counted their errors. They are not errors of EXEC.
    reply.errors = errors;
  }

  executeForScript(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    this.call.isInScript = true;
    this.executeNested(session, spec, args);
    this.call.isInScript = false;
  }

  /** Runs a command within another one, or for the embedding program. It is not checked, and never blocks. */
  executeNested(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    const { mayBlock } = this.call;
    this.call.mayBlock = false;
    this.perform(session, spec, this.handlerOf[spec.id]!, args);
    this.call.mayBlock = mayBlock;
  }

  /** Runs a blocked command again. If it blocks again, `session.parked` is still set afterwards. */
  retry(session: Session, parked: Parked): void {
    const { spec, args } = parked;
    this.node.pushes.flush();
    if (this.isDenied(session, spec, args) || this.isMisplaced(session, spec, args)) return;
    const shortage = (spec.flags & FLAG_DENYOOM) === 0 ? null : this.shortageFor(session, spec, args);
    if (shortage !== null) return this.reject(session, spec, shortage);
    this.call.retried = parked;
    this.perform(session, spec, this.handlerOf[spec.id]!, args);
    this.call.retried = null;
  }

  private perform(session: Session, spec: CommandSpec, handler: NodeHandler, args: ReceivedCommand): void {
    const { node } = this;
    const { reply } = session;
    const errorsBefore = reply.errors;
    const changesBefore = node.changes;
    const { journal, downgrader, quorum } = node;
    const { isActive } = journal;
    const journalBefore = isActive ? journal.offset : 0;
    const { lastWriteOffset } = session;
    const repliesBefore = quorum === null ? NO_QUORUM : session.repliedBytes;
    if (isActive) {
      journal.beginUnit();
      downgrader?.begin(spec);
      this.call.propagatesItself = true;
    }
    this.call.begin(session, spec, args);
    if (node.tracing.isActive) this.runTraced(session, spec, handler, args);
    else if (args.argc <= spec.briefArgcMax) this.runBrief(session, spec, handler, args);
    else this.runTimed(session, spec, handler, args);
    if (node.controlPlane !== null && (spec.flags & FLAG_WRITE) !== 0) session.holdReplies().awaitsLease = true;
    if (reply.errors !== errorsBefore) {
      node.statistics.failedCalls[spec.id]++;
      node.statistics.errors.count(reply.lastError);
    }
    if (isActive) {
      const hasChanged = node.changes !== changesBefore && spec.effect !== 'never';
      if (hasChanged && this.call.propagatesItself) this.propagateUnchanged(session, spec, args);
      downgrader?.end();
      const hasPropagated = journal.offset !== journalBefore && (spec.flags & FLAG_WRITE) !== 0;
      journal.endUnit(!FINDS_ANY_KEYS[spec.id]);
      // EXEC and EVAL are not writes by their own flags. A changed `lastWriteOffset` shows that a command in them wrote.
      // SLOTCACHE WRITTEN changes it only for WAIT.
      const hasWritten =
        hasPropagated || (session.lastWriteOffset !== lastWriteOffset && spec.name !== 'SLOTCACHE WRITTEN');
      if (!this.call.isReplay) {
        if (hasPropagated) quorum?.keys.addCommand(spec, args, journal.offset);
        if (hasWritten) this.holdReply(session, repliesBefore);
        else if (quorum !== null && quorum.keys.hasAny) this.holdIfUnconfirmed(session, spec, args, repliesBefore);
        if (node.heldTakes.open !== null && !journal.isInUnit)
          node.heldTakes.close(session, repliesBefore, node.changes - changesBefore);
      }
    }
    if (this.compression.isListening) this.compression.afterCommand();
  }

  private runBrief(session: Session, spec: CommandSpec, handler: NodeHandler, args: ReceivedCommand): void {
    const { statistics } = this.node;
    this.run(handler, session);
    if (this.call.isTimedAlone) this.endTimed(session, spec, args, statistics.measuredMs);
    else if (session.parked === null) statistics.ranBriefly(spec, this.nowMs);
  }

  private runTimed(session: Session, spec: CommandSpec, handler: NodeHandler, args: ReceivedCommand): void {
    const startMs = this.node.statistics.beginTimed(this.nowMs);
    this.run(handler, session);
    this.endTimed(session, spec, args, startMs);
  }

  private endTimed(session: Session, spec: CommandSpec, args: ReceivedCommand, startMs: number): void {
    const { statistics } = this.node;
    const { latency, slowLog } = this.node.tracing;
    this.call.isTimedAlone = false;
    const endMs = this.nowMs();
    statistics.ranTimed(spec, startMs, endMs, session.parked === null);
    latency.observe((spec.flags & FLAG_FAST) === 0 ? 'command' : 'fast-command', endMs - startMs);
    if (endMs - startMs < slowLog.thresholdMs && !session.isSuspended) return;
    // The time of a command in a script or a file includes the work before it.
    if (!this.call.isInScript && (!this.call.isReplay || session.isFromMaster))
      slowLog.record(session, spec, args, startMs, endMs);
  }

  private runTraced(session: Session, spec: CommandSpec, handler: NodeHandler, args: ReceivedCommand): void {
    const { tracing } = this.node;
    tracing.before(this.call, session, spec, args);
    if (args.argc <= spec.briefArgcMax && !tracing.timesAllCommands) this.runBrief(session, spec, handler, args);
    else this.runTimed(session, spec, handler, args);
    tracing.after(this.call, session, spec, args);
  }

  /** Lets the reply to a write, from this position of the session's output on, wait for the disk and for replicas. */
  holdReply(session: Session, replyStart: number): void {
    const { diskHold, journal, quorum } = this.node;
    session.lastWriteOffset = journal.offset;
    diskHold.add(session);
    if (replyStart === NO_QUORUM || journal.isInUnit || session.isSuspended) return;
    session.seenOffset = 0;
    quorum?.hold(session, replyStart, journal.offset);
  }

  /** The reply to a blocked command that has timed out says that its keys are empty. */
  timedOut(session: Session, { args, spec }: Parked, replyStart: number): void {
    const { quorum } = this.node;
    if (quorum?.keys.hasAny !== true) return;
    this.holdUntil(session, replyStart, quorum.keys.offsetOf(spec, args));
  }

  /** The commands of a script or a transaction add up, and its reply waits for the last write that any has seen. */
  private holdIfUnconfirmed(session: Session, spec: CommandSpec, args: CommandArguments, replyStart: number): void {
    const { journal, quorum } = this.node;
    if (quorum === null) return;
    const offset = Math.max(session.seenOffset, quorum.keys.offsetOf(spec, args));
    const isNested = journal.isInUnit || session.isSuspended;
    session.seenOffset = isNested ? offset : 0;
    if (!isNested) this.holdUntil(session, replyStart, offset);
  }

  /** Lets a reply that has changed nothing wait until the write at this offset is confirmed. */
  holdUntil(session: Session, replyStart: number, offset: number): void {
    const { controlPlane, journal, quorum } = this.node;
    if (quorum === null || offset <= quorum.confirmedOffset || isFailpointOn('unconfirmed-write-shown')) return;
    // A confirmation that comes after the end of the lease is too late for the failover.
    if (controlPlane !== null) session.holdReplies().awaitsLease = true;
    quorum.hold(session, replyStart, Math.min(offset, journal.offset));
  }

  private propagateUnchanged(session: Session, spec: CommandSpec, args: ReceivedCommand): void {
    assert(
      spec.isInRedis || spec.family === 'module',
      'the handler of a write that Redis does not have must propagate other commands',
    );
    this.node.journal.append(session.database.index, args);
  }

  /** If a command reaches a limit, the process continues and the client gets an error. */
  private run(handler: NodeHandler, session: Session): void {
    const written = session.out.length;
    const { out } = session.reply;
    try {
      this.isInHandler = true;
      handler(this.call);
      this.isInHandler = false;
    } catch (error) {
      this.isInHandler = false;
      const text = errorReplyFor(error);
      if (text === null) throw error;
      // The handler may have redirected its output.
      if (session.reply.out !== out && session.reply.out !== session.out) session.reply.out.clear();
      session.reply.out = out;
      if (this.call.isInScript) out.clear();
      // A user or a tenant at its limit must not fill the log.
      if (!text.startsWith('OOM the limit'))
        this.node.world.log('warning', `${this.call.spec.name} has failed: ${(error as Error).message}`);
      if (error instanceof LimitReached && session.out.length > written) this.takeReplyBack(session, written);
      if (session.closing && out === session.out) return;
      // The client could not parse an error after a part of the reply.
      if (session.out.length === written) session.reply.error(text);
      else session.kill();
    }
  }

  /** Keeps the first bytes of the output. Closing the connection instead would fail all clients of a proxy. */
  private takeReplyBack(session: Session, keptBytes: number): void {
    this.node.checkOutputLimit(session);
    if (!session.closing) session.out.truncate(keptBytes);
  }

  reject(session: Session, spec: CommandSpec | null, error: string, keepsCode = false): void {
    if (spec !== null) this.node.statistics.rejectedCalls[spec.id]++;
    if (session.transaction !== null) session.transaction.isFailed = true;
    if (spec?.name === 'EXEC') {
      if (!keepsCode) error = execAborted(error);
      session.endTransaction();
    }
    session.reply.error(error);
    this.node.statistics.errors.count(error);
  }
}

/** The few commands that a cluster concerns get their extra step here, so that the others pay nothing for it. */
function handlerFor({ id, name }: CommandSpec): NodeHandler | null {
  const handler = handlers[name] ?? null;
  if (handler === null) return null;
  if (name === 'ECHO') return (call) => (call.isReplay ? takeNote(call) : handler(call));
  if (/^FUNCTION (DELETE|FLUSH|LOAD|RESTORE)$/.test(name)) return notingLibraries(handler);
  if (!LISTS_KEYS.has(name)) return notingTakes(id, handler);
  return (call) => {
    const { slotGate } = call.node;
    if (slotGate === null || call.isInScript) handler(call);
    else slotGate.withoutStrays(handler, call);
  };
}
