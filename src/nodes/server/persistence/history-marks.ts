/**
 * HistoryMarks: the small files beside the sets of the history (history-files.ts). Each name begins with a second:
 *
 *   <second>.dropped.<stream>.<offset>    a failover has dropped what this node had of that stream beyond that offset
 *   <second>.spared.<keys>.<from>         so many keys were deleted in the first set that was replaced in that second or later.
 *                                         During a rewrite, that may be in the next set too, if it begins by `from`
 *   <second>.rewound.<second>             the times in the files go back from the first second to the other
 *   <second>.restored                     the hashes of the keys that the restore of that second has changed
 */
import type { Files } from '../../../base';
import type { HistoryListing } from '../../../storage';
import { namesIn, pathIn } from './paths';

const MARK = /^(\d+)\.(dropped|spared|rewound|restored)(?:\.([0-9a-f]{40}))?(?:\.(\d+))?(?:\.(\d+))?$/;
/** An application may flush all day. So only the largest deletions and the newest one keep their files. */
const LARGEST_SPARED = 3;

export interface Spared {
  readonly second: number;
  readonly keys: number;
  readonly from: number;
}

interface Mark {
  readonly name: string;
  readonly second: number;
  readonly stream: string;
  readonly number: number;
  readonly from: number;
}

export class HistoryMarks {
  constructor(
    private readonly files: Files,
    private readonly folder: string,
  ) {}

  static isMark(name: string): boolean {
    return MARK.test(name);
  }

  get listing(): Pick<HistoryListing, 'dropped' | 'restored' | 'rewound'> {
    return {
      dropped: this.ofKind('dropped').map(({ number, stream }) => ({ stream, offset: number })),
      rewound: this.ofKind('rewound').map(({ number, second }) => ({ from: second, to: number })),
      restored: this.ofKind('restored').map(({ name, second }) => ({
        second,
        size: this.files.size(pathIn(this.folder, name)) ?? 0,
      })),
    };
  }

  get spared(): Spared[] {
    return this.ofKind('spared').map(({ from, number, second }) => ({ second, keys: number, from }));
  }

  /** Creates a mark, or adds to it. @throws CacheError FILE_FAILED */
  add(name: string, bytes: Uint8Array = new Uint8Array(0)): void {
    const { files, folder } = this;
    const path = pathIn(folder, name);
    files.makeDirectory(folder);
    const file = files.size(path) === null ? files.create(path) : files.append(path);
    try {
      if (bytes.length > 0) file.write(bytes, 0, bytes.length);
    } finally {
      file.close();
    }
  }

  /** @param replacedSecond when the newest set was replaced. All later marks are for the live set, so one is enough for them. */
  spare({ from, keys, second }: Spared, replacedSecond: number): void {
    const marks = this.ofKind('spared');
    const ofLive = second > replacedSecond ? marks.filter((mark) => mark.second > replacedSecond) : [];
    const name = `${second}.spared.${Math.max(keys, ...ofLive.map(({ number }) => number))}.${from}`;
    const smaller = marks.filter((mark) => !ofLive.includes(mark)).sort((a, b) => b.number - a.number);
    this.add(name);
    for (const mark of [...ofLive, ...smaller.slice(LARGEST_SPARED)])
      if (mark.name !== name) this.files.remove(pathIn(this.folder, mark.name));
  }

  private ofKind(wanted: string): Mark[] {
    return namesIn(this.files, this.folder).flatMap((name) => {
      const [, second, kind, stream, number, from] = MARK.exec(name) ?? [];
      return kind === wanted
        ? { name, second: Number(second), stream, number: Number(number), from: Number(from) }
        : [];
    });
  }
}
