/**
 * SharedAnswers: lets all who ask the same question within a second have one answer, so the load on a cluster does not
 * grow with the number of open consoles. It has no timer: while nobody asks, nothing runs.
 */
import type { Clock } from '../../base';

/** This counts from the end of the work. A console asks a little less often, so it gets a new answer each time. */
const SHARED_MS = 900;

export class SharedAnswers {
  private readonly answers = new Map<string, { readonly promise: Promise<unknown>; untilMs: number }>();

  constructor(private readonly clock: Clock) {}

  /** A failure is shared too. */
  get<Answer>(question: string, make: () => Promise<Answer>): Promise<Answer> {
    const nowMs = this.clock.monotonicMs();
    for (const [name, { untilMs }] of this.answers) if (untilMs <= nowMs) this.answers.delete(name);
    if (!this.answers.has(question)) {
      const promise = make().finally(() => (answer.untilMs = this.clock.monotonicMs() + SHARED_MS));
      const answer: { promise: Promise<unknown>; untilMs: number } = { promise, untilMs: Infinity };
      this.answers.set(question, answer);
    }
    return this.answers.get(question)!.promise as Promise<Answer>;
  }
}
