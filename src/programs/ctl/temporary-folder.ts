/**
 * The temporary folders of cachectl. Only their owner may enter them, because they hold keys or their names.
 */
import { accessSync, constants, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import { systemReason } from '../../base';
import { EXIT, Failure } from './failure';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** On many systems /tmp is memory, which the data nodes need. */
function diskFolder(): string {
  try {
    accessSync('/var/tmp', constants.W_OK);
    return process.env.TMPDIR || '/var/tmp';
  } catch {
    return tmpdir();
  }
}

export function makeTemporaryFolder(purpose: 'mirror' | 'restore'): string {
  const parent = purpose === 'restore' ? diskFolder() : tmpdir();
  try {
    return mkdtempSync(resolve(parent, `slotcache-${purpose}-`));
  } catch (error) {
    throw new Failure(EXIT.refused, `a ${purpose} needs a folder in ${parent}: ${systemReason(error)}; set TMPDIR`);
  }
}

/** A restore unpacks a copy of all data into this folder, so Ctrl-C must not leave it behind. */
export function makeRestoreFolder(): { path: string } & Disposable {
  const path = makeTemporaryFolder('restore');
  const remove = (): void => {
    for (const signal of SIGNALS) process.off(signal, interrupted);
    rmSync(path, { recursive: true, force: true });
  };
  const interrupted = (signal: NodeJS.Signals): void => {
    remove();
    // The handler is gone, so the signal now ends the process, and a shell sees why.
    process.kill(process.pid, signal);
  };
  // As the first process of a container, cachectl has handlers that exit at once.
  for (const signal of SIGNALS) process.prependListener(signal, interrupted);
  return { path, [Symbol.dispose]: remove };
}
