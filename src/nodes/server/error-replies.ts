/**
 * Error replies of the data node about roles and persistence, in Redis' own words, because clients and people
 * search for them. Errors about commands and the greeting are common to all nodes (src/commands/errors.ts).
 */
export const OUT_OF_MEMORY = "OOM command not allowed when used memory > 'maxmemory'.";
export const BAD_PAYLOAD = 'ERR DUMP payload version or checksum are wrong';

export const TOO_FEW_REPLICAS = 'NOREPLICAS Not enough good replicas to write.';
/** For reads and writes of clients at a master without a lease. They were not run. */
export const LEASE_LAPSED =
  'CLUSTERDOWN The lease of this master has lapsed, or it never had one. Nothing was written: ask the control plane who is master.';
export const MASTER_DOWN = "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.";
export const ROLE_CHANGED =
  'UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)';
export const WAITAOF_WITHOUT_FILE = 'ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.';
export const LOADING = 'LOADING Redis is loading the dataset in memory';
export const CANNOT_SAVE =
  "MISCONF Redis is configured to save RDB snapshots, but it's currently unable to persist to disk. Commands that may " +
  'modify the data set are disabled, because this instance is configured to report errors during writes if RDB ' +
  'snapshotting fails (stop-writes-on-bgsave-error option). Please check the Redis logs for details about the RDB error.';

/** For writes while the append-only file cannot be written for this reason, in the system's words. */
export function cannotAppend(reason: string): string {
  return `MISCONF Errors writing to the AOF file: ${reason}`;
}

/** For a write that was refused, because fewer replicas are online than `write-quorum`. */
export function tooFewOnline(online: number, needed: number): string {
  return `NOREPLICAS Nothing was written: ${online} replicas online, and write-quorum is ${needed}.`;
}

/** This replaces a reply that acknowledges or shows a write which fewer replicas have acknowledged than `write-quorum`. */
export function notAcknowledged(offset: number, acknowledged: number, online: number, needed: number): string {
  return (
    `UNKNOWNOUTCOME Done here, but acknowledged by ${acknowledged} of ${online} online replicas, and write-quorum is ` +
    `${needed}: the write that this command has made or seen, at offset ${offset}, may or may not survive.`
  );
}

export const CANNOT_SHUT_DOWN = 'ERR Errors trying to SHUTDOWN. Check logs.';
/** A pause does not apply to replicas, so they must not use the keyspace. */
export const KEYSPACE_OF_REPLICA = "ERR Replica can't interact with the keyspace";

export const RULES_CHANGED =
  'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. ' +
  'This command is no longer allowed for the following reason:';
export const NOT_MANAGED = 'ERR This server is not managed by config servers.';

export const NO_ROOM_FOR_WRITE = "OOM command not allowed when the process is near its 'memory-limit'.";
export const NO_ROOM_FOR_REPLY = "OOM 'memory-limit' leaves no room for this reply; ask for it in parts";
