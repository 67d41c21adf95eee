/**
 * The folder into which a restore unpacks its input. It holds a copy of all data, so Ctrl-C must not leave it behind.
 */
import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemReason } from '../../../base';
import { EXIT, Failure } from '../failure';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

export async function temporaryFolder(): Promise<{ path: string; remove: () => void }> {
  const path = await mkdtemp(join(tmpdir(), 'slotcache-restore-')).catch((error) => {
    throw new Failure(EXIT.refused, `a restore needs a folder in ${tmpdir()}: ${systemReason(error)}; set TMPDIR`);
  });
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
  return { path, remove };
}
