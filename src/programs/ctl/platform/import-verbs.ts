/**
 * The verbs that show and end the import of a managed cluster. `slotcache --cluster <name> import` begins it.
 */
import { api } from '../../../platform/api';
import { aligned } from '../present';
import { planAndRun, PLANNING } from './tasks';
import type { PlatformVerb } from './verb';

export const IMPORT_VERBS: readonly PlatformVerb[] = [
  {
    name: 'imports show',
    syntax: '<cluster>',
    description: 'the steps of its import or its move out, their progress, and what to do next',
    async run(context, [cluster]) {
      const status = await context.call('GET /clusters/{cluster}/import', { cluster });
      const rows = status.steps.map(({ detail, state, text }) => [state, detail === '' ? text : `${text}: ${detail}`]);
      context.show(status, rows.length === 0 ? status.advice : `${aligned(rows)}\n\n${status.advice}`);
    },
  },
  {
    name: 'imports finish',
    syntax: '<cluster>',
    description: 'verify, let the target answer, and remove the mirror and the password',
    options: [
      ['--no-verify', 'without comparing all keys once more'],
      ['--force', 'even if others still write to the source'],
      ...PLANNING,
    ],
    run: (context, [name], options) =>
      planAndRun(
        context,
        api('POST /plans/finish-import', {
          name,
          verify: options.verify !== false,
          ...(options.force === true && { force: true }),
        }),
        options,
      ),
  },
  {
    name: 'imports cancel',
    syntax: '<cluster>',
    description: 'leave all changes at the source, and remove the mirror and the password',
    options: [['--force', 'without copying the last changes, as when the other server is lost'], ...PLANNING],
    run: (context, [name], options) =>
      planAndRun(context, api('POST /plans/cancel-import', { name, force: options.force === true }), options),
  },
];
