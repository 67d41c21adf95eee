/**
 * The messages between the supervisor of a proxy and its workers. The supervisor outlives upgrades, so their form must
 * stay.
 */
import type { Address } from '../../net';
import type { WorkerQuestion } from '../../proxy';

/** Environment variables of a worker: its number, and the settings that the supervisor got on standard input. */
export const WORKER_NUMBER = 'SLOTCACHE_WORKER';
export const WORKER_STDIN = 'SLOTCACHE_WORKER_STDIN';

export type WorkerMessage =
  /** Without an id, it needs no answer. */
  | { readonly kind: 'question'; readonly id: number | null; readonly question: WorkerQuestion }
  | { readonly kind: 'answers'; readonly id: number; readonly answers: unknown[] }
  /** The supervisor returns it after the lasting questions so far. */
  | { readonly kind: 'join' }
  | { readonly kind: 'ready'; readonly addresses: readonly Address[] }
  | { readonly kind: 'resize'; readonly count: number }
  /**
   * `retire`: other workers take the new clients. `drain`: the whole proxy ends; a worker reports the end of that with
   * it.
   */
  | { readonly kind: 'retire' | 'drain' };
