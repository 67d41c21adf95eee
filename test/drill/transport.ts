/**
 * The drill `transport`: the contract of the transports, on the Node and the machine that run it.
 */
import { useTransport, type Transport } from '../../src/net';
import { CONTRACT } from '../net/contract';
import type { Report } from './report';

export async function drillTransport(transport: Transport, rounds: number): Promise<Report> {
  const failures: string[] = [];
  useTransport(transport);
  for (let round = 0; round < rounds; round++) {
    for (const [name, check] of CONTRACT)
      await check().catch((error: Error) => failures.push(`${name}: ${error.message}`));
  }
  useTransport('node');
  const passed = rounds * CONTRACT.length - failures.length;
  return { figures: `${passed} cases passed on Node ${process.versions.node}, ${process.arch}`, failures };
}
