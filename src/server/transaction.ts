/**
 * Transaction: the commands that one client queued since MULTI.
 *
 * EXEC passes each command to the same `Dispatch.perform` that runs all commands. The checks of Dispatch
 * (command, arity, permission, authentication, memory) are made when a command is queued. If one is refused, the
 * transaction has *failed*, and EXEC refuses all of it. Within EXEC only a handler can fail, and the remaining
 * commands still run: there is no rollback, as in Redis.
 *
 * The bytes of the queue count as input of the client: together with the query buffer they must stay within
 * client-query-buffer-limit (see Session.queue).
 */
import { commands, FLAG_DENYOOM, type CommandSpec } from '../commands';
import type { ReceivedCommand } from '../resp';
import { BYTES_PER_ARGUMENT, CommandQueue } from './command-queue';

/** What a queued command counts in addition to its bytes, so that the limit also bounds the work of EXEC. */
const COMMAND_OVERHEAD_BYTES = 256;

/** By id: commands that run at once and are not queued. */
const RUNS_AT_ONCE = among('DISCARD', 'EXEC', 'MULTI', 'QUIT', 'RESET', 'WATCH');

/** By id: commands that are accepted when memory is short, because they end a transaction. */
const ENDS_TRANSACTION = among('DISCARD', 'EXEC', 'QUIT', 'RESET');

export class Transaction {
  readonly queue = new CommandQueue();
  /** Memory of the queue. */
  memoryBytes = 0;
  /** The flags (FLAG_…) of all queued commands together. */
  flags = 0;
  /** The flags that each of them has. */
  commonFlags = -1;
  /** A command was refused, so EXEC will run none. */
  isFailed = false;
  /** Where the reply to EXEC begins in the output of the session. */
  replyStart = 0;

  get count(): number {
    return this.queue.count;
  }

  /** Whether this command is queued until EXEC. */
  queues(spec: CommandSpec): boolean {
    return !RUNS_AT_ONCE[spec.id];
  }

  /** Whether this command must be refused when memory is short. */
  needsMemory(spec: CommandSpec): boolean {
    return !ENDS_TRANSACTION[spec.id] || (spec.name === 'EXEC' && (this.flags & FLAG_DENYOOM) !== 0);
  }

  /** Appends a copy of a command. */
  add(spec: CommandSpec, args: ReceivedCommand, flags = spec.flags): void {
    this.queue.push(spec, args);
    this.flags |= flags;
    this.commonFlags &= flags;
    this.memoryBytes += args.commandEnd - args.commandStart + args.argc * BYTES_PER_ARGUMENT + COMMAND_OVERHEAD_BYTES;
  }
}

function among(...names: string[]): readonly boolean[] {
  return commands.all.map(({ name }) => names.includes(name));
}
