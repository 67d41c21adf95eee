/**
 * MasterSpread: gives the machines equal numbers of masters again, by one planned switch at a time.
 *
 * Each restart hands the masters of a machine over, so a rolling one leaves the last machine without any. The switches wait until
 * the cluster has been calm for a while, because the next restart would undo them.
 */
import type { Clock } from '../../base';
import type { ChangeRequest, ConfigClient } from '../../operations';
import type { Facts } from '../../operations/machines/facts';
import type { Layout } from '../../operations/machines/layout';
import { nextMasterOf, type Plan } from '../../operations/machines/placement';

const CALM_MS = 30_000;
const BETWEEN_MS = 5000;

export class MasterSpread {
  private calmSinceMs = Infinity;
  private switchedMs = -Infinity;

  constructor(private readonly clock: Clock) {}

  /** Must be called in each round of the machine that speaks for the cluster. Returns the switch that is due. */
  async step(control: ConfigClient, facts: Facts, layout: Layout, plan: Plan): Promise<ChangeRequest | null> {
    const { isMoving, machines, members, view } = facts;
    const isCalm =
      plan.seats.length === members.length &&
      members.every(({ state }) => state === 'fit') &&
      !machines.some(({ reserved }) => reserved) &&
      !isMoving &&
      view.moves.length === 0 &&
      view.dualWrite === null;
    const nowMs = this.clock.monotonicMs();
    // The former master is not fit for a moment after each of these switches.
    if (nowMs - this.switchedMs < BETWEEN_MS) return null;
    this.calmSinceMs = isCalm ? Math.min(this.calmSinceMs, nowMs) : Infinity;
    const heir = layout.restoresPlacement === true && nowMs - this.calmSinceMs >= CALM_MS ? nextMasterOf(layout) : null;
    if (heir === null) return null;
    // An operator who pauses the failovers wants the masters to stay, and a switch would make a restore start over.
    const { problems } = await control.read('STATUS');
    if (problems.some(({ health }) => health === 'failover-paused' || health === 'restore-unfinished')) return null;
    this.switchedMs = nowMs;
    return ['GROUP SWITCH', heir.group, 'TO', heir.id];
  }
}
