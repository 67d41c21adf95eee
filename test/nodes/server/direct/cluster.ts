import { onTestFinished } from 'vitest';
import { realTimers } from '../../../../src/base';
import { Client } from '../../../../src/net';
import type { TestCluster } from '../../../../src/public/testing';
import { clusterSlotOf } from '../../../../src/slots';
import { until } from '../../../harness/until';

/** Redis Cluster has these keys in the slots 5061 and 12182, which begin in the groups 1 and 2. */
export const [IN_FIRST, IN_SECOND] = ['bar', 'foo'];

/** A connection in RESP3, which returns errors as their text. */
export async function connect({ host, port }: { host: string; port: number }, ...login: string[]) {
  const pushes: string[] = [];
  const client = await Client.connect({ host, port }, realTimers, {
    push: ({ values }) => void pushes.push(values.join(' ')),
  });
  onTestFinished(() => client.close());
  await client.command('HELLO', 3, ...(login.length === 0 ? [] : ['AUTH', ...login]));
  const ask = (line: string) => client.command(...line.split(' ')).catch((error: Error) => `-${error.message}`);
  const subscribe = async (command: string, channel: string) => {
    client.tell(command, channel);
    await until(() => pushes.pop());
  };
  return { ask, client, pushes, subscribe };
}

export async function move(cluster: TestCluster, key: string, group: number): Promise<void> {
  await cluster.control('SLOTS', 'MOVE', clusterSlotOf(Buffer.from(key)) >> 4, group);
  await until(() => cluster.groupOf(key) === group);
  await cluster.settled();
}
