/**
 * CommandBridge: `redis.call`. It checks a command of a script and runs it as EXEC runs a queued one.
 *
 * The command runs in the session of the script's client, so its reply to EVAL waits for disk, lease and replicas like
 * that to any write. Only the output, the protocol and the database of the session are replaced meanwhile.
 *
 * Writes cannot be undone. So the state of the node can refuse only the first write of a script.
 */
import { EMPTY_BUFFER, encodeUtf8, Output } from '../../../base';
import {
  argumentString,
  commands,
  FLAG_DENYOOM,
  FLAG_MAY_REPLICATE,
  FLAG_NOSCRIPT,
  FLAG_STALE,
  FLAG_WRITE,
  resolve,
  unknownCommandInScript,
  type CommandSpec,
} from '../../../commands';
import { LuaError, paced, type LuaValue, type Outcome } from '../../../lua';
import { interrupted, limitIn, SWEEPS } from '../../../parts/tenants';
import { decodeReply, encodeReplyLike, replyTypes, type ReceivedCommand } from '../../../resp';
import { refusalForClusterUser } from '../control/rights';
import { OUT_OF_MEMORY } from '../error-replies';
import type { Session } from '../session';
import { CommandEncoder } from './command-encoder';
import { countedErrorTable, errorTable, errorTextOf, raise } from './error-tables';
import type { ScriptHost } from './host';
import { ReplyDecoder } from './reply-decoder';
import { substituteOf, type Substitute } from './tenant-calls';

/** The arguments of `redis.set_repl`. */
export const REPL_AOF = 1;
export const REPL_REPLICA = 2;
export const REPL_ALL = REPL_AOF | REPL_REPLICA;

const HARMLESS_DEBUG: ReadonlySet<string> = new Set(['DEBUG OBJECT', 'DEBUG PROTOCOL', 'DEBUG SLEEP']);

const SPELLINGS_MAX = 1000;
const STEPS_PER_COMMAND = 30;
const STEPS_PER_MS = 20_000;

export class CommandBridge {
  /** `redis.setresp`. */
  protocol: 2 | 3 = 2;
  hasWritten = false;
  /** Memory was short before the script, or before its transaction. Nothing is evicted while it runs. */
  isOutOfMemory = false;
  /** The error reply to all further writes; see Suspension. */
  writeRefusal: string | null = null;
  /** A handler is running. */
  isInCommand = false;
  /** DEBUG SET-DISABLE-DENY-SCRIPTS. */
  allowsDebug = false;

  private session!: Session;
  private databaseIndex = 0;
  private isReadOnly = false;
  private allowsOom = false;
  private isReplay = false;
  private propagates = true;
  /** By the name as a script has spelled it. That is usually a constant, whose hash V8 has already. */
  private readonly specs = new Map<LuaValue, CommandSpec>();
  private readonly encoder = new CommandEncoder();
  private readonly decoder = new ReplyDecoder();
  private readonly out = new Output();

  constructor(private readonly node: ScriptHost) {}

  begin(session: Session, isReadOnly: boolean, allowsOom: boolean, isReplay: boolean): void {
    this.session = session;
    this.databaseIndex = session.database.index;
    this.isReadOnly = isReadOnly;
    this.allowsOom = allowsOom;
    this.isReplay = isReplay;
    this.protocol = 2;
    this.hasWritten = false;
    this.writeRefusal = null;
    this.propagates = true;
  }

  /** Releases what a script that has failed may have left. */
  releaseBuffers(): void {
    this.encoder.release();
    this.out.clear();
  }

  /** The file and the replicas share one journal. So a write goes to both, if one of its targets exists. */
  propagateTo(targets: number): void {
    const { replication, settings } = this.node;
    const existing = (settings.values['appendonly'] ? REPL_AOF : 0) | (replication.feeds.hasBacklog ? REPL_REPLICA : 0);
    this.propagates = targets === REPL_ALL || (targets & existing) !== 0;
  }

  /** `redis.acl_check_cmd`. */
  isAllowed(args: LuaValue[]): boolean {
    const error = this.encoder.encode(args);
    if (error !== null) throw new LuaError(errorTable(error));
    const { command } = this.encoder;
    const spec = specOf(command) ?? raise('Invalid command passed to redis.acl_check_cmd()');
    const isAllowed = [this.session.user, ...this.session.callers].every(
      (user) => user.isUnrestricted || (args.length >= spec.argcMin && user.allows(spec, command)),
    );
    this.encoder.release();
    return isAllowed;
  }

  /**
   * @param raises an error reply is raised, and not returned
   * @param substitute the command has the prefix of the tenant already
   */
  call(args: LuaValue[], raises: boolean, substitute: Substitute | null = null): Outcome {
    const { decoder, encoder } = this;
    const { statistics } = this.node;
    const invalid = encoder.encode(args);
    if (invalid !== null) return failure(errorTable(invalid), raises);
    const { renames } = this.node.dispatch;
    const command = renames === null ? encoder.command : renames.original(encoder.command);
    const spec = command && ((command === encoder.command && this.specs.get(args[0])) || this.lookUp(command));
    if (command === null || spec === null) return this.refuse(null, unknownCommandInScript(encoder.command), raises);
    if (this.session.tenant !== null && substitute === null && mayBeCalled(spec, args.length))
      return this.callForTenant(spec, args, raises);
    const refusal = this.reasonAgainst(spec, args.length);
    if (refusal !== null) return this.refuse(spec, refusal, raises);
    const startMs = statistics.measuredMs;
    const hadWritten = this.hasWritten;
    this.run(spec, command);
    encoder.release();
    if (substitute !== null) {
      this.hidePrefix(substitute);
      const next = substitute.next?.() ?? null;
      if (next !== null) return this.call(next.words, raises, next);
    }
    const value = decoder.decode(this.out);
    if (decoder.isError) return failure(hadWritten ? asInterruption(value) : value, raises);
    return paced(value, STEPS_PER_COMMAND + ((Math.min(1, statistics.measuredMs - startMs) * STEPS_PER_MS) | 0));
  }

  private callForTenant(spec: CommandSpec, args: LuaValue[], raises: boolean): Outcome {
    const { callers, tenant } = this.session;
    const { command } = this.encoder;
    const substitute = substituteOf(tenant!, spec, command, args, this.node.world.random);
    // Other commands do the work of a sweep, so the right to the sweep itself is checked here.
    const isDenied =
      SWEEPS.includes(spec.name) && callers.some((user) => user.denialOf(spec, command, tenant!.prefix) !== null);
    if (substitute !== null && !isDenied) return this.call(substitute.words, raises, substitute);
    return this.refuse(spec, `NOPERM a script of this tenant cannot call this ${spec.name}`, raises);
  }

  private hidePrefix({ reply: change }: Substitute): void {
    const { out, protocol, session } = this;
    const mayBeError = out.length !== out.position || out.buffer[0] === replyTypes.ERROR;
    if (change === undefined && !mayBeError) return;
    const bytes = out.take();
    if (bytes[0] === replyTypes.ERROR) return out.constant(Buffer.from(session.tenant!.stripError(bytes.toString())));
    if (change === undefined) return out.constant(bytes);
    const reply = decodeReply(bytes, 0, bytes.length, { binary: true, statusAsText: true });
    const changed = change(reply);
    // The reply of a sweep has another type than that of the command in its place.
    const isAlike = changed?.constructor === reply?.constructor;
    out.constant(encodeReplyLike(isAlike ? bytes : EMPTY_BUFFER, changed, protocol));
  }

  private lookUp(command: ReceivedCommand): CommandSpec | null {
    const spec = specOf(command);
    const isOneWord = spec?.subcommands === null && !spec.name.includes(' ');
    if (isOneWord && this.specs.size < SPELLINGS_MAX) this.specs.set(argumentString(command, 0), spec);
    return spec;
  }

  private reasonAgainst(spec: CommandSpec, argc: number): string | null {
    const { flags } = spec;
    const gate = this.isReplay ? null : this.node.gate;
    if (argc < spec.argcMin || argc > spec.argcMax) return 'ERR Wrong number of args calling Redis command from script';
    if ((flags & FLAG_NOSCRIPT) !== 0 && !(this.allowsDebug && HARMLESS_DEBUG.has(spec.name))) {
      return 'ERR This Redis command is not allowed from script';
    }
    if (gate?.isStale === true && (flags & FLAG_STALE) === 0)
      return 'ERR Can not execute the command on a stale replica';
    const { access } = this.node;
    let denial = access.reasonAgainst(this.session, spec, this.encoder.command, true);
    for (const caller of this.session.callers)
      denial ??= access.reasonAgainst(this.session, spec, this.encoder.command, true, caller);
    if (denial !== null) return `ERR ACL failure in script: ${denial}`;
    const forbidden = refusalForClusterUser(this.node.users, this.session, spec, this.encoder.command);
    if (forbidden !== null) return forbidden;
    // A script may use keys that it has not declared.
    const misplaced = this.isReplay
      ? null
      : (this.session.fixedSlots?.reasonAgainst(this.databaseIndex, spec, this.encoder.command) ??
        this.node.moves?.scriptKeys.reasonAgainst(this.session, this.databaseIndex, spec, this.encoder.command));
    // Clients would take CLUSTERDOWN for a script that has not run, and send it again.
    if (misplaced != null)
      return this.hasWritten && !misplaced.startsWith('ERR ')
        ? `ERR the script has written, and then got: ${misplaced}`
        : misplaced;
    if ((flags & (FLAG_WRITE | FLAG_MAY_REPLICATE)) === 0) return null;
    if (this.isReadOnly) return 'ERR Write commands are not allowed from read-only scripts.';
    if (this.session.isAtDirectPort) this.node.directPort!.dismissals.noteCommand(this.session, spec, flags);
    const stage = this.hasWritten ? (this.session.scriptLimit?.isStrict === true ? 'endable' : 'script') : 'first';
    const excess = this.isReplay ? null : this.node.quotas?.guard.refusalWithin(spec, this.encoder.command, stage);
    if (excess != null) return this.hasWritten ? interrupted(excess) : excess;
    if (!spec.isWrite || this.hasWritten || this.isReplay) return this.writeRefusal;
    const lacksMemory = this.isOutOfMemory && !this.allowsOom && (flags & FLAG_DENYOOM) !== 0;
    return gate?.reasonAgainstWrites ?? (lacksMemory ? OUT_OF_MEMORY : null);
  }

  private refuse(spec: CommandSpec | null, error: string, raises: boolean): Outcome {
    const { statistics } = this.node;
    this.encoder.release();
    if (spec !== null) statistics.rejectedCalls[spec.id]++;
    statistics.errors.count(error);
    return failure(countedErrorTable(encodeUtf8(error)), raises);
  }

  private run(spec: CommandSpec, command: ReceivedCommand): void {
    const { session } = this;
    const { dispatch, journal, keyspace } = this.node;
    const { reply } = session;
    const { errors, lastError, out, protocol } = reply;
    const { index } = session.database;
    const { isActive } = journal;
    if (spec.isWrite) {
      this.hasWritten = true;
      journal.isActive &&= this.propagates;
    }
    // A reply is left if there was no memory to decode it.
    if (this.out.length > 0) this.out.clear();
    reply.out = this.out;
    reply.protocol = this.protocol;
    session.ownProtocol = protocol;
    if (index !== this.databaseIndex) session.database = keyspace.database(this.databaseIndex);
    this.isInCommand = true;
    dispatch.executeForScript(session, spec, command);
    this.isInCommand = false;
    this.databaseIndex = session.database.index;
    if (index !== this.databaseIndex) session.database = keyspace.database(index);
    reply.out = out;
    reply.protocol = protocol;
    session.ownProtocol = null;
    reply.errors = errors;
    reply.lastError = lastError;
    journal.isActive = isActive;
  }
}

/** The other calls are refused with the usual errors. */
function mayBeCalled({ argcMax, argcMin, flags, name }: CommandSpec, argc: number): boolean {
  return argc >= argcMin && argc <= argcMax && ((flags & FLAG_NOSCRIPT) === 0 || HARMLESS_DEBUG.has(name));
}

/** A refusal at a limit of the tenant must not say that nothing has run. */
function asInterruption(error: LuaValue): LuaValue {
  const text = errorTextOf(error);
  return limitIn(text) === null ? error : countedErrorTable(interrupted(text));
}

function specOf(command: ReceivedCommand): CommandSpec | null {
  const spec = resolve(commands, command);
  const isUnknownSubcommand = spec !== null && spec.subcommands !== null && command.argc > 1;
  return isUnknownSubcommand && spec.container?.hidesSubcommands !== true ? null : spec;
}

function failure(error: LuaValue, raises: boolean): Outcome {
  if (raises) throw new LuaError(error);
  return paced(error, STEPS_PER_MS / 100);
}
