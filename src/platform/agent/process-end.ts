/**
 * How a process of a node has ended.
 *
 * The system tells the signal or the exit code only to the parent. So both are null for a process that an earlier agent
 * has started.
 */
import type { ProcessEnd } from './protocol';

export type ExitStatus = Pick<ProcessEnd, 'signal' | 'exitCode'>;

export const UNKNOWN_STATUS: ExitStatus = { signal: null, exitCode: null };

const CAUSES = { crash: 'unexpectedly', command: 'on request', drill: 'in a drill' } as const;

/** Continues the sentence "It ended …". */
export function endText({ cause, exitCode, signal }: ProcessEnd): string {
  if (signal !== null) return `${CAUSES[cause]}, by signal ${signal}`;
  if (exitCode !== null) return `${CAUSES[cause]}, with exit code ${exitCode}`;
  return `${CAUSES[cause]}; its exit code is unknown, because an earlier agent started it`;
}
