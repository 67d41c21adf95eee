/**
 * How a process of a node has ended.
 *
 * The system tells the signal or the exit code only to the parent. So both are null for a process that an earlier agent
 * has started.
 */

export interface ExitStatus {
  readonly signal: string | null;
  readonly exitCode: number | null;
}

export interface ProcessEnd extends ExitStatus {
  /** When the agent noticed the end. */
  readonly atMs: number;
  /** A `crash` is any end that the platform has not asked for. */
  readonly cause: 'crash' | 'command' | 'drill';
}

export const UNKNOWN_STATUS: ExitStatus = { signal: null, exitCode: null };

const CAUSES = { crash: 'unexpectedly', command: 'on request', drill: 'in a drill' } as const;

/** Continues the sentence "It ended …". */
export function endText({ cause, exitCode, signal }: ProcessEnd): string {
  if (signal !== null) return `${CAUSES[cause]}, by signal ${signal}`;
  if (exitCode !== null) return `${CAUSES[cause]}, with exit code ${exitCode}`;
  return `${CAUSES[cause]}; its exit code is unknown, because an earlier agent started it`;
}
