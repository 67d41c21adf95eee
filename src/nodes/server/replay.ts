/**
 * Replay: runs the commands of a journal on a node: those of an append-only file that is loaded, and those that a
 * master sends.
 *
 * They take the same path through Dispatch as the commands of a client, in a session without a connection. SELECT,
 * MULTI and EXEC have their usual meaning. But these commands have already run once, on the node that wrote the
 * journal, and must have the same effect here. So they are not checked again (password, memory, sizes), never block and get
 * no reply, and keys do not expire by the clock: the journal contains the deletions. Commands from a file are not
 * written to this node's own journal. Commands from a master are, for the append-only file.
 *
 * While a node loads its files, keys do not expire between two commands either; see `Replication.updateStates`.
 */
import { User } from '../../parts/acl';
import { NO_CONNECTION } from '../../net';
import type { ReceivedCommand } from '../../resp';
import type { CommandSpec } from '../../commands';
import type { Database, Journal } from '../../storage';
import type { SkippedData } from './persistence/skipped-data';
import { REPLY_OFF, Session } from './session';
import type { SessionHost } from './session-host';

/** Discarded replies are kept up to so many bytes before they are cleared. */
const UNREAD_BYTES_MAX = 8 * 1024;
/** The session id of a replayer. No client has it. */
const NO_CLIENT = 0;
const UPPER_TO_LOWER = 32;
/** XADD takes an option that it does not know for an ID. */
const NOT_UNDERSTOOD =
  /^NOSCRIPT|^ERR (unknown|Error compiling|syntax error|wrong number of arguments|DUMP payload|Bad data format|Invalid stream ID)/;

/** The user of files and of the master. */
export const SUPERUSER = User.unrestricted('(superuser)');

/** What a replayer uses of the node. */
export interface ReplayHost extends SessionHost {
  readonly journal: Journal;
  readonly skippedData: SkippedData;
  readonly dispatch: SessionHost['dispatch'] & {
    replay(session: Session, spec: CommandSpec, args: ReceivedCommand): void;
  };
}

/** Replays one journal, which begins in database 0. Commands after a MULTI run when their EXEC is read. */
export class Replayer {
  private readonly session: Session;

  /** @param isOfMaster the journal is the stream of this node's master, not a file */
  constructor(
    private readonly node: ReplayHost,
    private readonly isOfMaster = false,
  ) {
    this.session = new Session(NO_CLIENT, node, NO_CONNECTION);
    this.session.user = SUPERUSER;
    this.session.replyMode = REPLY_OFF;
    this.session.reply.out = node.discardedReplies;
    this.session.isFromMaster = isOfMaster;
  }

  /** The database that the journal has selected. */
  get database(): Database {
    return this.session.database;
  }

  set database(database: Database) {
    this.session.database = database;
  }

  /** Whether a MULTI was read whose EXEC has not come yet. */
  get isInTransaction(): boolean {
    return this.session.transaction !== null;
  }

  /** Drops the queued commands, because their EXEC will not come. */
  dropTransaction(): void {
    this.session.endTransaction();
  }

  /**
   * Runs the next command of the journal. Its bytes need to stay valid only until this returns. Returns null, or the
   * error reply that a client would get ("ERR …"): then the journal does not fit the keyspace, or is not one of ours.
   */
  execute(command: ReceivedCommand): string | null {
    if (isNamed(command, 'ping')) return null;
    // Redis 6.2 can send the EXEC of a transaction that has propagated nothing else.
    if (!this.isInTransaction && isNamed(command, 'exec')) return null;
    const { node, session } = this;
    const { dispatch, journal, keyspace } = node;
    const { isActive } = journal;
    const { expiredKeyPolicy } = keyspace;
    if (!this.isOfMaster) journal.isActive = false;
    keyspace.expiredKeyPolicy = 'keep';
    // The number of errors would not show an error within EXEC.
    session.reply.lastError = '';
    const spec = dispatch.resolve(session, command);
    const isSkipped = spec?.family === 'module' && node.skippedData.skipForeignFilter(spec, command);
    if (spec !== null && !isSkipped) dispatch.replay(session, spec, command);
    else if (spec === null && node.skippedData.skipCommand(command)) this.forgetRefusal();
    keyspace.compression.fit();
    if (node.discardedReplies.length > UNREAD_BYTES_MAX) node.discardedReplies.clear();
    journal.isActive = isActive;
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
    if (node.blocking.isAnyReady) node.blocking.serve();
    return session.reply.lastError === '' ? null : session.reply.lastError;
  }

  private forgetRefusal(): void {
    const { reply, transaction } = this.session;
    reply.lastError = '';
    if (transaction !== null) transaction.isFailed = false;
  }
}

/** Whether an error of `execute` means that this version lacks a command, one of its options, or a kind of payload. */
export function isNotUnderstood(error: string): boolean {
  return NOT_UNDERSTOOD.test(error);
}

/** Whether a command has this name, which must be in lower case here. */
export function isNamed({ buffer, starts, ends }: ReceivedCommand, name: string): boolean {
  const start = starts[0];
  if (ends[0] - start !== name.length) return false;
  for (let i = 0; i < name.length; i++) {
    const byte = buffer[start + i];
    if ((byte | UPPER_TO_LOWER) !== name.charCodeAt(i)) return false;
  }
  return true;
}
