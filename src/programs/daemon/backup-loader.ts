/**
 * The program that cache-admin starts for a restore. The admin kills it when it has told its outcome.
 */
import { runLoadJob, type LoadJob } from '../../platform/admin';

process.on('disconnect', () => process.exit(1));
process.on('message', (job: LoadJob) => void runLoadJob(job, (message) => process.send!(message, () => undefined)));
