/**
 * How append-only files say when their writes were made, so that they can be replayed up to a second.
 *
 * A single server writes Redis' line `#TS:<second>`. In a group, the master puts the note
 * `slotcache:time <second> [<placement> [own]]` into its stream, before the first write of each second. So all members
 * have the same times, however late they get the writes. Keys of slots that come or go are in the files of two groups,
 * so the note also has the placement of the keys whenever that has changed.
 *
 * Each increment begins with a time that no earlier write exceeds, its *head*. A member repeats the last note there. If it
 * knows none, it writes one of its `own`, which says nothing about the writes that follow it.
 */
import * as v from 'valibot';
import { jsonOrNull, type Files } from '../../base';
import { DATABASE_MODES, type ClusterView } from '../../slots';

const PLACEMENT = v.object({
  /** The group whose stream this is, and the version of the view in which its master has found the placement. */
  group: v.number(),
  version: v.number(),
  slots: v.array(v.tuple([v.number(), v.number(), v.number()])),
  rules: v.array(v.string()),
  databases: v.array(
    v.object({ database: v.number(), mode: v.picklist(DATABASE_MODES), home: v.exactOptional(v.number()) }),
  ),
});

/** Which group owns which keys. */
export type KeyPlacement = v.InferOutput<typeof PLACEMENT>;

export interface TimeNote {
  readonly second: number;
  /** It is null if it has not changed, or is not known. */
  readonly placement: KeyPlacement | null;
  readonly isOwn: boolean;
}

const HEAD = /^#SYNC:0\r\n#CRC:\w+ \d+\r\n#SYNC:\d+\r\n(?:#TS:|\*2\r\n\$4\r\nECHO\r\n\$\d+\r\nslotcache:time )(\d+)/;
const HEAD_BYTES = 160;

export function placementOf(view: ClusterView, group: number): KeyPlacement {
  return v.parse(PLACEMENT, {
    group,
    version: view.version,
    slots: view.ranges(),
    rules: view.rules.texts,
    databases: view.databases.entries.filter(({ mode }) => mode !== 'spread'),
  });
}

export function timeNoteText({ second, placement, isOwn }: TimeNote): string {
  if (placement === null && !isOwn) return String(second);
  return `${second} ${Buffer.from(JSON.stringify(placement)).toString('base64')}${isOwn ? ' own' : ''}`;
}

export function readTimeNote([second, placement, own]: readonly (string | undefined)[]): TimeNote {
  return {
    second: Number(second),
    placement: placement === undefined ? null : jsonOrNull(PLACEMENT, Buffer.from(placement, 'base64').toString()),
    isOwn: own !== undefined,
  };
}

/**
 * Returns the first second to which a base with these increments can be restored; null if they have no times.
 * @throws CacheError FILE_FAILED
 */
export function firstSecondOf(files: Files, increments: readonly string[]): number | null {
  const head = Buffer.alloc(HEAD_BYTES);
  for (const path of increments) {
    const file = files.open(path);
    try {
      const second = HEAD.exec(head.toString('latin1', 0, file.read(head, 0, HEAD_BYTES, 0)))?.[1];
      if (second !== undefined) return Number(second) + 1;
    } finally {
      file.close();
    }
  }
  return null;
}

export const HISTORY_FOLDER = 'slotcache-history';
/** The name under which SLOTCACHE HISTORY reads the record of a restore, with its second in place of a set. */
export const RESTORED_FILE = 'restored';

/** The reply to SLOTCACHE HISTORY. */
export const HISTORY_LISTING = v.object({
  nowMs: v.number(),
  /** The oldest comes first. The set that is still being written has the id 0. */
  sets: v.array(
    v.object({
      id: v.number(),
      /** The first second that it can restore, and a second after which it can restore none. */
      from: v.number(),
      to: v.number(),
      files: v.array(v.object({ name: v.string(), size: v.number() })),
    }),
  ),
  /** The writes of these streams beyond these offsets are in the files, but a failover has dropped them. */
  dropped: v.array(v.object({ stream: v.string(), offset: v.number() })),
  /** A clock was set back, so the times in the files go back from one second to another. */
  rewound: v.exactOptional(v.array(v.object({ from: v.number(), to: v.number() }))),
  /** The restores whose changes are recorded. A node that cannot record them lacks this field. */
  restored: v.exactOptional(v.array(v.object({ second: v.number(), size: v.number() }))),
});

export type HistoryListing = v.InferOutput<typeof HISTORY_LISTING>;
export type HistorySet = HistoryListing['sets'][number];

/** SLOTCACHE HISTORY returns a file in pieces of this size. */
export const HISTORY_READ_BYTES = 256 * 1024;
