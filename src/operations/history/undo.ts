/**
 * A restore that first shows what it would do: of the keys of a past second, or of some keys of a backup.
 */
import { quote } from '../../base';
import type { Layout } from '../backup/layout';
import { loadRdb, type RdbFile } from '../backup/load-rdb';
import { restore, type RestoreContext, type Restored } from '../backup/restore';
import { findShortage, type Shortage } from '../backup/room';
import { Preview } from './preview';
import { rebuild, type RebuildOptions, type Source } from './rebuild';

export interface UndoOptions extends RebuildOptions {
  /** Whether the matching keys that the sources lack are deleted. */
  readonly flushes: boolean;
  /** Whether only keys return that do not exist. The others are left out of the files, so they need no room. */
  readonly onlyMissing?: boolean;
  readonly isForced: boolean;
}

export interface PreparedUndo {
  readonly counts: Readonly<Record<string, number>>;
  /** One line for each kind of change, with some of its keys. */
  readonly lines: readonly string[];
  /** Null if the keys fit, or with `isForced`. */
  readonly shortage: Shortage | null;
  /** @param layout that of a backup; the keys of a past second have been in this cluster, so they fit its layout */
  run(layout?: Layout): Promise<Restored>;
}

const KEY_BYTES_SHOWN = 60;
const TITLES = { return: 'return', change: 'change', go: 'go', same: 'are the same' } as const;

/** Makes the files of the restore in the folder of the options, and changes nothing else. */
export async function prepareUndo(
  target: RestoreContext,
  sources: AsyncIterable<Source> | Iterable<Source>,
  options: UndoOptions,
): Promise<PreparedUndo> {
  const { flushes, isForced, onlyMissing = false, pattern } = options;
  const files: RdbFile[] = [];
  const preview = new Preview(target, onlyMissing);
  const sift = onlyMissing ? preview.add.bind(preview) : undefined;
  try {
    for await (const source of sources) {
      for await (const { keyspace, path } of rebuild(target, source, options, sift)) {
        if (!onlyMissing) await preview.add(keyspace);
        files.push({ path, onlyMissing });
      }
    }
    if (flushes) await preview.addFlush(pattern);
  } finally {
    preview.close();
  }
  const { outcomes } = preview;
  const lines = (Object.keys(TITLES) as (keyof typeof TITLES)[]).map((kind) => {
    const { count, examples } = outcomes[kind];
    const names = (kind === 'same' ? [] : examples).map(
      ({ database, key }) =>
        quote(key.subarray(0, KEY_BYTES_SHOWN)) + (database === 0 ? '' : ` in database ${database}`),
    );
    const line = `${count.toLocaleString('en-US')} keys ${TITLES[kind]}${names.length > 0 ? `, such as ${names.join(', ')}` : ''}`;
    if (kind === 'change' && count > 0) return `${line}; they lose their later writes, unless you use --only-missing`;
    if (onlyMissing) return line.replace(TITLES.same, 'exist, and stay as they are');
    return kind === 'go' && !flushes ? `${line}; keys that were created later stay without --flush` : line;
  });
  const load = async (): Promise<number> => {
    if (flushes) await preview.flush(pattern);
    return loadAll(target, files);
  };
  return {
    counts: Object.fromEntries(Object.entries(outcomes).map(([kind, { count }]) => [kind, count])),
    lines,
    shortage: isForced ? null : await findShortage(target, files, flushes && pattern === null),
    run: (layout = { rules: [] }) =>
      restore(target, { layout, load, flushes: false, isPartial: pattern !== null || onlyMissing, isForced }),
  };
}

/** Resolves with the number of keys. */
export async function loadAll(context: RestoreContext, files: readonly RdbFile[]): Promise<number> {
  const { connect, report, signal, world } = context;
  let keys = 0;
  for (const [i, file] of files.entries()) {
    const progress = (share: number): void => report(`${Math.floor((100 * (i + share)) / files.length)} %`);
    keys += (await loadRdb(world, file, connect, signal, progress)).keys;
  }
  return keys;
}
