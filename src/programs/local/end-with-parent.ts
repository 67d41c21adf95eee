/**
 * `npm start` loads this into each of its daemons (`node --import`), so that no daemon outlives it.
 *
 * Standard input of a daemon is a pipe, whose other end only `npm start` has open. The system closes that end however
 * `npm start` ends, also after `kill -9`. Then the daemon removes the data of the cluster and ends.
 */
import { rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { isMainThread } from 'node:worker_threads';

// Worker threads load this file too.
if (isMainThread) {
  const directory = dirname(process.argv[process.argv.indexOf('--dir') + 1]);
  process.stdin.once('close', () => {
    try {
      rmSync(directory, { recursive: true, force: true });
    } finally {
      process.kill(process.pid, 'SIGKILL');
    }
  });
  // The pipe must not keep a daemon running whose start has failed.
  process.stdin.resume().unref();
}
