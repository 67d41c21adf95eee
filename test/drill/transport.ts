/**
 * The drill `transport`: the contract of the transports, on the Node and the machine that run it.
 */
import { useTransport, type Transport } from '../../src/net';
import { anyServerTls } from '../net/authority';
import { CONTRACT, TLS_CONTRACT } from '../net/contract';
import type { Report } from '../harness/report';

export async function drillTransport(transport: Transport, rounds: number): Promise<Report> {
  const failures: string[] = [];
  useTransport(transport);
  const secure = TLS_CONTRACT.map(([name, check]) => [`TLS: ${name}`, () => check(anyServerTls())] as const);
  const cases = transport === 'native' ? [...CONTRACT, ...secure] : CONTRACT;
  for (let round = 0; round < rounds; round++) {
    for (const [name, check] of cases)
      await check().catch((error: Error) => failures.push(`${name}: ${error.message}`));
  }
  useTransport('node');
  const passed = rounds * cases.length - failures.length;
  return {
    figures: `${passed} cases passed on Node ${process.versions.node}, ${process.arch}`,
    values: { passed },
    failures,
  };
}
