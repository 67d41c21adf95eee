/**
 * The manifest of a backup: all that a restore needs besides the RDB files, as JSON.
 *
 * It has the fields of the manifest of `cachectl dump`, so each tool reads the archives of the other. Anybody can write
 * one, so it is checked like a request: it can name no path, and no setting that an operator could not set.
 */
import * as v from 'valibot';
import type { Pieces } from '../../../base';
import { storedValueOf } from '../../../parts/settings';
import { serverSettings } from '../../../nodes/server';
import { badInput, MANIFEST_FORMAT, readManifest, type Layout } from '../../../operations';
import { CLUSTER_CLIENTS_RULE } from '../../../slots';
import { checked, wholeNumber } from '../api/inputs';
import { DEFAULT_SPEC, SPEC, specOf } from '../clusters/spec';
import type { Backup } from './records';

export interface Manifest extends Omit<Backup, 'id' | 'isRemote' | 'isFound' | 'fault'> {
  /** Lines of ACL LIST. They have hashes of passwords, so they are not in the record, which viewers see. */
  readonly users: readonly string[];
}

export const FILES_MAX = 128;

const COUNT = wholeNumber(0, Number.MAX_SAFE_INTEGER);
const SIZE = v.pipe(v.number(), v.finite(), v.minValue(0));
/** A larger number could not be shown as a date. */
const TIME = v.pipe(SIZE, v.maxValue(1e14));
const FILE = v.object({
  name: v.pipe(v.string(), v.regex(/^group-\d{1,5}\.rdb$/, 'must be group-<number>.rdb')),
  bytes: COUNT,
  sha256: v.pipe(v.string(), v.hash(['sha256'])),
});
const MANIFEST = v.object({
  spec: SPEC,
  createdAtMs: TIME,
  origin: v.exactOptional(v.picklist(['schedule', 'import', 'before-restore'])),
  clusterCreatedAtMs: v.exactOptional(TIME),
  wholeDatabases: v.exactOptional(v.array(v.object({ database: COUNT, group: wholeNumber(1, 99_999), bytes: SIZE }))),
  commonSettings: v.exactOptional(v.record(v.string(), v.string())),
  controlSettings: v.exactOptional(v.record(v.string(), COUNT)),
  users: v.array(v.pipe(v.string('must be text'), v.startsWith('user ', 'must be a user')), 'must be a list'),
  sequence: v.exactOptional(COUNT),
  keys: v.exactOptional(COUNT),
  usedBytes: SIZE,
  files: v.pipe(v.array(FILE), v.nonEmpty(), v.maxLength(FILES_MAX)),
});

export function encodeManifest(backup: Backup, users: readonly string[]): Buffer {
  const { fault: _fault, isFound: _isFound, isRemote: _isRemote, ...facts } = backup;
  const manifest = { format: MANIFEST_FORMAT, databases: [], hadSoleOwner: false, ...facts, users };
  return Buffer.from(`${JSON.stringify(manifest, null, 2)}\n`);
}

/** The manifest of a dump gets a default spec, and has no `files`. @throws Problem invalid (rejects) */
export async function decodeManifest(pieces: Pieces): Promise<Manifest> {
  const { fields, layout } = await readManifest(pieces);
  try {
    return 'format' in fields ? { ...layout, ...ofBackup(checked(MANIFEST, fields)) } : ofDump(layout);
  } catch (error) {
    throw badInput(`has a manifest that is wrong, or from a newer cache-admin: ${(error as Error).message}`);
  }
}

function ofBackup({
  commonSettings = {},
  spec,
  ...rest
}: v.InferOutput<typeof MANIFEST>): Omit<Manifest, keyof Layout> {
  const known = serverSettings();
  const allowed = Object.entries(commonSettings).filter(([name]) => known.scopeOf(name) === 'cluster');
  const stored = Object.entries(spec.settings ?? {}).map(
    ([name, text]) => [name, storedValueOf(name, String(text))] as const,
  );
  return {
    ...rest,
    spec: specOf(DEFAULT_SPEC, { ...spec, settings: Object.fromEntries(stored) }),
    commonSettings: Object.fromEntries(allowed),
  };
}

function ofDump(dump: Required<Layout>): Manifest {
  const databases = Object.fromEntries(dump.databases.map(({ database, mode }) => [database, mode]));
  const spec = specOf(
    DEFAULT_SPEC,
    checked(SPEC, {
      name: 'dump',
      databases,
      ...(dump.rules.includes(CLUSTER_CLIENTS_RULE) && { 'cluster-clients': true }),
    }),
  );
  return { ...dump, spec, createdAtMs: 0, users: [], usedBytes: 0, files: [] };
}
