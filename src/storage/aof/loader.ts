/**
 * AofLoader: reads one append-only file and passes its commands to a callback, for a limited time per step.
 *
 * The whole file is first inspected (inspection.ts), which determines how much of it is valid. Then this part
 * is read again and executed. So a file that is refused is refused before its first command, and the callback
 * receives only complete transactions, including MULTI and EXEC. Before anything is appended to the file, the
 * caller must truncate it to `cutAt`.
 *
 * With a thread, the inspection runs just ahead of the execution. Each command is still verified before it is executed, but
 * those before a damaged place have run when the file is refused.
 */
import { CacheError, type ReadableFile } from '../../base';
import type { ReceivedCommand } from '../../resp';
import { AofInspection, type AofFileOptions } from './inspection';
import { InspectionAhead, type Verdict } from './inspection-ahead';
import { sharedFileOf, type JobThreads } from '../jobs/job';
import type { StreamPosition } from '../journal';
import { readReplicationLine } from './format';
import { ANNOTATION, AofReader, COMMAND } from './reader';

/** The clock is checked after this many commands. */
const COMMANDS_PER_CLOCK_CHECK = 16;

export class AofLoader {
  /**
   * The position of the loaded data in the replication stream. Begins as `placeBefore` and changes with each
   * #REPL line. Null if commands follow the last #REPL line.
   */
  place: StreamPosition | null;
  /** Null until the file has been inspected. */
  private verdict: Verdict | null = null;
  private ahead: InspectionAhead | null = null;
  private inspection: AofInspection | null = null;
  private readonly reader: AofReader;

  /** The caller must close the file. `execute` may use the command only until it returns. */
  constructor(
    private readonly file: ReadableFile,
    private readonly options: AofFileOptions,
    private readonly execute: (command: ReceivedCommand) => void,
    placeBefore: StreamPosition | null = null,
  ) {
    this.place = placeBefore;
    this.reader = new AofReader(file, options.from, file.size, options.limits);
  }

  /** @internal Lets a thread inspect the file. It must be called before the first step, and `abandon` after the last. */
  inspectOn(threads: JobThreads): void {
    const { options } = this;
    const file = sharedFileOf(this.file);
    const thread = file && threads.start({ kind: 'inspect', file, options }, file.size - options.from);
    this.ahead = thread && new InspectionAhead(thread);
  }

  /** @internal */
  abandon(): void {
    this.ahead?.stop();
  }

  /** The offset up to which commands have been executed. */
  get position(): number {
    return this.reader.position;
  }

  /** Valid after the end: the size to which the file must be truncated; null if it is complete. */
  get cutAt(): number | null {
    return this.tear === null ? null : this.verdict!.end;
  }

  /** Valid after the end: why the file must be truncated, for the log; null if it is complete. */
  get tear(): string | null {
    return this.verdict?.tear ?? null;
  }

  /**
   * Valid after the end: whether the kept part of the file ends with a batch of this server or is empty. If
   * not, Redis wrote to it last, and the caller should begin a new increment instead of appending: after a
   * power failure, an incomplete end could not be distinguished from damage there.
   */
  get endsWithBatch(): boolean {
    return this.verdict?.endsWithBatch ?? true;
  }

  /** Valid after the end: the offset of the seal at the end of the kept part (renewal.ts); null if there is none. */
  get sealStart(): number | null {
    return this.verdict?.sealStart ?? null;
  }

  /**
   * Continues until `isTimeUp` returns true. Returns true when all commands have been executed.
   * @throws CacheError BAD_AOF: the file is damaged, or incomplete and may not be cut. None of its commands
   * was executed.
   */
  step(isTimeUp: () => boolean): boolean {
    const { ahead } = this;
    while (this.verdict === null && ahead?.isOver === false) {
      if (!this.executeTo(ahead.end, isTimeUp)) return false;
      ahead.follow();
      this.verdict = ahead.verdict;
      if (isTimeUp()) return false;
    }
    if (this.verdict === null) {
      this.inspection ??= new AofInspection(this.file, this.options);
      if (!this.inspection.step(isTimeUp)) return false;
      this.verdict = this.inspection;
    }
    if (!this.executeTo(this.verdict.end, isTimeUp)) return false;
    this.reader.close();
    return true;
  }

  private executeTo(end: number, isTimeUp: () => boolean): boolean {
    const { reader } = this;
    for (let items = 1; reader.position < end; items++) {
      const answer = reader.next();
      if (answer === COMMAND) {
        this.execute(reader);
        this.place = null;
      } else if (answer === ANNOTATION) {
        this.place = readReplicationLine(reader.buffer, reader.commandStart, reader.commandEnd) ?? this.place;
      } else {
        throw this.changedError(reader.start);
      }
      if (items % COMMANDS_PER_CLOCK_CHECK === 0 && isTimeUp()) return false;
    }
    return true;
  }

  private changedError(offset: number): CacheError {
    return new CacheError(
      'BAD_AOF',
      `${this.options.path}, byte ${offset}: the file has changed while it was being loaded`,
    );
  }
}
