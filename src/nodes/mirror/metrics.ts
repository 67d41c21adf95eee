/**
 * The metrics of a mirror. Their names begin like those of a proxy, because dashboards show them together.
 */
import { accountSamples, type MetricsSource } from '../../parts/metrics';
import type { Sample } from '../../parts/prometheus';
import type { MirrorNode } from './mirror-node';

const PREFIX = 'slotcache_proxy_dualwrite_';

export function mirrorMetrics(node: MirrorNode): MetricsSource {
  return {
    isReady: () => node.knownVersion() >= 0,
    *samples(): Iterable<Sample> {
      const { mirror } = node;
      yield [`${PREFIX}mode`, 1, { mode: mirror?.dualWrite.mode ?? 'off' }];
      yield* accountSamples(node.account);
      if (mirror === null) return;
      const { copied, dropped, failed, lagMs, problem, queued, spooledBytes, state } = mirror.report();
      yield [`${PREFIX}following`, state === 'following'];
      yield [`${PREFIX}stalled`, problem !== ''];
      yield [`${PREFIX}total`, copied, { result: 'ok' }];
      yield [`${PREFIX}total`, failed, { result: 'err' }];
      yield [`${PREFIX}queue_length`, queued];
      yield [`${PREFIX}spool_bytes`, spooledBytes];
      yield [`${PREFIX}lag_seconds`, lagMs / 1000];
      yield [`${PREFIX}dropped_total`, dropped];
      yield [`${PREFIX}mismatch_total`, mirror.mismatches];
    },
  };
}
