/**
 * `slotcache configs recover`: reads the files of a backup, and sends their content with the request. People save these files
 * with any shell and editor, so encoding, line ends and `--json` make no difference.
 */
import * as v from 'valibot';
import { CacheError, cutMessage, decodeText, MIB, readJson } from '../../base';
import type { Plain } from '../../operations';
import { ClusterView } from '../../slots';
import { EXIT, Failure } from './failure';
import { readUserFile } from './platform/spec-file';
import { textOf } from './present';
import { long, valuesOf } from './verb';

const BACKUP_BYTES_MAX = 16 * MIB;

export const RECOVER_VERB = long(
  'configs recover',
  '[nodes...]',
  'give new config servers the state of lost ones; name a data node as host:port',
  {
    options: [
      ['--view <file>', "a saved output of 'slotcache view'; a newer view of the nodes wins"],
      ['--settings <file>', "a saved output of 'slotcache settings get', if no view has the settings"],
      ['--id <cluster-id>', 'the id of the cluster, if only the proxies know it'],
      ['--force', 'even if data may be lost'],
    ],
    async steps(context, words, options) {
      const { settings, view } = valuesOf(options);
      const backup = [
        ...(view === undefined ? [] : ['VIEW', readBackup(view, 'view', parseView)]),
        ...(settings === undefined ? [] : ['SETTINGS', readBackup(settings, 'settings get', parseSettings)]),
      ];
      const answer = (await context.control.send([...words, ...backup], 'with-id')) as Record<string, Plain> & {
        notes: string[];
      };
      const { notes, ...facts } = answer;
      context.show(answer, [textOf(facts), ...notes.map((note) => `note: ${note}`)].join('\n'));
    },
  },
);

/** Returns the content as JSON. */
function readBackup(path: string, verb: string, parse: (text: string) => object): string {
  const text = decodeText(readUserFile(path, BACKUP_BYTES_MAX)).trim();
  try {
    return JSON.stringify(parse(text));
  } catch (error) {
    // A RangeError comes from JSON that is nested too deeply.
    if (!(error instanceof CacheError || error instanceof SyntaxError || error instanceof RangeError)) throw error;
    throw new Failure(EXIT.usage, `'${path}' is not the output of 'slotcache ${verb}': ${cutMessage(error.message)}`);
  }
}

function parseView(text: string): ClusterView {
  return ClusterView.parse(text.startsWith('"') ? JSON.parse(text) : text);
}

function parseSettings(text: string): object {
  const settings = text.startsWith('{')
    ? readJson(v.looseObject({}), text, 'it')
    : Object.fromEntries(text.split(/\n\s*/).map((line) => parseLine(line.trimEnd())));
  if (!('down-after-ms' in settings)) throw new SyntaxError('down-after-ms is missing');
  return settings;
}

function parseLine(line: string): [string, number] {
  const parts = /^([a-z-]+)\s+(\d+)$/.exec(line);
  if (parts === null) throw new SyntaxError(`${JSON.stringify(line.slice(0, 40))} is not a name and a number`);
  return [parts[1], Number(parts[2])];
}
