/**
 * How far a member is on its way back into its group, from its INFO and that of its master.
 *
 * The time left is that of the present phase, at its average rate so far. A member has *advanced* only when it has come
 * further than ever since it was last in sync. So one that begins its synchronisation again and again counts as stalled.
 */
import { bytesText, durationText, percentText } from '../../../parts/documents';
import type { NodeInfo } from './info-reader';

const PHASES = {
  load: 'loading its files',
  receive: 'receiving the data',
  check: 'checking the received data',
  adopt: 'loading the received data',
  follow: 'catching up',
} as const;
type Phase = keyof typeof PHASES;

/** A rate over a shorter time says little. */
const RATE_MS_MIN = 1000;
const STALLED_MS_MIN = 5000;

interface Work {
  readonly phase: Phase;
  /** It grows while the work goes on. */
  readonly bytes: number;
  /** It falls to 0, in any unit; null if unknown. */
  readonly left: number | null;
  readonly detail: string;
}

export class Progress {
  /** Such as `loading its files: 40 % of 3 GiB, about 20 s left`; '' if the member does no such work. */
  text = '';
  advancedMs = -Infinity;
  private first: (Work & { readonly atMs: number }) | null = null;
  private readonly mostBytes = new Map<Phase, number>();

  /** @param hasGap whether the member is recorded as out of sync */
  update(info: NodeInfo, master: NodeInfo | null, hasGap: boolean, nowMs: number): void {
    const work = workOf(info, master, hasGap || info.isCatchingUp === true);
    if (work === null) {
      this.text = '';
      this.first = null;
      if (info.report.isLinkUp || info.report.role === 'master') this.mostBytes.clear();
      return;
    }
    const { bytes, detail, left, phase } = work;
    if (bytes > (this.mostBytes.get(phase) ?? -Infinity)) {
      this.mostBytes.set(phase, bytes);
      this.advancedMs = nowMs;
    }
    if (this.first?.phase !== phase || this.first.left === null || bytes < this.first.bytes)
      this.first = { ...work, atMs: nowMs };
    this.text = `${PHASES[phase]}: ${detail}${this.outlook(left, nowMs)}`;
  }

  private outlook(left: number | null, nowMs: number): string {
    const stalledMs = nowMs - this.advancedMs;
    if (stalledMs >= STALLED_MS_MIN) return `, no further than ${durationText(stalledMs)} ago`;
    const { atMs, left: leftAtFirst } = this.first!;
    if (!left || leftAtFirst === null || left >= leftAtFirst || nowMs - atMs < RATE_MS_MIN) return '';
    const seconds = Math.ceil((left * (nowMs - atMs)) / (leftAtFirst - left) / 1000);
    return `, about ${durationText(1000 * seconds)} left`;
  }
}

function workOf({ report, work }: NodeInfo, master: NodeInfo | null, hasGap: boolean): Work | null {
  if (work === undefined) return null;
  if (report.isLoading && (work.loadBytes > 0 || !report.isSyncing))
    return partOf(report.isSyncing ? 'adopt' : 'load', work.loadedBytes, work.loadBytes);
  if (report.isSyncing) {
    if (work.checkedBytes > 0) return partOf('check', work.checkedBytes, work.receivedBytes);
    const received = partOf('receive', work.receivedBytes, work.snapshotBytes);
    // A snapshot that is sent while it is made has no known length, but its master counts the keys.
    const share = master?.work?.savedShare ?? 0;
    if (received.left !== null || share <= 0 || share >= 1) return received;
    return { ...received, left: 1 - share, detail: `${received.detail}, ${percentText(share)} of the keys` };
  }
  if (!hasGap || !report.isLinkUp || master === null) return null;
  const left = Math.max(0, master.report.offset - report.offset);
  return { phase: 'follow', bytes: report.offset, left, detail: `${bytesText(left)} behind` };
}

/** @param total 0 or less if unknown */
function partOf(phase: Phase, bytes: number, total: number): Work {
  if (total <= 0) return { phase, bytes, left: null, detail: bytesText(bytes) };
  return { phase, bytes, left: total - bytes, detail: `${percentText(bytes / total)} of ${bytesText(total)}` };
}
