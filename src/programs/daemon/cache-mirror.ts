import { MINUTE_MS } from '../../base';
import { mirrorMetrics, MirrorNode, mirrorSettings } from '../../nodes/mirror';
import type { Reply } from '../../resp';
import type { ClusterView } from '../../slots';
import { chooseTransport, type Daemon } from './daemon';
import { inlineMore } from './node-flags';

const settings = mirrorSettings();
const { values } = settings;

/** cachectl sets this for a mirror that it starts. */
const isTemporary = process.env['SLOTCACHE_MIRROR_IS_TEMPORARY'] === 'yes';
const TICK_MS = 250;
const IDLE_MS_MAX = 5000;
const ALONE_MS_MAX = 10 * MINUTE_MS;

/** A mirror that nobody looks after. It ends when there is no dual write, or when its cluster has been gone for long. */
class TemporaryMirror extends MirrorNode {
  private hasDualWrite = false;
  /** It grows by ticks, so that a machine that has slept does not take its cluster for gone. */
  private unneededMs = 0;

  once(event: string, shutDown: () => void): void {
    if (event !== 'shutdown') return;
    const cancel = this.world.timers.every(TICK_MS, () => {
      this.unneededMs += TICK_MS;
      if (this.unneededMs < (this.hasDualWrite ? ALONE_MS_MAX : IDLE_MS_MAX)) return;
      cancel();
      this.world.log(
        'notice',
        `The mirror ends: ${this.hasDualWrite ? 'no config server answers' : 'there is no dual write'}`,
      );
      shutDown();
    });
  }

  override view(view: ClusterView): void {
    if (view.version > this.knownVersion()) this.hasDualWrite = view.dualWrite !== null;
    super.view(view);
  }

  override renewed(sentMs: number, arrivedMs: number, answer: readonly Reply[]): void {
    if (this.hasDualWrite) this.unneededMs = 0;
    super.renewed(sentMs, arrivedMs, answer);
  }
}

export const mirrorDaemon: Daemon<MirrorNode> = {
  name: 'cache-mirror',
  description: "Copies between a cluster and another Redis, as 'slotcache dualwrite' tells it.",
  settings,
  // A mirror accepts no connections.
  ignoredSettings: settings.names.filter((name) => /^tls-(port|auth-clients|dh-|prefer-server-|session-)/.test(name)),
  setUp: inlineMore,
  metrics: { at: values, of: mirrorMetrics },
  check: (log) => chooseTransport(values.transport, log),
  make: (world) => new (isTemporary ? TemporaryMirror : MirrorNode)(world, settings),
};
