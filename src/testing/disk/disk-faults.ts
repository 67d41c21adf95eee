/**
 * DiskFaults: decides which operations on a simulated disk fail, and when the machine crashes.
 *
 * Every operation passes through `run`. It can fail because a test planned an error for the next operation of its
 * kind, or at random. The machine can also crash before the operation, in the middle of it, or after it but before
 * the caller gets the result. From then on every operation throws a DiskCrash with the same message. Operations that
 * change the disk are counted, so a test can crash the machine at each of them in turn.
 */
import { fileFailed, type Random } from '../../base';

/** The operations, as error messages name them. */
const WORDS = {
  open: 'open',
  read: 'read',
  size: 'look at',
  list: 'list',
  lock: 'lock directory',
  create: 'create',
  append: 'append to',
  write: 'write',
  sync: 'sync',
  truncate: 'truncate',
  rename: 'rename',
  remove: 'remove',
  makeDirectory: 'make directory',
  syncDirectory: 'sync directory',
} as const;

export type DiskOperation = keyof typeof WORDS;

/** Operations that change nothing. They are not crash points: a crash there equals a crash before the next change. */
const READ_ONLY: ReadonlySet<DiskOperation> = new Set<DiskOperation>(['open', 'read', 'size', 'list', 'lock']);

/** Side effects of an operation that does not succeed. Without them, such an operation changes nothing. */
export interface FailureEffects {
  /** Performs a part of the operation, because the machine crashes in the middle of it. */
  readonly whenInterrupted?: () => void;
  /** What an operation changes although it reports an error. */
  readonly whenFailed?: () => void;
}

/** The machine has crashed. Thrown by the operation during which it crashed and by all later ones. */
export class DiskCrash extends Error {
  override readonly name = 'DiskCrash';
}

export class DiskFaults {
  /** How many operations that change the disk have started. */
  operationCount = 0;
  /** The probability, from 0 to 1, that an operation fails with EIO. */
  errorRate = 0;
  private operationsUntilCrash = Infinity;
  private crashMessage: string | null = null;
  private readonly plannedErrors: { readonly operation: DiskOperation; readonly errno: string }[] = [];

  constructor(private readonly random: Random) {}

  /** Makes the next operation of this kind fail. Several planned errors are used in order. */
  failNext(operation: DiskOperation, errno: string): void {
    this.plannedErrors.push({ operation, errno });
  }

  /** Crashes the machine in the `count`-th operation from now that changes the disk. */
  crashAfter(count: number): void {
    this.operationsUntilCrash = count;
  }

  /** Performs an operation, or makes it fail. @throws CacheError FILE_FAILED; DiskCrash */
  run<T>(operation: DiskOperation, path: string, perform: () => T, effects: FailureEffects = {}): T {
    this.assertRunning();
    if (!READ_ONLY.has(operation)) {
      this.operationCount++;
      if (--this.operationsUntilCrash === 0) this.crash(operation, path, perform, effects);
    }
    const errno = this.errnoOf(operation);
    try {
      if (errno === null) return perform();
      effects.whenFailed?.();
      throw systemError(errno);
    } catch (cause) {
      throw fileFailed(WORDS[operation], path, cause);
    }
  }

  /** @throws DiskCrash */
  assertRunning(): void {
    if (this.crashMessage !== null) throw new DiskCrash(this.crashMessage);
  }

  private crash(operation: DiskOperation, path: string, perform: () => unknown, effects: FailureEffects): never {
    const point = CRASH_POINTS[this.random.below(CRASH_POINTS.length)];
    this.crashMessage = `the machine stopped ${point} operation ${this.operationCount}: ${WORDS[operation]} '${path}'`;
    try {
      if (point === 'in the middle of') effects.whenInterrupted?.();
      if (point === 'after') perform();
    } catch {
      // The operation would have failed. After the crash nothing can receive the error.
    }
    throw new DiskCrash(this.crashMessage);
  }

  private errnoOf(operation: DiskOperation): string | null {
    const index = this.plannedErrors.findIndex((fault) => fault.operation === operation);
    if (index >= 0) return this.plannedErrors.splice(index, 1)[0].errno;
    return this.errorRate > 0 && this.random.fraction() < this.errorRate ? 'EIO' : null;
  }
}

const CRASH_POINTS = ['before', 'in the middle of', 'after'] as const;

/** An error like those that the operating system throws. */
export function systemError(errno: string): Error {
  return Object.assign(new Error(`${errno}: simulated`), { code: errno });
}
