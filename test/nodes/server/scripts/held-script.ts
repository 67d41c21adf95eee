/**
 * Scripts that run until a test ends them. They wait for a setting, which the test changes without a command.
 */
import type { DataNode } from '../../../../src/nodes/server';
import { memoryClient } from '../../../harness/memory-client';
import { until } from '../../../harness/until';

export const WAIT = " repeat until redis.call('INFO', 'clients'):find('maxclients:77') ";

/** A new client. An error is a reply like any other: its message. */
export function clientOf(node: DataNode): (...words: string[]) => Promise<unknown> {
  const client = memoryClient(node);
  return (...words) => client.command(...words).catch((error: Error) => error.message);
}

export function suspended(node: DataNode): Promise<unknown> {
  return until('the script', () => node.suspension.isActive);
}

export function release(node: DataNode): void {
  node.settings.set('maxclients', ['77'], 'client');
}

/**
 * The reply, or 'nothing' if it does not come within this time. The time is real, because only a running clock ends the
 * slices of a script. Timers fire in their order, so those of the node that are due earlier run first on any machine.
 */
export function within(waitMs: number, reply: Promise<unknown>): Promise<unknown> {
  return Promise.race([reply, new Promise((resolve) => setTimeout(resolve, waitMs, 'nothing'))]);
}
