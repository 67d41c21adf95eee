/**
 * The step that writes the settings of a spec to the config servers, from which the daemons take them.
 *
 * The file of a node has a copy, with which a new node starts before it has a view. The value of the cluster wins over that
 * copy, and an agent does not send a data node what the cluster keeps.
 */
import { encodeUtf8 } from '../../../../base';
import type { DaemonRow } from '../../../../nodes/config';
import { awaitDaemons, isRefusal, Problem } from '../../../../operations';
import { needsRestart } from '../../../../parts/views';
import { defaultsOf, sharedOf, type DirectiveField } from '../../clusters/directives';
import type { StepContext, StepHandlers } from './context';

const KINDS = { settings: 'setting', 'proxy-settings': 'proxy-setting' } as const;
const FIELDS = Object.keys(KINDS) as DirectiveField[];
/** A daemon that is silent for longer gets the values when it is back. */
const CONFIRM_MS_MAX = 5000;

export const SETTING_STEPS: StepHandlers<'share'> = {
  share: {
    async run(_, context) {
      const { before, spec } = context.plan;
      for (const field of FIELDS) {
        const former = sharedOf(field, before?.[field]);
        const kept = await keptNames(context, field);
        // A value that a client has set stays until the spec changes that setting.
        const due = [...sharedOf(field, spec[field])].filter(
          ([name, text]) => former.get(name) !== text || !kept.has(name),
        );
        const refusal = await keep(context, field, due, kept);
        // The setting may be one that only the new release knows.
        if (refusal !== null && (before ?? spec).release === spec.release) throw new Problem('refused', refusal);
      }
    },
    async undo(_, context) {
      const { before, spec } = context.plan;
      if (before === null) return;
      for (const field of FIELDS) {
        const wanted = sharedOf(field, spec[field]);
        const named = sharedOf(field, before[field]);
        const kept = await keptNames(context, field);
        const former = [...sharedOf(field, { ...defaultsOf(field, spec), ...before[field] })];
        const due = former.filter(([name, text]) => kept.has(name) && (!named.has(name) || wanted.get(name) !== text));
        await keep(context, field, due, kept);
        for (const [name] of due) if (!named.has(name)) await context.change('COMMON UNSET', KINDS[field], name);
      }
    },
  },
};

/** The agents give each data node its `maxmemory`, replicas and masters in turn. A value of the cluster would win over it. */
export async function updateKeptMemory(context: StepContext): Promise<void> {
  const { before, spec } = context.plan;
  if (before?.maxmemory !== spec.maxmemory && (await keptNames(context, 'settings')).has('maxmemory'))
    await context.change('COMMON SET', 'setting', 'maxmemory', String(context.cluster.spec.maxmemory));
}

async function keptNames({ control }: StepContext, field: DirectiveField): Promise<Set<string>> {
  const rows = await control.read('COMMON LIST');
  return new Set(rows.filter(({ kind }) => kind === KINDS[field]).map(({ name }) => name));
}

/** Resolves when the daemons have the values, with null, or with the reason why one of them refuses a value. */
async function keep(
  context: StepContext,
  field: DirectiveField,
  values: readonly (readonly [name: string, text: string])[],
  kept: ReadonlySet<string>,
): Promise<string | null> {
  if (values.length === 0) return null;
  const { control, platform } = context;
  for (const [name, text] of values) {
    await context.change('COMMON SET', KINDS[field], name, encodeUtf8(text)).catch((error: unknown) => {
      if (!isRefusal(error, 'refused')) throw error;
      // No config server keeps a long value, and 0.6.0 refuses a few names at level 4. The agents then bring it with the files.
      if (kept.has(name)) throw new Problem('refused', `${field}.${name}: ${error.reason}`);
    });
  }
  const lacksIn = (rows: readonly DaemonRow[]) =>
    rows
      .filter(({ group, running }) => running === 'yes' && (group === null) === (field === 'proxy-settings'))
      .flatMap(({ id, lacks }) => lacks.map((lack) => ({ id, ...lack })))
      .filter(({ name, reason }) => values.some(([each]) => each === name) && !needsRestart(reason));
  const isRefused = ({ reason }: { reason: string }): boolean => reason.startsWith('ERR ');
  const rows = await awaitDaemons(
    control,
    platform.world.timers,
    (all) => lacksIn(all).every(isRefused),
    CONFIRM_MS_MAX,
  );
  const refused = lacksIn(rows).find(isRefused);
  return refused === undefined ? null : `${refused.id} refuses ${refused.name}: ${refused.reason}`;
}
