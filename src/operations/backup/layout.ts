/**
 * Layout: what decides which keys of a cluster are in one group. It is the manifest of a dump, and a part of the admin's.
 */
import * as v from 'valibot';
import { collect, MIB, type Pieces } from '../../base';
import {
  CLUSTER_CLIENTS_RULE,
  ClusterView,
  CROSS_SLOT_USES,
  DATABASE_MODES,
  JOB_QUEUE_RULES,
  plainRule,
  spread,
  whyDivided,
  type DatabaseEntry,
  type DatabaseMode,
} from '../../slots';
import { badInput } from './archive';

export interface Layout {
  /** The slot rules, without which related keys would be restored to different slots. */
  readonly rules: readonly string[];
  /** What the view said about the databases. Older backups lack this field and the next. */
  readonly databases?: readonly DatabaseEntry[];
  /** Whether one group had all slots, so that clients could use any keys together. */
  readonly hadSoleOwner?: boolean;
}

export const STANDALONE_LAYOUT: Layout = { rules: [], databases: [], hadSoleOwner: true };
export const MANIFEST_FORMAT = 1;
const MANIFEST_BYTES_MAX = 4 * MIB;

const COUNT = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const DATABASE = v.object({
  database: COUNT,
  mode: v.picklist(DATABASE_MODES),
  home: v.exactOptional(COUNT),
  uses: v.exactOptional(v.record(v.picklist(CROSS_SLOT_USES), v.string())),
  mayDivide: v.exactOptional(v.literal(true)),
});
const LAYOUT = v.object({ rules: v.array(v.string()), databases: v.array(DATABASE), hadSoleOwner: v.boolean() });

export function layoutOf(view: ClusterView): Required<Layout> {
  return { rules: view.rules.texts, databases: view.databases.entries, hadSoleOwner: view.soleOwner !== null };
}

/** Checks the layout in a manifest. `fields` has all its fields, unchecked. @throws Problem invalid (rejects) */
export async function readManifest(pieces: Pieces): Promise<{ layout: Required<Layout>; fields: object }> {
  const text = String(await collect(pieces, MANIFEST_BYTES_MAX));
  const json = v.safeParse(v.pipe(v.string(), v.parseJson(), v.looseObject({})), text);
  if (!json.success) throw badInput('has a manifest that is not JSON');
  const { format = MANIFEST_FORMAT } = json.output;
  if (format !== MANIFEST_FORMAT) throw badInput('needs a newer cache-admin or cachectl');
  const layout = v.safeParse(LAYOUT, json.output);
  if (!layout.success)
    throw badInput(`has a manifest that is wrong, or from a newer version: ${v.getDotPath(layout.issues[0])}`);
  return { layout: layout.output, fields: json.output };
}

/** Returns why keys that were in one group may be divided in this cluster, with the remedy; or null. */
export function whyNotRestorable(layout: Layout, view: ClusterView): string | null {
  const { hasClusterClients, plainTexts, texts } = view.rules;
  const lost = hasClusterClients ? whyRulesAreLost(layout) : null;
  if (lost !== null) return `${lost}; create a cluster without cluster-clients`;
  // Both hashes keep the keys of a hash tag together.
  const rule = hasClusterClients
    ? undefined
    : layout.rules.find((each) => ![CLUSTER_CLIENTS_RULE, ...texts, ...plainTexts].includes(each));
  if (rule !== undefined) return `the backup has the slot rule ${rule}; add it with 'slotcache slots set-rules'`;
  for (const { database, mode } of layout.databases ?? []) {
    if (mode !== 'spread' && ![mode, 'whole'].includes(view.databases.modeOf(database)))
      return `database ${database} was ${mode}; run 'slotcache databases set ${database} ${mode}'`;
  }
  const division = view.soleOwner === null ? divisionOf(layout, (database) => view.databases.modeOf(database)) : null;
  return division && `${division.reason}; make it whole with 'slotcache databases set'`;
}

/** Names a rule that a cluster with `cluster-clients` cannot follow. Those that every cluster has show no intent. */
export function whyRulesAreLost({ rules }: Layout): string | null {
  const rule = rules.find((each) => each !== CLUSTER_CLIENTS_RULE && !JOB_QUEUE_RULES.includes(plainRule(each)));
  return rule === undefined ? null : `the backup has the slot rule ${rule}, which cluster clients cannot follow`;
}

/** The data of one group are divided by a restore into several, as they are by a move. Returns the first database that this harms. */
export function divisionOf(
  { databases = [], hadSoleOwner }: Layout,
  modeOf: (database: number) => DatabaseMode | undefined,
): { database: number; reason: string } | null {
  if (hadSoleOwner !== true) return null;
  const former = ClusterView.empty.withGroup(1).withMember(1, { host: 'backup', port: 1, zone: '', role: 'master' });
  for (const { home: _home, ...entry } of databases) {
    const { database, uses = {} } = entry;
    const mode = modeOf(database) ?? entry.mode;
    if (mode === 'whole') continue;
    if (whyDivided(former.with({ databases: [{ ...entry, mode }], slots: spread([1]) }), [{ slots: '0' }]) === null)
      continue;
    const examples = Object.values(uses).join('; ');
    return {
      database,
      reason: `this would divide database ${database}, which uses several slots together: ${examples}`,
    };
  }
  return null;
}
