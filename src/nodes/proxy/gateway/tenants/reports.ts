/**
 * The usage of tenants as commands, INFO and metrics show it.
 */
import { encodeUtf8, groupBy, sum } from '../../../../base';
import { infoText } from '../../../../parts/metrics';
import type { Sample, ShortName } from '../../../../parts/prometheus';
import { LIMIT_NAMES } from '../../../../parts/tenants';
import { errorReplyText, type ReplyWriter } from '../../../../resp';
import type { Session } from '../../clients/session';
import { afterBarrier, replyValue, type LocalCommands, type ReplyValue } from '../../commands/local-call';
import type { ProxyNode } from '../../proxy-node';
import type { TenantUsage } from './tenant-state';

/** Metrics name so many tenants by each measure. */
const SHOWN_MAX = 20;
const MEASURES: readonly ((usage: TenantUsage) => number)[] = [
  ({ bytes }) => bytes,
  ({ commands }) => commands,
  ({ refusals }) => sum(Object.values(refusals)),
];

export const tenantCommands: LocalCommands = {
  'PROXY REMOVE-TENANT': afterBarrier((call) =>
    answerWith(call.session, call.node.ensureTenants().remove(call.shortText(2))),
  ),
  'PROXY TENANTS': afterBarrier(({ node, session }) =>
    answerWith(
      session,
      usageInAllWorkers(node).then((all) => all.map(describe)),
    ),
  ),
};

function answerWith(session: Session, result: Promise<ReplyValue>): void {
  session.beginTask();
  result.then(
    (value) => session.endTask((reply: ReplyWriter) => replyValue(reply, value)),
    (error: unknown) => session.endTask((reply: ReplyWriter) => reply.error(errorReplyText(error))),
  );
}

/** What the other workers of a proxy add to its list. JSON has no Infinity, so such limits become null. */
export function ownUsage({ tenants }: ProxyNode): TenantUsage[] {
  return Array.from(tenants?.all.values() ?? [], ({ usage }) => usage).filter(
    (each) => each.commands + each.connections > 0,
  );
}

async function usageInAllWorkers(node: ProxyNode): Promise<TenantUsage[]> {
  const own = await node.ensureTenants().list();
  const others = await new Promise<TenantUsage[][]>((resolve) => node.workers.ask('tenants', undefined, resolve));
  const all = [...own, ...others.flatMap((list) => list ?? [])];
  return Array.from(groupBy(all, ({ prefix }) => prefix).values(), (parts) => ({
    ...parts[0],
    connections: sum(parts, ({ connections }) => connections),
    commands: sum(parts, ({ commands }) => commands),
    refusals: Object.fromEntries(
      LIMIT_NAMES.map((name) => [name, sum(parts, ({ refusals }) => refusals[name])]),
    ) as TenantUsage['refusals'],
    limits: Object.assign({}, ...parts.map(({ limits }) => limits)) as TenantUsage['limits'],
  }));
}

function describe(usage: TenantUsage): ReplyValue {
  const groups = Object.entries(usage.bytesByGroup).map(([id, bytes]) => [`group_${id}_bytes`, bytes] as const);
  return { prefix: encodeUtf8(usage.prefix), ...fieldsOf(usage), ...Object.fromEntries(groups) };
}

function fieldsOf({
  bytes,
  commands,
  connections,
  evictedKeys,
  keys,
  limits,
  refusals,
}: TenantUsage): Record<string, number> {
  const fields: Record<string, number> = { keys, bytes, evicted_keys: evictedKeys, connections, commands };
  for (const name of LIMIT_NAMES) {
    if (Number.isFinite(limits[name])) fields[`limit_${name}`] = Math.floor(limits[name]!);
    if (Number.isFinite(limits[name]) || refusals[name] > 0) fields[`refused_${name}`] = refusals[name];
  }
  return fields;
}

/** The section that a tenant gets in INFO. Its names have a prefix, because clients put all sections into one map. */
export function tenantSection(usage: TenantUsage): string {
  const fields = Object.entries(fieldsOf(usage)).map(([name, value]) => [`tenant_${name}`, value] as const);
  return infoText({ tenant: { title: 'Tenant', fields: () => Object.fromEntries(fields) } }, null, []);
}

/** The samples of several workers add up, so only the first one gives what all of them know. */
export function* tenantSamples(node: ProxyNode): Iterable<Sample<ShortName<'slotcache_proxy_'>>> {
  if (!node.hasTenants) return;
  const tenants = node.ensureTenants();
  const isFirst = node.workers.number <= 1;
  const all = Array.from(tenants.all.values(), ({ usage }) => usage);
  tenants.isWatched = true;
  if (isFirst) yield ['tenants', all.length];
  const shown = MEASURES.flatMap((of) =>
    all
      .filter((each) => of(each) > 0)
      .sort((a, b) => of(b) - of(a))
      .slice(0, SHOWN_MAX),
  );
  for (const { bytes, commands, connections, evictedKeys, keys, limits, prefix: tenant, refusals } of new Set(shown)) {
    yield ['tenant_connections', connections, { tenant }];
    yield ['tenant_commands_total', commands, { tenant }];
    for (const limit of LIMIT_NAMES) yield ['tenant_refusals_total', refusals[limit], { tenant, limit }];
    if (!isFirst) continue;
    yield ['tenant_keys', keys, { tenant }];
    yield ['tenant_bytes', bytes, { tenant }];
    yield ['tenant_evicted_keys_total', evictedKeys, { tenant }];
    if (Number.isFinite(limits.bytes)) yield ['tenant_limit_bytes', limits.bytes!, { tenant }];
  }
}
