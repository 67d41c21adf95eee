/**
 * Removal: asks whether the leftovers of one group are gone, and records that, on the leader.
 *
 * Our own masters remove their keys. For stock servers the relay does it, or else any master of ours.
 */
import type { Group } from '../../slots';
import { readLeftoversReport } from './json';
import { movesOf } from './records';
import { againstRelay } from './schedule';
import type { Surroundings } from './context';

/** Each answer may become an entry of the log, and so a view for all nodes. */
const PARTIAL_EVERY_MS = 1000;

export class Removal {
  /** Still to be removed; -1 if unknown. */
  keys = -1;
  why = '';
  private isBusy = false;
  private recordedMs: number;

  constructor(
    private readonly around: Surroundings,
    private readonly groupId: number,
  ) {
    this.recordedMs = around.nowMs;
  }

  /** Must be called regularly. */
  advance(): void {
    const { around, groupId } = this;
    const { view } = around.host.state;
    const group = view.group(groupId)!;
    if (this.isBusy || group.state !== 'serving') return;
    const remover = this.removerOf(group);
    if (remover === undefined) {
      this.why = 'no cache-server is there to remove the keys; start the relay again';
      return;
    }
    this.isBusy = true;
    around.ask(remover, ['SLOTCACHE', 'LEFTOVERS', groupId, view.version], (reply) => {
      const report = readLeftoversReport(reply);
      const isValid = typeof report !== 'string';
      this.keys = isValid ? report.keys : -1;
      this.why = isValid ? report.problem : `${remover}: ${report}`;
      const isDue = this.keys === 0 || around.nowMs - this.recordedMs >= PARTIAL_EVERY_MS;
      this.isBusy = isValid && report.cleared !== '' && isDue;
      if (!isValid || !this.isBusy) return;
      this.recordedMs = around.nowMs;
      const command = { does: 'clear-leftovers', group: groupId, epoch: group.epoch, slots: report.cleared } as const;
      around.propose(command, () => (this.isBusy = false));
    });
  }

  private removerOf({ engine, master }: Group): string | undefined {
    const { around } = this;
    const { state } = around.host;
    const { relay } = movesOf(state);
    if (engine === 'slotcache') return master!.id;
    if (relay !== '' && againstRelay(around, relay) === '') return relay;
    return state.view.groups.find(
      (each) => each.engine === 'slotcache' && each.master !== null && around.againstGroup(each.id) === '',
    )?.master!.id;
  }
}
