/** Temporary directories. */
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const made: string[] = [];
process.on('exit', removeFolders);

/** An empty directory. It is removed at the end of the test file, or else of the process. */
export function makeFolder(): string {
  made.push(mkdtempSync(join(tmpdir(), 'slotcache-test-')));
  return made.at(-1)!;
}

export function removeFolders(): void {
  for (const path of made.splice(0)) rmSync(path, { recursive: true, force: true, maxRetries: 3 });
}

/** The directory of a drill. It is removed at the end, or kept if the drill failed; the failure message then names it. */
export class Folder {
  readonly path = mkdtempSync(join(tmpdir(), 'slotcache-drill-'));
  private isKept = false;

  /** Returns a path inside the folder. */
  at(...names: string[]): string {
    return join(this.path, ...names);
  }

  /** Copies a directory into the folder. Returns the path of the copy. */
  copy(directory: string, name: string): string {
    const target = this.at(name);
    rmSync(target, { recursive: true, force: true });
    cpSync(directory, target, { recursive: true });
    return target;
  }

  removeCopy(name: string): void {
    rmSync(this.at(name), { recursive: true, force: true });
  }

  keep(): void {
    this.isKept = true;
  }

  dispose(): void {
    if (!this.isKept) rmSync(this.path, { recursive: true, force: true });
  }
}
