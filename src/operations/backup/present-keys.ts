/**
 * PresentKeys: reads what keys have in the target now, so that it can be compared.
 */
import { hash } from 'node:crypto';
import { CacheError, MIB } from '../../base';
import { Payloads } from '../../nodes/mirror';
import type { Change, Fingerprint } from './changes';
import type { Sender } from './sender';

export interface Present {
  /** The reply to MEMORY USAGE; 0 for a missing key. */
  readonly bytes: number;
  /** It is null if the key is missing or was not read. */
  readonly payload: Buffer | null;
  readonly expiry: number;
}

const SAMPLES = 16;
const DUMPED_BYTES_MAX = 8 * MIB;
/** DUMP of a larger value would stop its server for so long that it may be taken for dead. */
export const COMPARED_BYTES_MAX = 256 * MIB;
const RDB_STRING = 0;
const NO_EXPIRY_REPLY = -1;
export const MISSING: Present = { bytes: 0, payload: null, expiry: NO_EXPIRY_REPLY };

export class PresentKeys {
  private readonly payloads: Payloads;

  constructor(private readonly sender: Sender) {
    this.payloads = new Payloads(sender.world.random);
  }

  /** If the command is denied, each key counts as present and tiny. */
  async sizesOf(database: number, keys: readonly Uint8Array[]): Promise<number[]> {
    const asked = keys.map((key) => ['MEMORY', 'USAGE', key, 'SAMPLES', SAMPLES]);
    const replies = await this.sender.ask(database, asked);
    return replies.map((reply) => (reply instanceof CacheError ? 1 : Number(reply)));
  }

  /** Visits the keys in their order. It holds only a few megabytes of values at a time. */
  async visit(database: number, keys: readonly Buffer[], visit: (i: number, present: Present) => void): Promise<void> {
    const sizes = await this.sizesOf(database, keys);
    const isRead = (i: number): boolean => sizes[i] > 0 && sizes[i] <= COMPARED_BYTES_MAX;
    for (let first = 0, end = 0; first < keys.length; first = end) {
      const commands = [];
      for (let bytes = 0; end < keys.length && bytes < DUMPED_BYTES_MAX; end++) {
        if (isRead(end)) commands.push(['DUMP', keys[end]], ['PEXPIRETIME', keys[end]]);
        bytes += sizes[end];
      }
      const replies = await this.sender.ask(database, commands);
      for (let i = first, at = 0; i < end; i++) {
        const [payload, expiry] = isRead(i) ? [replies[at++], replies[at++]] : [];
        if (sizes[i] === 0 || payload === null) visit(i, MISSING);
        else
          visit(i, {
            bytes: sizes[i],
            payload: payload instanceof Buffer ? payload : null,
            // A server before Redis 7 lacks that command.
            expiry: typeof expiry === 'number' ? expiry : 0,
          });
      }
    }
  }

  fingerprintOf(payload: Buffer, expiry: number): Fingerprint {
    const digest = payload[0] === RDB_STRING ? null : this.payloads.digestOf(payload);
    return [hash('sha1', payload), expiry, digest ?? ''];
  }

  /** Whether a key is already what this change would make it. */
  isDone({ bytes, expiry, payload }: Present, change: Pick<Change, 'expiryMs' | 'payload'>): boolean {
    if (change.payload.length === 0) return bytes === 0;
    if (payload === null || expiry !== (change.expiryMs || NO_EXPIRY_REPLY)) return false;
    return this.payloads.areEqual(change.payload, payload) === true;
  }
}
