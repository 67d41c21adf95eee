/** What the benches need for complete tables. `--renew` checks this first, so that nobody finds it out late in a run. */
import { existsSync } from 'node:fs';
import { findProgram } from '../src/platform/agent/processes';
import { testData } from '../test/data';
import { newestPeers } from './peers';

/** `benches` is null if nearly all benches need it. */
type Need = readonly [what: string, isMet: () => boolean, benches: readonly string[] | null];

const programs = (names: string[], benches: Need[2]): Need[] =>
  names.map((name) => [name, () => findProgram(name) !== null, benches]);
const library = (variable: string): Need => [variable, () => existsSync(process.env[variable] ?? ''), ['modules']];

const IN_NAMESPACES = ['failover', 'stock', 'kubernetes'];

const NEEDS: readonly Need[] = [
  ...programs(['redis-server', 'redis-benchmark'], null),
  ...programs(['nutcracker'], ['proxy', 'gateway', 'tails']),
  ...programs(['openssl'], ['connections', 'kubernetes', 'production', 'quorum']),
  ...programs(['lua5.1'], ['scripts']),
  ...programs(['haproxy'], ['platform', 'production']),
  ...programs(['cc'], ['production', 'quorum', 'tails', 'saving', 'quiet']),
  ...programs(['chromium'], ['console']),
  ...programs(['ip'], IN_NAMESPACES),
  ...programs(['kubelet', 'kubectl', 'helm', 'etcd'], ['kubernetes']),
  ['root', () => process.getuid?.() === 0, [...IN_NAMESPACES, 'production', 'tails', 'saving']],
  [
    'SLOTCACHE_PEERS',
    () => newestPeers().every(({ command }) => existsSync(command)),
    [
      'basket',
      'cluster',
      'production',
      'quorum',
      'tails',
      'saving',
      'quiet',
      'ways',
      'unusual',
      'server',
      'memory',
      'misses',
      'compression',
      'auto',
      'documents',
      'expiry',
      'modules',
      'wide',
      'limits',
      'copies',
      'shared',
    ],
  ],
  ['SLOTCACHE_TEST_DATA', () => testData('traces') !== null, ['misses', 'compression', 'auto', 'documents', 'shared']],
  library('SLOTCACHE_JSON_MODULE'),
  library('SLOTCACHE_BLOOM_MODULE'),
];

export function unmetNeeds(bench: string): string[] {
  return NEEDS.filter(([, isMet, benches]) => (benches?.includes(bench) ?? true) && !isMet()).map(([what]) => what);
}
