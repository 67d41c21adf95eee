/**
 * The state records that a restore runs, so that no backup with only a part of its keys is made, whichever program makes it.
 * An interrupted restore leaves such data too. So the record stays until a restore ends, or an operator gives it up.
 */
import * as v from 'valibot';
import { FLAG, type Parsed } from '../../../base';
import type { Declaration } from '../api/commands';
import { propose, value } from '../api/config-reply';
import type { RestoreReply } from '../api/reply-types';
import type { StateParts } from './state-parts';

/** The command needs level 3. */
export interface MarkRestore {
  readonly does: 'mark-restore';
  readonly isRunning: boolean;
}

export type Restores = Parsed<typeof RESTORES>;
export const RESTORES = v.object({
  /** How many have begun. By it a backup notices one that has begun and ended while the backup was read. */
  count: v.number(),
  isRunning: FLAG,
});

export const RESTORE_REMEDY =
  "If it was interrupted, repeat it, or keep the keys as they are with 'slotcache backups restore --abandon'";

export const RESTORE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'RESTORE BEGIN': {
    usage: '',
    does: 'Records that a restore changes the keys. Backups are refused from now on.',
    run: () => propose({ does: 'mark-restore', isRunning: true }),
  },
  'RESTORE END': {
    usage: '',
    does: 'Records that the restore is complete, or was given up.',
    run: () => propose({ does: 'mark-restore', isRunning: false }),
  },
  'RESTORE SHOW': {
    usage: '',
    does: 'How many restores have begun, and whether the last one has not ended.',
    isRead: true,
    run: ({ state: { restores } }) =>
      value({ count: restores?.count ?? 0, running: restores?.isRunning ? 'yes' : 'no' } satisfies RestoreReply),
  },
};

export function markRestore({ restores }: StateParts, { isRunning }: MarkRestore): Partial<StateParts> {
  return { restores: { count: (restores?.count ?? 0) + Number(isRunning), isRunning } };
}
