/**
 * Gives the fields of INFO the names of their metrics, so that the admin's meters can read them. The ports for metrics are
 * often closed, and Redis has none.
 */
import { sum } from '../../../base';
import { infoCounts, parseInfo } from '../../../parts/metrics';
import type { Labels } from '../alerts/promql';
import { Scraped, type SampleName } from '../history/scraped';

/** Each meter takes only the names for its kind of node. */
const FIELDS: Partial<Record<SampleName, string>> = {
  redis_total_error_replies: 'total_error_replies',
  redis_evicted_keys_total: 'evicted_keys',
  redis_keyspace_hits_total: 'keyspace_hits',
  redis_keyspace_misses_total: 'keyspace_misses',
  redis_memory_used_dataset_bytes: 'used_memory_dataset',
  redis_memory_max_bytes: 'maxmemory',
  redis_connected_clients: 'connected_clients',
  redis_net_input_bytes_total: 'total_net_input_bytes',
  redis_net_output_bytes_total: 'total_net_output_bytes',
  redis_master_repl_offset: 'master_repl_offset',
  slotcache_server_direct_commands_total: 'slotcache_direct_commands',
  slotcache_proxy_connections_active: 'connected_clients',
  slotcache_proxy_net_input_bytes_total: 'total_net_input_bytes',
  slotcache_proxy_net_output_bytes_total: 'total_net_output_bytes',
};
/** The nodes and the console send these all the time, and an idle cluster must show no requests. */
const COUNTED = /^cmdstat_(?!(info|ping|hello|auth|proxy|slotcache|replconf|slowlog|role|client|config)\b)/;

export function scrapedOf(text: string): Scraped {
  const info = parseInfo(text);
  const linesOf = (name: RegExp) => [...info].filter(([each]) => name.test(each)).map(([, line]) => line);
  const total = (name: RegExp, count: string) => sum(linesOf(name), (line) => infoCounts(line).get(count) ?? 0);
  const number = (field: string): number => Number(info.get(field));
  const calls = total(COUNTED, 'calls');
  const failed = total(COUNTED, 'failed_calls');
  const rows: (readonly [SampleName, number, Labels?])[] = [
    ['up', 1],
    ...Object.entries(FIELDS).map(([name, field]) => [name as SampleName, number(field)] as const),
    ['redis_instance_info', 1, { role: info.get('role') ?? '', maxmemory_policy: info.get('maxmemory_policy') ?? '' }],
    ['process_cpu_seconds_total', number('used_cpu_sys') + number('used_cpu_user')],
    ['redis_db_keys', total(/^db\d+$/, 'keys')],
    ['redis_commands_processed_total', calls],
    ['slotcache_proxy_commands_total', calls - failed, { result: 'ok' }],
    ['slotcache_proxy_commands_total', failed + total(COUNTED, 'rejected_calls'), { result: 'err' }],
    ...linesOf(/^slave\d+$/).map((line) => {
      const [, ip = '', port = '', offset] = /^ip=(.*?),port=(\d+).*?,offset=(\d+)/.exec(line) ?? [];
      return ['redis_connected_slave_offset_bytes', Number(offset), { slave_ip: ip, slave_port: port }] as const;
    }),
  ];
  return new Scraped(rows.map(([name, value, labels = {}]) => ({ name, value, labels })));
}
