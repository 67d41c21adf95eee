/**
 * UndoRun: one run of `backups restore --at` for the console, from its preview to its end.
 *
 * The verb makes its plan, prints the preview and asks. In the console, the preview and the answer are two requests, so the verb
 * waits in its question between them. A second run would make a new plan, which could change keys that the person has not seen.
 *
 * A verb that waits holds temporary files, and the data nodes keep their history for it. So it does not wait for ever.
 */
import { assert, MINUTE_MS, type Timers } from '../../../base';
import { Problem } from '../../../operations';
import type { VerbContext } from '../verb';

export const PREVIEW_MS_MAX = 15 * MINUTE_MS;
/** The start of the line in which a restore names the command that takes it back. */
const WAY_BACK = 'to undo this restore: ';

export type UndoVoice = Pick<VerbContext, 'confirm' | 'say' | 'sayProgress' | 'show'>;

export class UndoRun {
  /** Resolves with what the verb has printed before its question. Rejects if it fails or is declined before that. */
  readonly preview: Promise<string[]>;
  private state: 'previewing' | 'waiting' | 'confirmed' | 'declined' = 'previewing';
  private readonly answer = Promise.withResolvers<void>();
  private readonly ended: Promise<void>;
  private cancelTimer: (() => void) | null = null;
  private lines: string[] = [];
  private onText: (text: string) => void = () => undefined;

  constructor(timers: Timers, verb: (voice: UndoVoice) => Promise<void>) {
    const asked = Promise.withResolvers<void>();
    const say = (line: string): void => {
      this.lines.push(line);
      this.tell(null);
    };
    this.ended = verb({
      say,
      show: (_, text) => say(text),
      sayProgress: (line) => this.tell(line),
      confirm: () => {
        asked.resolve();
        return this.answer.promise;
      },
    });
    // A verb that finds nothing to do may end without a question.
    this.preview = Promise.race([this.answer.promise, asked.promise, this.ended]).then(() => {
      if (this.state === 'declined') return this.answer.promise.then(() => []);
      this.state = 'waiting';
      this.cancelTimer = timers.after(PREVIEW_MS_MAX, () => this.decline());
      return [...this.lines];
    });
  }

  get isWaiting(): boolean {
    return this.state === 'waiting';
  }

  /** Lets the verb apply the plan of its preview. `onText` gets all that is to be shown, each time that this changes. */
  async confirm(onText: (text: string) => void): Promise<void> {
    assert(this.isWaiting, 'only a preview that waits is confirmed');
    this.state = 'confirmed';
    this.cancelTimer?.();
    this.lines = [];
    this.onText = onText;
    this.answer.resolve();
    try {
      await this.ended;
    } catch (error) {
      // A restore that has failed may have changed some keys, so its way back must stay in view.
      this.lines.push((error as Error).message);
      this.tell(null);
      throw error;
    }
  }

  /** Ends the verb without a change, unless it was confirmed. */
  decline(): void {
    if (this.state === 'confirmed') return;
    this.state = 'declined';
    this.cancelTimer?.();
    this.answer.reject(new Problem('conflict', 'another preview has replaced this one'));
  }

  /** The command comes last, so that nothing else is copied with it. */
  private tell(progress: string | null): void {
    const wayBack = this.lines.filter((line) => line.startsWith(WAY_BACK));
    const others = this.lines.filter((line) => !wayBack.includes(line));
    this.onText([...others, ...(progress === null ? [] : [progress]), ...wayBack].join('; '));
  }
}
