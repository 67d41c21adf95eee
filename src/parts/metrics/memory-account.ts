/**
 * The memory account of a daemon, in INFO and as metrics.
 */
import type { MemoryAccount } from '../../base';
import { clientTotals, type NodeWithClients } from './client-totals';
import type { Fields } from './info';

export const accountFields = clientTotals((node: NodeWithClients & { memory: { account: MemoryAccount } }): Fields => {
  const { account } = node.memory;
  const parts = account.parts();
  let text = '';
  for (const part in parts) text += `${text && ','}${part}=${parts[part]}`;
  return {
    slotcache_memory_limit: limitOf(account),
    slotcache_memory_state: account.state,
    slotcache_memory_parts: text,
  };
});

export function accountSamples(account: MemoryAccount) {
  return [
    ['slotcache_memory_limit_bytes', limitOf(account)] as const,
    ['slotcache_memory_full', account.isFull] as const,
    ...Object.entries(account.parts()).map(([part, bytes]) => ['slotcache_memory_bytes', bytes, { part }] as const),
  ];
}

function limitOf({ limitBytes }: MemoryAccount): number {
  return limitBytes === Infinity ? 0 : limitBytes;
}
