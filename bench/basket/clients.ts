/** The loads of the basket that redis-benchmark cannot send, such as those of different commands. */
import { once } from 'node:events';
import { Queue, Worker } from 'bullmq';
import { connectResp3 } from '../../test/harness/node';
import { BenchError, type ServerProcess } from '../processes';
import { CLIENTS } from '../redis-benchmark';

type Commands = readonly (readonly string[])[];

/** Sends commands as one pipeline, and returns their replies. @throws BenchError if one is an error */
export async function sendAll({ name, port }: ServerProcess, commands: Commands): Promise<unknown[]> {
  const client = await connectResp3({ port });
  const replies = await client.pipeline(commands);
  await client.close();
  for (const reply of replies) if (reply instanceof Error) throw new BenchError(`${name}: ${reply.message}`);
  return replies;
}

/** Sends `count` pipelines. Each client waits for the replies to one before it sends the next. */
export async function sendPipelines({ port }: ServerProcess, count: number, next: () => Commands): Promise<void> {
  const runClient = async (): Promise<void> => {
    const client = await connectResp3({ port });
    for (let sent = 0; sent < count; sent += CLIENTS) await client.pipeline(next());
    await client.close();
  };
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
}

/** Adds jobs to a queue of BullMQ, and lets a worker finish them. `count` must be a multiple of CLIENTS. */
export async function runJobs({ port }: ServerProcess, count: number): Promise<void> {
  // ioredis would ask for notices of maintenance. No server here has them, and an error reply ends the bench.
  const connection = { host: '127.0.0.1', port, maintNotifications: 'disabled' } as const;
  const queue = new Queue('bench', { connection, defaultJobOptions: { removeOnComplete: 1000 } });
  for (let added = 0; added < count; added += CLIENTS) {
    await Promise.all(Array.from({ length: CLIENTS }, (_, i) => queue.add('mail', { user: added + i })));
  }
  const worker = new Worker('bench', () => Promise.resolve('sent'), { connection, concurrency: CLIENTS });
  let finished = 0;
  worker.on('completed', () => {
    finished++;
    if (finished === count) void worker.close();
  });
  await once(worker, 'closed');
  await queue.close();
}
