/**
 * Audit: the log of everything that accounts have requested, in `audit.log`.
 *
 * Each entry has the hash of the one before, so the last hash (the head) stands for the whole log. A chain alone cannot
 * show that its end was cut off or that all of it was computed again. Therefore each agent keeps the last head that it
 * has seen, and gets a new one only while the log still contains its old one.
 */
import { join } from 'node:path';
import { CacheError, type World } from '../../../base';
import { readRecords, RecordLog } from '../record-log';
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

export class Audit {
  private readonly path: string;
  private readonly log: RecordLog<AuditEntry>;
  private readonly known = new Set(['']);
  private count = 0;
  /** `<number>:<hash>` of the last entry. */
  head = '';

  constructor(
    private readonly world: World,
    directory: string,
    onFailure: (error: Error) => void,
  ) {
    this.path = join(directory, 'audit.log');
    this.log = new RecordLog(world.files, this.path, (entry) => this.take(entry), onFailure);
  }

  record(facts: Omit<AuditEntry, 'number' | 'atMs' | 'previous'>): void {
    const entry = { number: this.count + 1, atMs: this.world.clock.wallMs(), ...facts, previous: this.head };
    this.log.append(entry);
    this.take(entry);
  }

  /** Puts a restored log before the present entries. Those get new numbers, and their former heads stay valid. */
  prepend(restored: readonly AuditEntry[]): void {
    if (restored.length === 0) return;
    const present = this.entries();
    if (present.some((entry) => headOf(entry) === headOf(restored.at(-1)!))) return;
    const all = [...restored];
    for (const entry of present) {
      const last = all.at(-1)!;
      all.push({ ...entry, number: last.number + 1, previous: headOf(last) });
    }
    if (present.length > 0) {
      const last = all.pop()!;
      all.push({ ...last, accepted: [...(last.accepted ?? []), ...present.map(headOf)] });
    }
    this.log.rewrite(all);
    for (const entry of all) this.take(entry);
  }

  contains(head: string): boolean {
    return this.known.has(head);
  }

  entries(): AuditEntry[] {
    const entries: AuditEntry[] = [];
    readRecords<AuditEntry>(this.world.files, this.path, (entry) => entries.push(entry));
    return entries;
  }

  /** Reads the file again, and returns a sentence for each sign that it was changed. */
  faults(): string[] {
    const faults: string[] = [];
    let head = '';
    try {
      for (const entry of this.entries()) {
        if (entry.previous !== head) faults.push(`the entry before number ${entry.number} was changed or removed`);
        head = headOf(entry);
      }
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return [error.message];
    }
    return head === this.head
      ? faults
      : [...faults, `the file does not end with entry ${this.count} as it was written`];
  }

  close(): void {
    this.log.close();
  }

  private take(entry: AuditEntry): void {
    this.count = entry.number;
    this.head = headOf(entry);
    for (const head of [this.head, ...(entry.accepted ?? [])]) this.known.add(head);
  }
}

function headOf(entry: AuditEntry): string {
  return `${entry.number}:${hashOf(JSON.stringify(entry))}`;
}
