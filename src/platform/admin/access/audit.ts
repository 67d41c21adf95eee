/**
 * Audit: the log of everything that accounts have requested, in `audit.log`.
 *
 * Each entry has the hash of the one before, so the last hash (the head) stands for the whole log. A chain alone cannot
 * show that its end was cut off or that all of it was computed again. Therefore each agent keeps the last head that it
 * has seen, and gets a new one only while the log still contains its old one.
 *
 * No entry is ever deleted. So the entries stay on disk, and a request reads only the *pages* of them that it needs.
 */
import { join } from 'node:path';
import { CacheError, nextTurn, replaceFileLater, type World } from '../../../base';
import { Problem } from '../../../operations';
import { lineOf, readRecords, RecordLog, recordsOf } from '../record-log';
import { hashOf } from './secrets';

export interface AuditEntry {
  readonly number: number;
  readonly atMs: number;
  readonly by: string;
  readonly from: string;
  readonly request: string;
  readonly input: unknown;
  /** `requested` is written before anything happens. If the request then fails, a second entry has the reason. */
  readonly outcome: string;
  /** Heads that this log does not contain, and that an administrator has accepted. */
  readonly accepted?: readonly string[];
  readonly previous: string;
}

const PAGE_ENTRIES = 256;

export class Audit {
  private readonly path: string;
  private readonly log: RecordLog<AuditEntry>;
  /** The first entry of each page, and its place in the file. */
  private readonly pages: { readonly number: number; readonly offset: number }[] = [];
  private readonly accepted = new Set(['']);
  private count = 0;
  private isPrepending = false;
  /** The numbers of the entries that accept heads. */
  readonly breaks: number[] = [];
  /** `<number>:<hash>` of the last entry. */
  head = '';

  constructor(
    private readonly world: World,
    directory: string,
    onFailure: (error: Error) => void,
  ) {
    this.path = join(directory, 'audit.log');
    this.log = new RecordLog(world.files, this.path, (entry, offset) => this.take(entry, offset), onFailure);
    this.head = headOf(this.page(this.pages.length - 1).at(-1));
  }

  record(facts: Omit<AuditEntry, 'number' | 'atMs' | 'previous'>): void {
    const entry = { number: this.count + 1, atMs: this.world.clock.wallMs(), ...facts, previous: this.head };
    const offset = this.log.size;
    this.log.append(entry);
    this.take(entry, offset);
    this.head = headOf(entry);
  }

  /** Puts a restored log before the present entries. Those get new numbers, and their former heads stay valid. */
  async prepend(restored: AsyncIterable<readonly AuditEntry[]>): Promise<void> {
    if (this.isPrepending) throw new Problem('refused', 'another backup of the state is being restored');
    const { files } = this.world;
    const path = `${this.path}.restored`;
    let last: AuditEntry | undefined;
    async function* lines(): AsyncIterable<Buffer> {
      for await (const entries of restored) {
        last = entries.at(-1) ?? last;
        yield Buffer.concat(entries.map(lineOf));
      }
    }
    this.isPrepending = true;
    try {
      await replaceFileLater(files, path, lines());
      if (last === undefined || this.hasEntry(headOf(last))) return;
      const present = chainedAfter(last, [...this.entries()]);
      this.log.replaceBy(path, present);
      this.pages.length = this.breaks.length = 0;
      readRecords<AuditEntry>(files, this.path, (entry, offset) => this.take(entry, offset));
      this.head = headOf(present.at(-1) ?? last);
    } finally {
      this.isPrepending = false;
      files.remove(path);
    }
  }

  contains(head: string): boolean {
    return head === this.head || this.accepted.has(head) || this.hasEntry(head);
  }

  /** The entries that the file has when the first one is read. */
  *entries(): Generator<AuditEntry> {
    for (const { value } of recordsOf<AuditEntry>(this.world.files, this.path)) yield value;
  }

  /** The last entries, newest first. @param by only those of this account */
  async latest(count: number, by?: string): Promise<AuditEntry[]> {
    const found: AuditEntry[] = [];
    for (let index = this.pages.length - 1; index >= 0; index--) {
      const entries = this.page(index).filter((entry) => by === undefined || entry.by === by);
      if (found.push(...entries.reverse()) >= count || index === 0) break;
      await nextTurn(this.world.timers);
    }
    return found.slice(0, count);
  }

  /** Reads the file again, and resolves with a sentence for each sign that it was changed. */
  async faults(): Promise<string[]> {
    const { count, head: lastHead } = this;
    const faults: string[] = [];
    let head = '';
    try {
      for (const entry of this.entries()) {
        if (entry.previous !== head) faults.push(`the entry before number ${entry.number} was changed or removed`);
        head = headOf(entry);
        if (entry.number % PAGE_ENTRIES === 0) await nextTurn(this.world.timers);
      }
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return [error.message];
    }
    return head === lastHead ? faults : [...faults, `the file does not end with entry ${count} as it was written`];
  }

  close(): void {
    this.log.close();
  }

  private hasEntry(head: string): boolean {
    const number = Number.parseInt(head, 10);
    try {
      const entries = this.page(this.pages.filter((page) => page.number <= number).length - 1);
      return entries.some((entry) => entry.number === number && headOf(entry) === head);
    } catch (error) {
      if (error instanceof CacheError && error.code === 'BAD_LOG') return false;
      throw error;
    }
  }

  private page(index: number): AuditEntry[] {
    if (index < 0) return [];
    const { pages, path, world } = this;
    const records = recordsOf<AuditEntry>(world.files, path, pages[index].offset, pages.at(index + 1)?.offset);
    return Array.from(records, ({ value }) => value);
  }

  private take({ accepted, number }: AuditEntry, offset: number): void {
    if (this.pages.length === 0 || number % PAGE_ENTRIES === 0) this.pages.push({ number, offset });
    this.count = number;
    if (accepted === undefined) return;
    this.breaks.push(number);
    for (const head of accepted) this.accepted.add(head);
  }
}

/** Numbers entries anew. The last one accepts their former heads. */
function chainedAfter(last: AuditEntry, entries: readonly AuditEntry[]): AuditEntry[] {
  return entries.map((entry) => {
    last = { ...entry, number: last.number + 1, previous: headOf(last) };
    if (entry !== entries.at(-1)) return last;
    return { ...last, accepted: [...(entry.accepted ?? []), ...entries.map(headOf)] };
  });
}

function headOf(entry: AuditEntry | undefined): string {
  return entry === undefined ? '' : `${entry.number}:${hashOf(JSON.stringify(entry))}`;
}
