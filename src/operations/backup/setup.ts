/**
 * Setup: the users and settings of a cluster, as the manifest of a backup has them. All texts have one character per byte.
 */
import * as v from 'valibot';
import type { ClusterView, KeptSetting } from '../../slots';
import type { ConfigClient } from '../control/client';
import { isRefusal, Refusal } from '../control/refusal';
import { badInput } from './archive';

const TEXTS = v.record(v.string(), v.string());
const SETUP = v.object({
  /** Lines of ACL LIST, which have the hashes of passwords. */
  users: v.array(v.pipe(v.string(), v.regex(/^user \S+/))),
  controlSettings: v.record(v.string(), v.number()),
  commonSettings: TEXTS,
  proxySettings: TEXTS,
});

export type Setup = v.InferOutput<typeof SETUP>;

export function setupOf({ common, proxySettings, settings, users }: ClusterView): Setup {
  const byName = (all: readonly KeptSetting[]) => Object.fromEntries(all.map(({ name, value }) => [name, value]));
  return {
    users: [...users],
    controlSettings: { ...settings } as Setup['controlSettings'],
    commonSettings: byName(common.filter(({ kind }) => kind === 'setting')),
    proxySettings: byName(proxySettings),
  };
}

/** Returns null for a manifest without one. @throws Problem invalid */
export function setupIn(manifest: object): Setup | null {
  if (!('setup' in manifest)) return null;
  const setup = v.safeParse(SETUP, manifest.setup);
  if (!setup.success) throw badInput(`has a manifest that is wrong: ${v.getDotPath(setup.issues[0])}`);
  return setup.output;
}

/** Goes by the names that the cluster knows, in its order, in which `lease-ms` follows the setting that changes it. */
export async function restoreControlSettings(
  control: ConfigClient,
  wanted: Readonly<Record<string, number>> = {},
): Promise<void> {
  let present = await control.read('SETTINGS');
  for (const name of Object.keys(present)) {
    if ((wanted[name] ?? present[name]) === present[name]) continue;
    await control.change('SET', name, wanted[name]).catch((error: unknown) => {
      // Only a cluster of machines has a schedule of its own.
      if (!name.startsWith('backup-') || !(error instanceof Refusal) || isRefusal(error, 'unreachable')) throw error;
    });
    present = await control.read('SETTINGS');
  }
}
