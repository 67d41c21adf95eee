/**
 * Ends the nodes that an agent has left running.
 */
import { join } from 'node:path';
import type { Files } from '../base';
import type { ProcessRecord } from './node-process';
import { findProcess, sendSignal } from './processes';
import { readState } from './state-files';

/** Kills the nodes of the agent whose `dir` this is. The agent must have ended, or it would start them again. */
export function killNodes(files: Files, directory: string): void {
  const folder = join(directory, 'nodes');
  for (const id of files.list(folder)) {
    const run = readState<{ run: ProcessRecord | null }>(files, join(folder, id, 'node.json'))?.run;
    const found = run == null ? null : findProcess(run.command, join(folder, id));
    if (found !== null) sendSignal(-found.pid, 'SIGKILL');
  }
}
