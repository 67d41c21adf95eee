/**
 * Shelves: the two ways in which scheduled dumps are named in their destination.
 *
 * Beside a dump are its *notes*: empty files whose names say something about it, so that one listing tells all.
 */
import { parseTime, timeText } from '../../parts/documents';

export interface Shelf {
  readonly folder: string;
  /** Takes a name in that folder, and returns the dump to which it belongs, or null. */
  dumpOf(entry: string): { name: string; atMs: number; cluster: string } | null;
  nameOf(atMs: number, cluster: string, machine: string): string;
  /** The path of a dump, or of its note. */
  pathOf(name: string, note?: string): string;
  /** What must be removed of a dump that has these files. */
  remainsOf(name: string, paths: readonly string[]): readonly string[];
}

const NAME = /^(\d{4})-(\d\d)-(\d\d)T(\d\d)(\d\d)(\d\d)Z_([\w-]{8})_[\w.-]+$/;
const CLUSTER_CHARS = 8;
const TIME = '$1-$2-$3T$4:$5:$6Z';

/** The files `dumps/<time>_<cluster>_<machine>/cache.dump` of `slotcache node`. */
export const MACHINE_SHELF: Shelf = {
  folder: 'dumps',
  dumpOf(name) {
    const cluster = NAME.exec(name)?.[7];
    return cluster === undefined ? null : { name, cluster, atMs: parseTime(name.replace(NAME, TIME)) };
  },
  nameOf: (atMs, cluster, machine) =>
    [timeText(atMs).replace(/:|\.\d+/g, ''), cluster.slice(0, CLUSTER_CHARS), machine].join('_'),
  pathOf: (name, note = 'cache.dump') => `dumps/${name}/${note}`,
  remainsOf: (name) => [`dumps/${name}`],
};

const OF_SERIES = /^\.?((.+)-(\d{8}T\d{6}Z))\.(dump|dump\.part|number-[\w-]+|drop-accepted)$/;

/** The files `<prefix>-<time>.dump` of `cachectl dump --keep`, in a folder that may have others. Their notes are hidden. */
export function seriesShelf(prefix: string): Shelf {
  return {
    folder: '.',
    dumpOf(entry) {
      const [, name, own, time] = OF_SERIES.exec(entry) ?? [];
      if (own !== prefix) return null;
      return { name, cluster: '', atMs: parseTime(time.replace(/(....)(..)(..)T(..)(..)(..)Z/, TIME)) };
    },
    nameOf: (atMs) => `${prefix}-${timeText(atMs).replace(/[-:]|\.\d+/g, '')}`,
    pathOf: (name, note) => (note === undefined ? `./${name}.dump` : `./.${name}.${note}`),
    remainsOf: (_name, paths) => paths,
  };
}
