/**
 * The reply to COMMON DAEMONS: which daemons lack a setting of the cluster, and what the data nodes have room for.
 */
import type { ClusterStatus } from '../api/cluster-status';
import { SILENT_MS_MAX } from '../health/reports';
import type { ConfigState } from '../state/state';

export type DaemonRow = {
  readonly id: string;
  /** It is null for a proxy. */
  readonly group: number | null;
  readonly running: 'yes' | 'no';
  /** The settings whose present values it has not confirmed. */
  readonly lacks: readonly { readonly name: string; readonly reason: string }[];
  /** It is missing for a proxy, and for a node that does not answer or is loading. `room` is the text of views/room.ts. */
  readonly data?: Readonly<Record<'used-bytes' | 'max-bytes', number> & { room: string }>;
};

const NO_ANSWER = 'it has not confirmed it';

export function describeDaemons(state: ConfigState, status: ClusterStatus): DaemonRow[] {
  const members = state.view.groups.flatMap(({ id: group, members }) =>
    members.map(({ id }) => memberRow(state, status, group, id)),
  );
  return [...members, ...Array.from(state.proxies.values(), (each) => proxyRow(state, status, each))];
}

function memberRow({ view }: ConfigState, status: ClusterStatus, group: number, id: string): DaemonRow {
  const { health = '', info = null } = status.observation(id) ?? {};
  const lacks = view.common.flatMap((entry) => {
    const reason = entry.kind === 'setting' ? status.settingLack(id, entry) : null;
    return reason == null ? [] : { name: entry.name, reason: reason || NO_ANSWER };
  });
  const running = /^(down|seems-down|wrong-node)/.test(health) ? 'no' : 'yes';
  if (info === null || info.report.isLoading) return { id, group, running, lacks };
  const { memory, room = '' } = info;
  return { id, group, running, lacks, data: { 'used-bytes': memory.usedBytes, 'max-bytes': memory.maxBytes, room } };
}

function proxyRow({ view }: ConfigState, status: ClusterStatus, proxy: { address: string; runId: string }): DaemonRow {
  const report = status.reports?.ofProxy(proxy.runId) ?? null;
  const renewedMsAgo = Number(status.lease(proxy.runId)['renewed-ms-ago']);
  const isRunning = renewedMsAgo < 0 ? status.reports?.isNewLeader : renewedMsAgo <= SILENT_MS_MAX;
  const lacks = view.proxySettings.flatMap(({ name, version }) => {
    if (report === null || (report.settingsVersion ?? 0) < version) return { name, reason: NO_ANSWER };
    return report.settingFault?.name === name ? { name, reason: report.settingFault.reason } : [];
  });
  return { id: proxy.address, group: null, running: isRunning ? 'yes' : 'no', lacks };
}
