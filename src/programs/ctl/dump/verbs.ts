/**
 * The verbs that back up and restore a cluster without an admin. Their steps are loaded when they run, because they need
 * the storage engine.
 */
import { CacheError } from '../../../base';
import { Refusal } from '../../../operations/control/refusal';
import { EXIT, Failure } from '../failure';
import { change, read, type Verb } from '../verb';

const STANDALONE = ['--standalone <address>', 'in place of a cluster: one cache-server, with --password-file'] as const;

export const DUMP_VERBS: readonly Verb[] = [
  read('dump', '[file]', 'back up the keys, functions, users and settings, to a file or standard output', {
    options: [
      [
        '--server-password-file <file>',
        'password of the data nodes, if it differs (env: CACHECTL_SERVER_PASSWORD_FILE)',
      ],
      [
        '--survivor <address>',
        'without config servers: find the groups through this data node; the last writes may be missing',
      ],
      ['--keep <count>', 'for cron: write FILE-TIME.dump, and keep so many; code 5 if it is far smaller than the last'],
      STANDALONE,
    ],
    steps: async (context, [path], options) => (await import('./steps')).dump(context, path, options).catch(fail),
  }),
  read('dumps', '', 'on a machine of slotcache node: list the scheduled backups, newest first', {
    options: [
      ['--delete <name>', 'instead: delete that backup'],
      ['--accept-drop', 'instead: accept that the backups have become much smaller, so that the larger ones expire'],
    ],
    async steps(context, _words, options) {
      const { acceptDrops, deleteDump, listDumps } = await import('./steps');
      if (typeof options.delete === 'string') return deleteDump(context, options.delete).catch(fail);
      return (options.acceptDrop === true ? acceptDrops : listDumps)(context).catch(fail);
    },
  }),
  change(
    'restore',
    '[files...]',
    'load a dump, RDB files, standard input, or data that were set aside, into a cluster',
    {
      options: [
        ['--backup <name>', "in place of a file: a scheduled backup of slotcache node, or 'latest'"],
        ['--with-settings', 'also restore users, settings, slot rules and database modes'],
        ['--proxy <address>', 'the proxy that gets the keys (default: a registered one)'],
        ['--proxy-password-file <file>', 'its password, if it differs (env: CACHECTL_PROXY_PASSWORD_FILE)'],
        ['--replace', 'even if the cluster has keys; those with the same names are replaced'],
        ['--flush', 'delete all keys of the cluster first'],
        ['--skip-unknown-keys', 'leave out the keys of types that slotcache lacks'],
        [
          '--force',
          'even if keys of one group may be divided, the data may not fit, --flush leaves little, or lost writes were not acknowledged',
        ],
        ['--abandon', 'load nothing: keep the keys that an interrupted restore has left, so that backups go on'],
        STANDALONE,
      ],
      async steps(context, paths, options) {
        if (options.abandon !== true)
          return (await import('./steps')).restoreFiles(context, paths, options).catch(fail);
        if (paths.length > 0 || (options.backup ?? options.standalone) !== undefined)
          throw new Failure(EXIT.usage, '--abandon takes no backup, and is only for a cluster');
        context.show(await context.control.change('RESTORE END'), 'the keys stay as they are, and backups go on');
      },
    },
  ),
];

/** Errors of nodes and of files are neither bugs nor wrong usage. */
export function fail(error: Error): never {
  if (error instanceof Refusal) throw error;
  throw error instanceof CacheError || 'syscall' in error ? new Failure(EXIT.refused, error.message) : error;
}
