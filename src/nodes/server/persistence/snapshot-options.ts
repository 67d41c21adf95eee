/**
 * Options for a snapshot of this node, from its settings, and the fields that an RDB file says about itself.
 */
import { VERSION, type ProcessGauge, type World } from '../../../base';
import {
  CHANGES_MARK,
  COMPRESSED_FIELD,
  RDB_VERSION,
  SWEEP_MARK,
  type JobThreads,
  type Keyspace,
  type SnapshotOptions,
  type StreamPosition,
} from '../../../storage';
import type { ServerSettings } from '../settings';

/** This field passes on to our replicas and restarts that the stream after the snapshot may be that of a Valkey. */
const EMPTY_ROOTS_FIELD = 'slotcache-keeps-empty-roots';

/** Takes over what the fields of a loaded snapshot say about its data. */
export function takeMarks(
  { keyspace, persistence }: { keyspace: Keyspace; persistence: { sweepMark?: string | null; changesMark?: string } },
  aux: ReadonlyMap<string, string>,
): void {
  persistence.sweepMark = aux.get(SWEEP_MARK) ?? null;
  persistence.changesMark = aux.get(CHANGES_MARK) ?? '';
  keyspace.keepsEmptyRoots = aux.has('valkey-ver') || aux.has(EMPTY_ROOTS_FIELD);
}

/** What a snapshot needs to know of its node. */
export interface SnapshotOrigin {
  readonly world: World;
  readonly settings: ServerSettings;
  readonly keyspace?: Keyspace;
  readonly threads?: JobThreads | undefined;
  readonly memory: { usedBytes(): number };
  readonly processGauge: ProcessGauge;
  readonly replication: { readonly streamPosition: StreamPosition | null; readonly isReplica?: boolean };
  readonly persistence: {
    readonly functions: readonly Uint8Array[];
    readonly sweepMark?: string | null;
    readonly changesMark?: string;
  };
}

/** The position of the data in the replication stream, by Redis' names. A replica can continue from there. */
function positionAux({ replication }: SnapshotOrigin): readonly (readonly [string, string])[] {
  const { streamPosition } = replication;
  if (streamPosition === null) return [];
  return [
    ['repl-stream-db', String(streamPosition.database)],
    ['repl-id', streamPosition.id],
    ['repl-offset', String(streamPosition.offset)],
  ];
}

/**
 * @param isBase the snapshot is the base of an append-only file
 * @param kind files of commands use only a few of the options
 */
export function rdbOptions(node: SnapshotOrigin, kind: 'rdb' | 'commands', isBase: boolean): SnapshotOptions {
  const { values } = node.settings;
  const followsValkey = node.replication.isReplica === true && node.keyspace?.keepsEmptyRoots === true;
  const { changesMark, sweepMark } = node.persistence;
  return {
    kind,
    compresses: values['rdbcompression'],
    checksum: values['rdbchecksum'],
    // Version 9 loses function libraries, which an append-only file must keep.
    version: isBase ? Math.max(RDB_VERSION, values['rdb-version']) : values['rdb-version'],
    aux: [
      ['redis-ver', values['redis-version']],
      ['slotcache-ver', VERSION],
      ['redis-bits', String(node.processGauge.pointerBits)],
      ['ctime', String(Math.floor(node.world.clock.wallMs() / 1000))],
      // Whoever loads the file may use the reserve, and so does not need room for it.
      ['used-mem', String(node.memory.usedBytes() - (node.keyspace?.compression.reserve.bytes ?? 0))],
      ...positionAux(node),
      ...(sweepMark == null ? [] : [[SWEEP_MARK, sweepMark] as const]),
      ...(changesMark ? [[CHANGES_MARK, changesMark] as const] : []),
      ...(followsValkey ? [[EMPTY_ROOTS_FIELD, '1'] as const] : []),
      ...(node.keyspace?.compression.isActive === true ? [[COMPRESSED_FIELD, '1'] as const] : []),
      ['aof-base', isBase ? '1' : '0'],
    ],
    functions: node.persistence.functions,
    threads: node.threads,
  };
}
