/**
 * The parts of a restore, from the history or from the files of a backup.
 */
import { Bytes, globMatch } from '../../base';
import { forEachKey } from '../../storage';
import { piecesOf, type RdbFile } from '../backup/load-rdb';
import type { OperationContext } from '../context';
import { rebuild, type RebuildOptions, type Source } from './rebuild';
import { isChosen, type Choice, type Part } from './undo';

export async function* partsOfSources(
  context: OperationContext,
  sources: AsyncIterable<Source>,
  options: Choice & RebuildOptions,
): AsyncIterable<Part> {
  for await (const source of sources) {
    const owns = (database: number, key: Bytes): boolean =>
      source.owns?.(database, key) !== false && isChosen(options, database, key);
    for await (const { keyspace, libraries, save } of rebuild(context, { ...source, owns }, options))
      yield { keyspace, origin: source, libraries: () => libraries, file: save };
  }
}

/** Only the first change of a key applies. So the last file comes first, and wins. */
export async function* partsOfFiles(
  { report, signal, world }: OperationContext,
  files: readonly RdbFile[],
  choice: Choice,
): AsyncIterable<Part> {
  const glob = choice.pattern === null ? null : Buffer.from(choice.pattern);
  const key = new Bytes();
  for (const [i, file] of files.toReversed().entries()) {
    const progress = (share: number): void => report(`comparing: ${Math.floor((100 * (i + share)) / files.length)} %`);
    for await (const { keyspace, loader } of piecesOf(world, file, signal, progress)) {
      for (const database of keyspace.usedDatabases()) {
        forEachKey(database, (record) => {
          const { buffer, end, start } = keyspace.records.key(record, key);
          const matches = glob === null || globMatch(glob, 0, glob.length, buffer, start, end, false);
          if (!matches || !isChosen(choice, database.index, key)) database.evict(record);
        });
      }
      yield { keyspace, origin: file, libraries: () => loader.functions, file: () => file.path, fields: loader.aux };
    }
  }
}
