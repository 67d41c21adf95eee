/**
 * The verbs of a dual write with `--cluster`. Tasks of the admin deploy and remove the mirror (admin/imports). The verbs ask
 * no question and print the same result as for a plain cluster, so that a script works with both.
 */
import type { InputOf, Plan } from '../../../platform/admin';
import type { Finding } from '../../../nodes/mirror';
import { follow } from '../platform/tasks';
import { valuesOf, type ManagedCluster, type VerbContext, type VerbOptions } from '../verb';
import { surveyText } from './check';
import { awaitCopy, verify } from './progress';

/** Checks the server, and begins unless `--check` is given. Resolves with null if the cluster is not managed. */
export async function beginManaged(
  { managed }: VerbContext,
  server: Omit<InputOf<'POST /plans/import'>, 'name'>,
  options: VerbOptions,
): Promise<readonly Finding[] | null> {
  if (managed === undefined) return null;
  const { admin, name } = managed;
  const { feed, masterName } = valuesOf(options);
  const flags = ['check', 'force', 'skipUnknownKeys'].filter((flag) => options[flag] === true);
  const input = { name, ...server, feed, masterName, ...Object.fromEntries(flags.map((flag) => [flag, true])) };
  const plan = await admin.call('POST /plans/import', input);
  if (options.check !== true && plan.findings.length > 0) admin.say(surveyText(plan.findings));
  await run(managed, plan);
  return plan.findings;
}

export async function followManaged(
  context: VerbContext,
  findings: readonly Finding[],
  options: VerbOptions,
): Promise<void> {
  const managed = context.managed!;
  const { admin, name } = managed;
  await awaitCopy(context);
  await verify(context, undefined, { findings });
  if (options.switch !== true)
    return admin.say((await admin.call('GET /clusters/{cluster}/import', { cluster: name })).advice);
  await run(
    managed,
    await admin.call('POST /plans/finish-import', {
      name,
      verify: false,
      ...(options.force === true && { force: true }),
    }),
  );
  admin.say('This cluster answers now. The other server keeps its data, and gets no more changes.');
}

/** Tidies up after a dual write that has stopped. */
export async function removeMirror(managed: ManagedCluster): Promise<void> {
  const { admin, name } = managed;
  const { nodes } = await admin.call('GET /clusters/{cluster}', { cluster: name });
  if (nodes.some(({ kind }) => kind === 'mirror'))
    await run(managed, await admin.call('POST /plans/cancel-import', { name }));
}

/** Standard output is kept for the result of the verb. */
async function run({ admin }: ManagedCluster, { id, steps }: Plan): Promise<void> {
  if (steps.length === 0) return;
  await follow({ ...admin, show: (_, text) => admin.say(text) }, await admin.call('POST /tasks', { plan: id }), {});
}
