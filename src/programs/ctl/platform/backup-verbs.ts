/**
 * The verbs for the files of backups. Those that make a plan are in cluster-verbs.ts.
 */
import { open } from 'node:fs/promises';
import { json } from 'node:stream/consumers';
import { api } from '../../../platform/api';
import { CacheError, realWorld, replaceFileLater, sum, systemReason } from '../../../base';
import { timeText } from '../../../parts/documents';
import { human } from '../../../parts/metrics';
import { sparingLarger } from '../dump/spare';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import { valuesOf } from '../verb';
import { listing, perform, type PlatformVerb } from './verb';

const timeOrNull = (atMs: number | null): string | null => (atMs ? timeText(atMs) : null);

export const BACKUP_VERBS: readonly PlatformVerb[] = [
  {
    name: 'clusters backups list',
    description: 'all backups',
    run: (context) =>
      listing(context, api('GET /backups'), ({ createdAtMs, expiresAtMs, fault, files, id, keys, origin, spec }) => ({
        id,
        cluster: spec.name,
        made: timeText(createdAtMs),
        groups: files.length,
        keys: keys ?? null,
        size: human(sum(files, ({ bytes }) => bytes)),
        by: origin ?? 'request',
        expires: timeOrNull(expiresAtMs),
        fault: fault ?? null,
      })),
  },
  {
    name: 'clusters backups status',
    description: 'the destination, and the schedule of each cluster',
    async run(context) {
      const status = await context.call('GET /backups/status');
      const { destination, failure } = status;
      const schedules = status.schedules.map(({ dueAtMs, lastAtMs, ...row }) => ({
        ...row,
        last: timeOrNull(lastAtMs),
        next: timeOrNull(dueAtMs),
      }));
      context.show(status, textOf({ destination: destination ?? "the admin's directory", failure, schedules }));
    },
  },
  {
    name: 'clusters backups export',
    syntax: '<backup> [file]',
    description: 'save a backup as one file (<backup>.backup)',
    async run(context, [id, file = `${id}.backup`]) {
      const answer = await context.transfer((await context.call('POST /backups/{id}/export', { id })).path);
      const world = realWorld();
      const pieces = sparingLarger(world, file, answer, context.say);
      const saved = await replaceFileLater(world.files, file, pieces).catch((error: Error) => {
        answer.destroy();
        const reason = error instanceof CacheError ? error.message : 'the transfer was cut; see the log of cache-admin';
        throw new Failure(EXIT.refused, reason);
      });
      context.show({ file, ...saved }, `saved ${human(saved.bytes)} in ${file}`);
    },
  },
  {
    name: 'clusters backups import',
    syntax: '<file>',
    description: "add the output of 'clusters backups export' or of 'backups create' as a backup, and print its id",
    options: [['--business <label>', 'the business that gets it (that of its cluster)']],
    async run(context, [path], options) {
      const ticket = await context.call('POST /backups/import', { business: valuesOf(options).business });
      await using file = await open(path).catch((error) => {
        throw new Failure(EXIT.usage, `cannot read '${path}': ${systemReason(error)}`);
      });
      if ((await file.stat()).isDirectory()) throw new Failure(EXIT.usage, `'${path}' is a directory`);
      const backup = (await json(await context.transfer(ticket.path, file.createReadStream()))) as { id: string };
      context.show(backup, backup.id);
    },
  },
  {
    name: 'clusters backups scan',
    description: 'check that the files of all backups are there, and find others in the destination',
    async run(context) {
      const scan = await context.call('POST /backups/scan');
      context.show(
        scan,
        [`found ${scan.found.length} more`, ...scan.skipped.map((why) => `skipped ${why}`)].join('\n'),
      );
    },
  },
  {
    name: 'clusters backups delete',
    syntax: '<backup>',
    description: 'delete a backup with its files',
    run: (context, [id]) => perform(context, api('DELETE /backups/{id}', { id })),
  },
];
