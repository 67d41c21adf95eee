/**
 * Creates the parts of a config server that watch data nodes and act on them.
 *
 * They are notified in this order: the monitor first, then the lease manager and the watch, then the failover driver
 * and the reconciler, which rely on them.
 */
import { CommonKeeper } from './common/keeper';
import type { ControlHost, ControlPart } from './control-host';
import { ModeDriver } from './databases/driver';
import { DualWriteDriver } from './dual-write/driver';
import { FailoverDriver } from './failover/failover-driver';
import { GroupWatch } from './failover/group-watch';
import { DeletionEvents } from './health/deletion-events';
import { LeaseManager } from './leases/lease-manager';
import { Monitor } from './failover/monitor';
import { MoveDriver } from './moves/driver';
import { Reconciler } from './failover/reconciler';

export type ControlParts = Readonly<ReturnType<typeof controlParts>>;

/** Creates the parts; the host starts them later. */
export function controlParts(host: ControlHost) {
  const monitor = new Monitor(host);
  const leases = new LeaseManager(host, monitor);
  const watch = new GroupWatch(host, monitor);
  const driver = new FailoverDriver(host, monitor, leases, watch);
  const reconciler = new Reconciler(host, monitor, watch);
  const dualWrite = new DualWriteDriver(host, leases);
  const moves = new MoveDriver(host, monitor, leases);
  const modes = new ModeDriver(moves.context);
  const common = new CommonKeeper(host, monitor);
  const deletions = new DeletionEvents(host, monitor);
  const all: readonly ControlPart[] = [
    monitor,
    leases,
    watch,
    driver,
    reconciler,
    dualWrite,
    moves,
    modes,
    common,
    deletions,
  ];
  return { monitor, leases, driver, dualWrite, moves, modes, common, all };
}
