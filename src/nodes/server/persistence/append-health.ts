/**
 * AppendHealth: failures of the append-only file, and their consequences.
 *
 * A write that fails is tried again, and after a success all is well. A sync that fails is not tried again: the data
 * that it should have made durable may be lost, and the next sync may wrongly report success. Under `appendfsync
 * always` the node has then failed and must end. Under other policies, writes are refused until a rewrite has put
 * everything into new files. (Redis acknowledges writes in both cases, or exits.)
 */
import type { Log } from '../../../base';
import type { ServerSettings } from '../settings';
import { reasonOf } from './paths';

const REFUSING = (reason: string): string =>
  `Fail to fsync the AOF file: ${reason}. Writes are refused until it is rewritten.`;
const DOUBTING = (reason: string): string =>
  `The append-only file may not be durable: ${reason}. Writes are refused until it is rewritten.`;
const EXITING = (reason: string): string =>
  `Can't persist AOF for fsync error when the AOF fsync policy is 'always': ${reason}. Exiting...`;

export class AppendHealth {
  /** Why writes and syncs fail, in the system's words; null if they do not. */
  writeFailure: string | null = null;
  syncFailure: string | null = null;
  /** A sync has failed under `appendfsync always`. No write is acknowledged any more. */
  hasFailed = false;
  /** A sync has not ended for a long time. That passes as soon as it does. */
  private isHung = false;
  /** Number of failed syncs since the start. */
  syncFailures = 0;
  /** Called when a failure begins or ends. */
  onChange: () => void = () => undefined;

  /** @param failed called once when no write can be acknowledged any more: the process must end */
  constructor(
    private readonly settings: ServerSettings,
    private readonly log: Log,
    private readonly failed: (error: Error) => void,
  ) {}

  /** The failure that there is, if any. */
  get failure(): string | null {
    return this.writeFailure ?? this.syncFailure ?? (this.isHung ? 'fsync does not return' : null);
  }

  writeFailed(error: unknown): void {
    const isNews = this.writeFailure === null;
    this.writeFailure = reasonOf(error);
    if (!isNews) return;
    this.log('warning', `Error writing to the AOF file: ${this.writeFailure}`);
    this.onChange();
  }

  writeSucceeded(): void {
    if (this.writeFailure === null) return;
    this.writeFailure = null;
    this.log('notice', 'AOF write error looks solved. The server can write again.');
    this.onChange();
  }

  setHung(isHung: boolean): void {
    if (isHung === this.isHung) return;
    this.isHung = isHung;
    this.log(
      'warning',
      isHung
        ? 'An fsync of the AOF file does not return. Writes are refused until it does.'
        : 'The fsync has returned.',
    );
    this.onChange();
  }

  /** Written data may be lost in a power failure. */
  syncFailed(error: unknown): void {
    const reason = reasonOf(error);
    if (this.settings.values['appendfsync'] !== 'always') {
      this.distrust(reason, REFUSING);
      return;
    }
    this.hasFailed = true;
    this.distrust(reason, EXITING);
    this.failed(error instanceof Error ? error : new Error(reason));
  }

  /** The data of a former process could not be made durable. */
  doubt(reason: string): void {
    this.distrust(reason, DOUBTING);
  }

  /** The files cannot be trusted any more. Writes are refused until a rewrite has made new ones. */
  private distrust(reason: string, inWords: (reason: string) => string): void {
    this.syncFailures++;
    this.syncFailure = reason;
    this.log('warning', inWords(reason));
    this.onChange();
  }

  /**
   * A rewrite has put everything into new files.
   * @param syncFailuresBefore `syncFailures` when the rewrite began
   */
  renewed(syncFailuresBefore: number): void {
    if (this.syncFailure === null || this.syncFailures !== syncFailuresBefore || this.hasFailed) return;
    this.syncFailure = null;
    this.log('notice', 'The append-only file was rewritten: it can be synced again.');
    this.onChange();
  }

  /** The append-only file was closed. */
  forget(): void {
    this.writeFailure = null;
    this.syncFailure = null;
    this.isHung = false;
    this.onChange();
  }
}
