/**
 * The commands for a dual write, and the rules for what they may change. driver.ts completes the changes.
 */
import { isDeepStrictEqual } from 'node:util';
import { CacheError, type Random } from '../../../base';
import { openAccess, refusalToSeal, sealAccess } from '../../../parts/external';
import { addressOf, addressText } from '../../../net';
import { DUAL_WRITE_MODES, GROUP_NONE, isExternalPrimary, type DualWrite, type DualWriteMode } from '../../../slots';
import type { Declaration } from '../api/commands';
import { error, operate, printable, value, type ConfigReply } from '../api/config-reply';
import type { ConfigState } from '../state/state';
import { OPTIONS_USAGE, readExternalOptions, type ExternalOptions } from './options';
import { describeDualWrite } from './report';

export type DualWriteRequest = { readonly isForced: boolean } & (
  | ({ readonly verb: 'START'; readonly external: DualWrite['external'] } & ExternalOptions)
  | ({ readonly verb: 'UPDATE' } & ExternalOptions)
  | { readonly verb: 'SET-MODE'; readonly mode: DualWriteMode }
  | { readonly verb: 'STOP' | 'VERIFY' }
);

const PATIENCE_MS = 60_000;
const request = (parsed: DualWriteRequest): ConfigReply => operate({ does: 'dual-write', request: parsed });

export const DUAL_WRITE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'DUALWRITE START': {
    usage: `[FROM host:port] [TO host:port] [FORCE] ${OPTIONS_USAGE}`,
    does:
      'Begins to move all data from or to another Redis, whose address may be a URL. FORCE: even if the keys of the ' +
      'target will be replaced. ACCESS adds password, sentinelPassword, authorities or serverName to the URL.',
    patienceMs: PATIENCE_MS,
    run({ options }) {
      if (options.has('FROM') === options.has('TO'))
        return error('ERR a dual write is either from or to one address, written as host:port or as a URL');
      const external = options.has('FROM') ? 'source' : 'target';
      return withExternal(options.get('FROM') ?? options.get('TO')!, options, (given) =>
        request({ verb: 'START', external, isForced: options.has('FORCE'), ...given }),
      );
    },
  },
  'DUALWRITE UPDATE': {
    usage: `url ${OPTIONS_USAGE}`,
    does: 'Gives the running dual write with that server another password or feed, or lets it skip unknown keys.',
    patienceMs: PATIENCE_MS,
    run: ({ args, options }) =>
      withExternal(args[0], options, (given) => request({ verb: 'UPDATE', isForced: false, ...given })),
  },
  'DUALWRITE FACTS': {
    usage: '',
    does: 'Whether a mirror runs, how one logs in at the data nodes, and the keys and limits of the masters.',
    isRead: true,
    run: () => operate({ does: 'dual-write-facts' }),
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
    run: ({ state, status }) => value(describeDualWrite(state.view.dualWrite, status.mirror())),
  },
};

function withExternal(
  url: string,
  options: ReadonlyMap<string, string>,
  then: (given: ExternalOptions) => ConfigReply,
): ConfigReply {
  try {
    return then(readExternalOptions(url, options));
  } catch (cause) {
    if (!(cause instanceof CacheError)) throw cause;
    return error(`ERR ${printable(cause.message)}`);
  }
}

/** What the leader knows besides the state. Each method returns a reason against a change, or ''. */
export interface DualWriteBlockers {
  startBlocker(): string;
  holdBlocker(): string;
  switchBlocker(): string;
}

export interface PlanContext {
  readonly state: ConfigState;
  readonly obstacles: DualWriteBlockers;
  readonly configPassword: string;
  readonly random: Random;
}

/** Returns the dual write after the first step of a request, or the text of an error reply. */
export function planDualWrite(wanted: DualWriteRequest, context: PlanContext): DualWrite | null | string {
  const { obstacles, state } = context;
  const present = state.view.dualWrite;
  const unsafe = refusalToSeal('access' in wanted ? wanted.access : null, context.configPassword);
  if (unsafe !== null) return `REFUSED ${unsafe}`;
  if (wanted.verb === 'START') return planStart(wanted, context);
  if (present === null) return 'REFUSED there is no dual write';
  if (present.phase !== 'running') return `REFUSED the dual write is ${present.phase}; that must be over first`;
  switch (wanted.verb) {
    case 'UPDATE':
      return planUpdate(present, wanted, context);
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

function planStart(wanted: Extract<DualWriteRequest, { verb: 'START' }>, context: PlanContext): DualWrite | string {
  const { access, address, external, fields, isForced } = wanted;
  const { configPassword, obstacles, random, state } = context;
  if (state.view.dualWrite !== null) return 'REFUSED a dual write is running already';
  if (state.view.slotsOf(GROUP_NONE).length > 0) return 'REFUSED some slots have no group';
  return (
    refused(obstacles.startBlocker()) ?? {
      id: random.identifier(),
      ...addressOf(address),
      external,
      isForced,
      mode: 'source-first',
      phase: 'starting',
      mirror: '',
      epoch: 0,
      verification: 0,
      version: 0,
      ...fields,
      ...(access && { access: sealAccess(access, configPassword) }),
      checksName: true,
    }
  );
}

function planUpdate(present: DualWrite, wanted: ExternalOptions, context: PlanContext): DualWrite | string {
  const { configPassword } = context;
  const { access, address, fields = {} } = wanted;
  const { feed = present.feed, masterName = present.masterName, skipsUnknownKeys = present.skipsUnknownKeys } = fields;
  if (address !== addressText(present) || masterName !== present.masterName)
    return `REFUSED the running dual write is with ${addressText(present)} ${present.masterName ?? ''}`.trimEnd();
  const isNewAccess =
    access !== undefined && !isDeepStrictEqual(openAccess(present.access ?? '', configPassword), access);
  const isNewCopy = feed !== present.feed || skipsUnknownKeys !== present.skipsUnknownKeys;
  if (!isNewAccess && !isNewCopy) return present;
  return {
    ...present,
    ...(feed && { feed }),
    ...(skipsUnknownKeys && { skipsUnknownKeys }),
    ...(isNewAccess && { access: sealAccess(access, configPassword), checksName: true }),
    // With another epoch the mirror begins anew.
    epoch: present.epoch + Number(isNewCopy),
  };
}

export function isFulfilled(wanted: DualWriteRequest, present: DualWrite | null): boolean {
  return wanted.verb === 'SET-MODE' ? present?.mode === wanted.mode : (wanted.verb === 'STOP') === (present === null);
}

/** Returns the request as the event log shows it. */
export function requestText(wanted: DualWriteRequest): string {
  const words: string[] = [wanted.verb];
  if (wanted.verb === 'START') words.push(wanted.external === 'source' ? 'FROM' : 'TO', wanted.address);
  if (wanted.verb === 'UPDATE') words.push(wanted.address);
  if (wanted.verb === 'START' || wanted.verb === 'UPDATE') {
    if (wanted.fields?.feed) words.push('FEED', wanted.fields.feed);
    if (wanted.fields?.skipsUnknownKeys) words.push('SKIPUNKNOWNKEYS');
  }
  if (wanted.verb === 'SET-MODE') words.push(wanted.mode);
  return words.join(' ') + (wanted.isForced ? ' FORCE' : '');
}

function refused(reason: string): string | null {
  return reason === '' ? null : `REFUSED ${reason}`;
}
