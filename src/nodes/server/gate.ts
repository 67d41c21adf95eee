/**
 * Gate: the states of the node in which it refuses commands of all clients.
 *
 * The data are being loaded; a write could not be stored, or would reach too few replicas; the node is a replica, or a
 * master without a lease; its data are outdated; or a script is taking long.
 *
 * DataNode has a gate only while there is something to refuse, so that Dispatch checks one field per command. Texts,
 * conditions and order are Redis' (processCommand of 7.2). While writes are refused because of the disk, PING is
 * refused too, so that health checks notice.
 */
import {
  FLAG_ALLOW_BUSY,
  FLAG_LOADING,
  FLAG_NO_ASYNC_LOADING,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_STALE,
  FLAG_WRITE,
  type CommandSpec,
  READ_ONLY,
} from '../../commands';
import { LOADING, MASTER_DOWN, TOO_FEW_REPLICAS } from './error-replies';
import type { Transaction } from './transaction';

export class Gate {
  /** The data are not loaded yet. */
  isLoading = false;
  /** A replica loads new data while it still serves the old ones (INFO: async_loading). */
  isAsyncLoading = false;
  /** The error reply to writes while they cannot be stored on disk; else null. */
  misconfiguration: string | null = null;
  /** Fewer good replicas are online than `min-replicas-to-write`. */
  lacksReplicas = false;
  /** The error reply to writes while fewer replicas are online than `write-quorum`; else null. */
  quorumRefusal: string | null = null;
  /** The error reply to writes while the node needs a lease and has none; else null. */
  leaseRefusal: string | null = null;
  /** Tells clients, after `leaseRefusal`, why no config server answers. */
  outageNote = '';
  /** The node is a master, so `leaseRefusal` applies to reads too. */
  readsNeedLease = false;
  /** The lease has lapsed a moment ago, so reads are paused like writes. */
  awaitsLease = false;
  /** The node is a replica that refuses writes of clients. */
  isReadOnly = false;
  /** The node is a replica that has lost its master and must not serve old data. */
  isStale = false;
  /** The error reply to commands that are not held while a script is suspended; else null. */
  busyRefusal: string | null = null;

  get isOpen(): boolean {
    return !(
      this.isLoading ||
      this.isAsyncLoading ||
      this.misconfiguration !== null ||
      this.lacksReplicas ||
      this.quorumRefusal !== null ||
      this.isReadOnly ||
      this.leaseRefusal !== null ||
      this.isStale ||
      this.busyRefusal !== null
    );
  }

  /** The error reply to a command with these flags, or null if the command is accepted. */
  reasonAgainst(spec: CommandSpec, transaction: Transaction | null, flags = spec.flags): string | null {
    // A stale replica must still accept the KILL for a script that began earlier.
    if (this.busyRefusal !== null && (flags & FLAG_ALLOW_BUSY) !== 0) return null;
    // EXEC runs the queued commands.
    const isExec = transaction !== null && spec.name === 'EXEC';
    const ofAny = isExec ? flags | transaction.flags : flags;
    const ofAll = isExec ? flags & transaction.commonFlags : flags;
    if (this.misconfiguration !== null && spec.name === 'PING') return this.misconfiguration;
    if ((ofAny & FLAG_WRITE) !== 0 && this.reasonAgainstWrites !== null) return this.reasonAgainstWrites;
    if (this.isStale && (ofAll & FLAG_STALE) === 0) return MASTER_DOWN;
    if (this.isLoading && (ofAll & FLAG_LOADING) === 0) return LOADING;
    if (this.isAsyncLoading && (ofAny & FLAG_NO_ASYNC_LOADING) !== 0) return LOADING;
    const isRead = (ofAny & (FLAG_READONLY | FLAG_RUNS_SCRIPT)) !== 0;
    return this.busyRefusal ?? (isRead && this.readsNeedLease ? this.reasonOfLease : null);
  }

  get reasonAgainstWrites(): string | null {
    if (this.misconfiguration !== null) return this.misconfiguration;
    if (this.lacksReplicas) return TOO_FEW_REPLICAS;
    return this.quorumRefusal ?? (this.isReadOnly ? READ_ONLY : this.reasonOfLease);
  }

  private get reasonOfLease(): string | null {
    return this.leaseRefusal && this.leaseRefusal + this.outageNote;
  }
}
