/**
 * A restore that first shows what it would do: it writes a plan of differences (backup/changes.ts), and later applies just that.
 */
import { join } from 'node:path';
import { Bytes, MIB, sum } from '../../base';
import { bytesText } from '../../parts/documents';
import { forEachKey, type Keyspace } from '../../storage';
import { Applier } from '../backup/applier';
import { PlanFile, type Change } from '../backup/changes';
import { Differences, type SizedBatch, type SizedChange } from '../backup/differences';
import type { Layout } from '../backup/layout';
import { applyLibraries, NO_LIBRARIES, planLibraries, type LibraryPlan } from '../backup/libraries';
import { failureText, type Loaded } from '../backup/load-rdb';
import { COMPARED_BYTES_MAX } from '../backup/present-keys';
import { filledDatabases, restore, slotFinderOf, type RestoreContext, type Restored } from '../backup/restore';
import { densityOf, Room } from '../backup/room';
import { Sender } from '../backup/sender';
import { KeySet } from './key-set';
import type { RebuildOptions } from './rebuild';
import { requireScratch } from './scratch';

/** Which keys a restore is about. */
export interface Choice {
  /** A pattern as for SCAN; null for all keys and the function libraries. */
  readonly pattern: string | null;
  readonly databases?: readonly number[] | undefined;
  /** The keys and libraries that an earlier restore has changed. */
  readonly changed?: KeySet | undefined;
}

export interface UndoOptions extends Choice, RebuildOptions {
  /** Whether the chosen keys that the sources lack are deleted. */
  readonly flushes: boolean;
  /** Whether only keys return that do not exist. */
  readonly onlyMissing?: boolean | undefined;
  /** Whether keys that exist only get their former expiry back. */
  readonly onlyExpiry?: boolean | undefined;
  /** Whether it goes on if the keys may not fit, or may be divided. */
  readonly isForced: boolean;
  /** Whether present values are replaced although they are too large to be compared; by default, as `isForced`. */
  readonly replacesAll?: boolean;
  readonly keepsLibraries?: boolean;
  /** Whether the sources can know this key. Without it, they know all. */
  readonly covers?: ((database: number, key: Bytes) => boolean) | undefined;
}

/** Some of the keys of the past. */
export interface Part {
  readonly keyspace: Keyspace;
  /** Parts with the same origin are taken to compress equally well. */
  readonly origin: unknown;
  readonly libraries: () => readonly Uint8Array[];
  /** Returns an RDB file with these keys, or more of their kind, and that file's fields. */
  readonly file: () => string;
  readonly fields?: ReadonlyMap<string, string>;
}

export interface UndoRun {
  /** That of a backup; the keys of a past second have been in this cluster, so they fit its layout. */
  readonly layout?: Layout | undefined;
  /** Is told which keys were changed. The names of libraries are in the database LIBRARIES. */
  readonly record?: ((database: number, keys: readonly Buffer[]) => Promise<void>) | undefined;
}

export interface PreparedUndo {
  readonly counts: Readonly<Record<'return' | 'change' | 'go' | 'same', number>>;
  /** One line for each kind of change, with some of its keys. */
  readonly lines: readonly string[];
  readonly room: Room;
  run(how?: UndoRun): Promise<Restored & { readonly keptText: string }>;
}

const LIBRARIES = -1;
const KEYS_AT_ONCE = 1000;
const CHECKED_EVERY_BYTES = 8 * MIB;

export function isChosen({ changed, databases }: Choice, database: number, key: Bytes): boolean {
  return databases?.includes(database) !== false && changed?.has(database, key) !== false;
}

/** Makes the files of the plan in the folder of the options, and changes nothing else. */
export async function prepareUndo(
  target: RestoreContext,
  parts: AsyncIterable<Part>,
  options: UndoOptions,
): Promise<PreparedUndo> {
  const plan = new Plan(target, options, await Room.read(target, false));
  const { changed, databases, flushes, onlyMissing, pattern } = options;
  const isAboutAll = pattern === null && databases === undefined && onlyMissing !== true && !options.onlyExpiry;
  const hasLibraries = isAboutAll && options.keepsLibraries !== true;
  const codes: Uint8Array[] = [];
  try {
    for await (const part of parts) {
      await plan.add(part);
      if (hasLibraries) codes.push(...part.libraries().filter((code) => !codes.includes(code)));
    }
    if (flushes) await plan.addDeletions();
    const wasChanged = changed && ((name: string) => changed.has(LIBRARIES, new Bytes(Buffer.from(name, 'latin1'))));
    if (hasLibraries) plan.libraries = await planLibraries(plan.sender, codes, { flushes, isChosen: wasChanged });
  } finally {
    plan.close();
  }
  const { change, go, return: returning, same } = plan.differences.tallies;
  const isPartial = !isAboutAll || changed !== undefined || options.covers !== undefined;
  return {
    counts: { return: returning.count, change: change.count, go: go.count, same: same.count },
    lines: plan.lines,
    room: plan.room,
    async run({ layout = { rules: [] }, record } = {}) {
      let keptText = '';
      const load = async (): Promise<Loaded> => {
        const { applier, refusal } = await plan.apply(record);
        keptText = `${applier.kept.text('stay, because clients have written them since the preview, or they were evicted')}. To get their old values, stop those clients, and repeat the restore with --match for these keys`;
        return { keys: applier.keys, kept: applier.kept.count, failure: failureText(applier, refusal) };
      };
      const restored = await restore(target, { layout, load, flushes: false, isPartial, isForced: options.isForced });
      return { ...restored, keptText };
    },
  };
}

class Plan {
  readonly sender: Sender;
  readonly differences: Differences;
  libraries: LibraryPlan = NO_LIBRARIES;
  /**
   * The changes that free memory come first, so that the others find it. But after SWAPDB, a key that goes may have the only
   * copy of a value whose name is in use in the other database. It goes last, and only if that value has returned.
   */
  private readonly files: readonly [freeing: PlanFile, growing: PlanFile, namesakes: PlanFile];
  private readonly changedNames = new KeySet();
  private readonly restored = new KeySet();
  private density = 1;
  private origin: unknown;
  private checkedBytes = 0;

  constructor(
    private readonly target: RestoreContext,
    private readonly options: UndoOptions,
    readonly room: Room,
  ) {
    const { connect, signal, world } = target;
    const { folder, isForced, onlyMissing, replacesAll = isForced } = options;
    room.freesFirst = true;
    this.sender = new Sender(world, connect, signal);
    const fileOf = (name: string): PlanFile => new PlanFile(world.files, join(folder, `plan-${name}`));
    this.files = [fileOf('freeing'), fileOf('growing'), fileOf('namesakes')];
    this.differences = new Differences(this.sender, {
      onlyMissing,
      onlyExpiry: options.onlyExpiry,
      isForced: replacesAll,
      measure: (database, key, bytes, replacedBytes) => room.add(database, key, bytes, replacedBytes, this.density),
    });
  }

  get lines(): string[] {
    const { change, go, return: returning, same, unread } = this.differences.tallies;
    const { flushes, onlyMissing } = this.options;
    if (this.options.onlyExpiry === true)
      return [change.text('get their former expiry back'), same.text('stay as they are, or are gone', false)];
    const tooLarge = `stay, because they are too large to be compared (${bytesText(COMPARED_BYTES_MAX)})`;
    const loss =
      change.count > 0 ? `; they lose their later writes${flushes ? '' : ', unless you use --only-missing'}` : '';
    const later = go.count > 0 ? ', with all their later writes' : '';
    const unseen =
      onlyMissing === true && same.count > 0 ? '; without --only-missing, the preview shows which of them differ' : '';
    return [
      returning.text('return'),
      change.text('change') + loss,
      go.text('go') + (flushes || onlyMissing === true ? later : '; keys that were created later stay without --flush'),
      same.text(onlyMissing === true ? 'exist, and stay as they are' : 'are the same', false) + unseen,
      ...(unread.count > 0
        ? [`${unread.text(tooLarge)}; --force replaces them, whatever clients write meanwhile`]
        : []),
      ...this.libraries.lines,
    ];
  }

  async add({ fields, file, keyspace, origin }: Part): Promise<void> {
    const name = new Bytes();
    const databases = [...keyspace.usedDatabases()].filter(({ size }) => size > 0);
    if (databases.length > 0 && origin !== this.origin) {
      this.origin = origin;
      this.density = await densityOf(this.target, this.room, file, fields);
    }
    for await (const batch of this.differences.of(keyspace)) this.write(batch);
    // By now, the keys that have expired are gone.
    for (const database of this.options.flushes ? databases : [])
      forEachKey(database, (record) => this.restored.add(database.index, keyspace.records.key(record, name)));
  }

  /** Deletes the chosen keys that the restore lacks. It must be called after the last `add`. */
  async addDeletions(): Promise<void> {
    const { options, restored, sender, target } = this;
    for (const database of await filledDatabases(target, options.databases)) {
      const goes = (key: Bytes): boolean =>
        !restored.has(database, key) && isChosen(options, database, key) && options.covers?.(database, key) !== false;
      let cursor = '0';
      do {
        const words = ['SCAN', cursor, 'MATCH', options.pattern ?? '*', 'COUNT', KEYS_AT_ONCE];
        const [next, keys] = (await sender.command(database, ...words)) as [Buffer, Buffer[]];
        const going = keys.filter((key) => goes(new Bytes(key)));
        for await (const batch of this.differences.deletionsOf(database, going)) this.write(batch);
        cursor = String(next);
      } while (cursor !== '0');
    }
  }

  async apply(record: UndoRun['record']): Promise<{ applier: Applier; refusal: string }> {
    const { files, libraries, room, sender, target } = this;
    const applier = new Applier(sender, {
      overdraftBytes: room.overdraftBytes,
      slotOf: await slotFinderOf(target),
      ...(record && { record }),
    });
    let doneBytes = 0;
    try {
      const refusal = await applyLibraries(sender, libraries);
      await record?.(
        LIBRARIES,
        libraries.names.map((name) => Buffer.from(name, 'latin1')),
      );
      for (const file of files) {
        for (const [batch, bytes] of file.batches()) {
          const stays = ({ key }: Change): boolean =>
            file === files[2] && applier.keptNames.has(key.toString('latin1'));
          for (const { key } of batch.changes.filter(stays)) applier.kept.add(batch.database, key);
          await applier.apply({ ...batch, changes: batch.changes.filter((change) => !stays(change)) });
          target.report(`${Math.floor((100 * (doneBytes += bytes)) / this.bytes)} %`);
        }
      }
      return { applier, refusal: refusal || (libraries.obstacles.at(0) ?? '') };
    } finally {
      sender.close();
    }
  }

  close(): void {
    this.sender.close();
    for (const file of this.files) file.close();
  }

  private get bytes(): number {
    return sum(this.files, ({ bytes }) => bytes);
  }

  private write({ changes, database }: SizedBatch): void {
    if (this.bytes >= this.checkedBytes) {
      requireScratch(this.target.world.files, this.options, CHECKED_EVERY_BYTES);
      this.checkedBytes = this.bytes + CHECKED_EVERY_BYTES;
    }
    const placeOf = ({ found, growsBy, key, payload }: SizedChange): number => {
      if (payload.length === 0) return this.changedNames.has(0, new Bytes(key)) ? 2 : 0;
      if (found !== null && this.options.flushes) this.changedNames.add(0, new Bytes(key));
      return Number(growsBy > 0);
    };
    for (const [place, some] of Map.groupBy(changes, placeOf)) this.files[place].add({ database, changes: some });
  }
}
