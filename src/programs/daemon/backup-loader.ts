/**
 * The program that cache-admin starts for a restore. The admin kills it when it has told its outcome.
 */
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { runLoadJob, type LoadJob } from '../../platform/admin';

process.on('disconnect', () => process.exit(1));
process.once('message', (job: LoadJob) => {
  // An admin that stops cannot know of the files of a preview later, and they have keys.
  if ('undo' in job) process.prependListener('disconnect', () => rmSync(job.scratch, { recursive: true, force: true }));
  void runLoadJob(
    job,
    (message) => process.send!(message, () => undefined),
    () => once(process, 'message'),
  );
});
