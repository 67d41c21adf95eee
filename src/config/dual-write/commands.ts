/**
 * The commands for a dual write, and the rules for what they may change. driver.ts completes the changes.
 */
import type { Random } from '../../base';
import { addressOf, addressText } from '../../net';
import {
  DUAL_WRITE_MODES,
  GROUP_NONE,
  isExternalPrimary,
  type ClusterView,
  type DualWrite,
  type DualWriteMode,
} from '../../slots';
import { isAddress } from '../../views';
import type { Declaration } from '../api/commands';
import { error, operate, value, type ConfigReply } from '../api/config-reply';
import { describeDualWrite } from './report';

export type DualWriteRequest = { readonly isForced: boolean } & (
  | { readonly verb: 'START'; readonly external: DualWrite['external']; readonly address: string }
  | { readonly verb: 'SET-MODE'; readonly mode: DualWriteMode }
  | { readonly verb: 'STOP' | 'VERIFY' }
);

const PATIENCE_MS = 60_000;
const request = (parsed: DualWriteRequest): ConfigReply => operate({ does: 'dual-write', request: parsed });

export const DUAL_WRITE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'DUALWRITE START': {
    usage: '[FROM host:port] [TO host:port] [FORCE]',
    does: 'Begins to move all data from or to another Redis. FORCE: even if the keys of the target will be replaced.',
    patienceMs: PATIENCE_MS,
    run({ options }) {
      const address = options.get('FROM') ?? options.get('TO') ?? '';
      if (options.has('FROM') === options.has('TO') || !isAddress(address) || /[/@]/.test(address))
        return error('ERR a dual write is either from or to one address, written as host:port');
      return request({
        verb: 'START',
        external: options.has('FROM') ? 'source' : 'target',
        address,
        isForced: options.has('FORCE'),
      });
    },
  },
  'DUALWRITE SET-MODE': {
    usage: 'source-first|target-first [FORCE]',
    does: 'Chooses the side that answers clients. FORCE: even if changes that were not copied will be lost.',
    patienceMs: PATIENCE_MS,
    run({ args, options }) {
      const mode = DUAL_WRITE_MODES.find((each) => each === args[0].toLowerCase());
      if (mode === undefined) return error('ERR the mode is source-first or target-first');
      return request({ verb: 'SET-MODE', mode, isForced: options.has('FORCE') });
    },
  },
  'DUALWRITE VERIFY': {
    usage: '',
    does: 'Begins to compare all keys of both sides, and to repair the differing ones. DUALWRITE SHOW has the result.',
    run: () => request({ verb: 'VERIFY', isForced: false }),
  },
  'DUALWRITE STOP': {
    usage: '[FORCE]',
    does: 'Ends the dual write. The proxies then use this cluster; if they do not already, that needs FORCE.',
    patienceMs: PATIENCE_MS,
    run: ({ options }) => request({ verb: 'STOP', isForced: options.has('FORCE') }),
  },
  'DUALWRITE SHOW': {
    usage: '',
    does: 'The mode, the lag, and the last verification.',
    isRead: true,
    run: ({ state, status }) => value(describeDualWrite(state.view.dualWrite, status.mirror?.() ?? null)),
  },
};

/** What the leader knows besides the state. Each method returns a reason against a change, or ''. */
export interface DualWriteBlockers {
  startBlocker(): string;
  holdBlocker(): string;
  switchBlocker(): string;
}

/** Returns the dual write after the first step of a request, or the text of an error reply. */
export function planDualWrite(
  view: ClusterView,
  wanted: DualWriteRequest,
  obstacles: DualWriteBlockers,
  random: Random,
): DualWrite | null | string {
  const present = view.dualWrite;
  if (wanted.verb === 'START') {
    if (present !== null) return 'REFUSED a dual write is running already';
    if (view.slotsOf(GROUP_NONE).length > 0) return 'REFUSED some slots have no group';
    const { address, external, isForced } = wanted;
    const initial = {
      mode: 'source-first',
      phase: 'starting',
      mirror: '',
      epoch: 0,
      verification: 0,
      version: 0,
    } as const;
    return (
      refused(obstacles.startBlocker()) ?? {
        id: random.identifier(),
        ...addressOf(address),
        external,
        isForced,
        ...initial,
      }
    );
  }
  if (present === null) return 'REFUSED there is no dual write';
  if (present.phase !== 'running') return `REFUSED the dual write is ${present.phase}; that must be over first`;
  switch (wanted.verb) {
    case 'VERIFY':
      return { ...present, verification: present.verification + 1 };
    case 'STOP':
      if (!isExternalPrimary(present)) return null;
      return wanted.isForced
        ? { ...present, phase: 'stopping' }
        : `UNSAFE the proxies use ${addressText(present)}, and would return to this cluster; change the mode first, or FORCE does it anyway`;
    case 'SET-MODE': {
      if (wanted.mode === present.mode) return present;
      const risk = wanted.isForced ? '' : obstacles.switchBlocker();
      if (risk !== '') return `UNSAFE the sides may differ, and only FORCE switches anyway: ${risk}`;
      return refused(obstacles.holdBlocker()) ?? { ...present, phase: wanted.isForced ? 'forcing' : 'switching' };
    }
  }
}

export function isFulfilled(wanted: DualWriteRequest, present: DualWrite | null): boolean {
  return wanted.verb === 'SET-MODE' ? present?.mode === wanted.mode : (wanted.verb === 'STOP') === (present === null);
}

/** Returns the request as the event log shows it. */
export function requestText(wanted: DualWriteRequest): string {
  const words: string[] = [wanted.verb];
  if (wanted.verb === 'START') words.push(wanted.external === 'source' ? 'FROM' : 'TO', wanted.address);
  if (wanted.verb === 'SET-MODE') words.push(wanted.mode);
  return words.join(' ') + (wanted.isForced ? ' FORCE' : '');
}

function refused(reason: string): string | null {
  return reason === '' ? null : `REFUSED ${reason}`;
}
