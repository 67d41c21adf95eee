/** Reads INFO during jobs that take minutes, and that may keep a node from answering for seconds. */
import { HOUR_MS } from '../../src/base';
import { infoField } from '../../src/parts/metrics';
import { askOf } from '../../test/harness/node';
import { PATIENCE_MS, until } from '../../test/harness/until';
import { BenchError } from '../processes';

type Server = Parameters<typeof askOf>[0];

async function fieldOf(server: Server, name: string): Promise<string> {
  const value = infoField(String(await askOf(server, ['INFO', 'everything'], PATIENCE_MS)), name);
  if (value === null) throw new BenchError(`INFO has no field ${name}`);
  return value;
}

export async function numberOf(server: Server, name: string): Promise<number> {
  return Number(await fieldOf(server, name));
}

export async function untilField(server: Server, name: string, value: string): Promise<void> {
  await until(`${name} is ${value}`, async () => (await fieldOf(server, name)) === value, HOUR_MS);
}
