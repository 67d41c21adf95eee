/**
 * The scheduled backups of `slotcache node`, for the console.
 *
 * A destination may hang, and a call to a mounted disk cannot be cancelled: it keeps one of Node's few threads for files. So
 * only one listing runs at a time, all requests share it, and none waits long for it.
 */
import { within, type World } from '../../../base';
import { historyOf, Problem, type Dumps } from '../../../operations';

export interface ScheduledBackups {
  readonly destination: string;
  /** Newest first. A destination may also have the backups of other clusters. Those of version 0.4.0 lack `keys`. */
  readonly backups: readonly Readonly<{
    name: string;
    atMs: number;
    keys: number | null;
    bytes: number;
    isOwn: boolean;
  }>[];
  /** The date of this cluster's last backup, of those that are not dated in the future. */
  readonly lastAtMs: number | null;
}

const ANSWER_MS_MAX = 3000;
/** The result is kept for so long, so that a listing that was too slow for one request serves the next. */
const KEPT_MS = 5000;

/** @param dumpsOf resolves with null if there is no destination */
export function backupLister({ clock, timers }: Pick<World, 'clock' | 'timers'>, dumpsOf: () => Promise<Dumps | null>) {
  let listing: Promise<ScheduledBackups | null>;
  let keptUntilMs = -Infinity;

  async function list(cluster: string | null): Promise<ScheduledBackups | null> {
    const dumps = await dumpsOf();
    if (dumps === null) return null;
    const all = await dumps.list();
    const own = all.filter((dump) => cluster?.startsWith(dump.cluster) ?? true);
    const backups = all.map((dump) => {
      const { atMs, bytes, keys = null, name } = dump;
      return { name, atMs, keys, bytes, isOwn: own.includes(dump) };
    });
    return {
      destination: dumps.destination.name,
      backups,
      lastAtMs: historyOf(own, clock.wallMs()).at(0)?.atMs ?? null,
    };
  }

  /** @param cluster its id; while that is not known, all backups count as its own */
  return (cluster: string | null): Promise<ScheduledBackups | null> => {
    if (clock.monotonicMs() >= keptUntilMs) {
      keptUntilMs = Infinity;
      listing = list(cluster).finally(() => (keptUntilMs = clock.monotonicMs() + KEPT_MS));
    }
    return within(timers, ANSWER_MS_MAX, 'the destination', listing).catch(({ message }: Error) => {
      throw new Problem('unavailable', `the backups cannot be listed: ${message}`);
    });
  };
}
