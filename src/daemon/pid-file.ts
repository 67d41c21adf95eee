/**
 * The file of the setting `pidfile`, which start scripts wait for and read.
 *
 * As in Redis, a server runs on if it cannot write the file: the stock redis.conf names one in /var/run, where only
 * root may write.
 */
import { readFileSync, unlinkSync, writeFileSync } from 'node:fs';
import { systemReason, type Log } from '../base';

/** Writes the number of this process, and removes the file when the process ends, unless another one has taken it. */
export function writePidFile(path: string, log: Log): void {
  const text = `${process.pid}\n`;
  try {
    writeFileSync(path, text);
  } catch (error) {
    log('warning', `Failed to write PID file: ${systemReason(error)}`);
    return;
  }
  process.once('exit', () => {
    try {
      if (readFileSync(path, 'latin1') === text) unlinkSync(path);
    } catch {
      // It was removed already.
    }
  });
}
