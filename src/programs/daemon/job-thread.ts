/**
 * The program of the thread that a data node starts for a large save or load.
 */
import { workerData } from 'node:worker_threads';
import { runJob, type JobData } from '../../storage';

runJob(workerData as JobData);
