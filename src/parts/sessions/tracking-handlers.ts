/**
 * The subcommands of CLIENT for client-side caching; see tracking-table.ts.
 *
 * CLIENT TRACKING ON may be repeated to add prefixes or to change the redirection, but not to switch BCAST, or between
 * OPTIN and OPTOUT. All options are checked first, so a refused command leaves the tracking as it was.
 */
import { HEAP, noHeapRoomFor, parseInteger, sum } from '../../base';
import {
  argumentString,
  NOT_AN_INTEGER,
  replyBulks,
  replyError,
  SYNTAX_ERROR,
  type CommandCall,
  type connection,
  type Handlers,
} from '../../commands';
import type { Tracker, TrackingClient, TrackingTable } from './tracking-table';

const SWITCHES = ['bcast', 'optin', 'optout', 'noloop'] as const;
/** Each write is compared with each prefix. */
const PREFIXES_MAX = 1000;
const PREFIX_BYTES_MAX = 4096;
const HEAP_BYTES_PER_PREFIX = 500;
const TOO_MANY_PREFIXES = `ERR a client may track ${PREFIXES_MAX} prefixes of ${PREFIX_BYTES_MAX} bytes at most`;
const DISABLE_FIRST = 'before disabling tracking for this client, and then re-enabling it with a different mode.';

type TrackingCall = CommandCall & {
  readonly session: TrackingClient;
  readonly node: {
    readonly tracing: { readonly tracking: Pick<TrackingTable<TrackingClient>, 'hasClient' | 'start' | 'stop'> };
  };
};

interface Options extends Partial<Record<(typeof SWITCHES)[number], true>> {
  redirect: number;
  readonly prefixes: string[];
}

export const trackingHandlers = {
  'CLIENT CACHING'(call) {
    const { tracker, transaction } = call.session;
    if (tracker === null) {
      return call.reply.error(
        'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
      );
    }
    if (!call.is(2, 'yes') && !call.is(2, 'no')) return call.syntaxError();
    const [word, mode] = call.is(2, 'yes') ? ['YES', 'OPTIN'] : ['NO', 'OPTOUT'];
    if (tracker.mode.toUpperCase() !== mode) {
      return call.reply.error(`ERR CLIENT CACHING ${word} is only valid when tracking is enabled in ${mode} mode.`);
    }
    tracker.caching = transaction === null ? 'next' : 'current';
    call.reply.ok();
  },

  'CLIENT GETREDIR': ({ reply, session }) => reply.integer(session.tracker?.redirect ?? -1),

  'CLIENT TRACKING'(call) {
    const { reply, session } = call;
    const { tracking } = call.node.tracing;
    const options = parseOptions(call);
    if (typeof options === 'string') return reply.error(options);
    const isOn = call.onOrOff(2);
    if (isOn === null) return;
    const conflict = isOn ? conflictOf(options, session.tracker) : null;
    if (conflict !== null) return replyError(reply, conflict);
    const bytes = isOn ? sum(options.prefixes, ({ length }) => HEAP_BYTES_PER_PREFIX + length) : 0;
    if (bytes > 0 && !HEAP.admits(bytes)) return reply.error(noHeapRoomFor('these prefixes'));
    if (isOn && !session.closing) tracking.start(session, trackerOf(options, session.tracker));
    else tracking.stop(session);
    reply.ok();
  },

  'CLIENT TRACKINGINFO'({ reply, session: { tracker } }) {
    const flags = tracker === null ? ['off'] : flagsOf(tracker);
    reply.map(3);
    reply.text('flags');
    reply.set(flags.length);
    for (const flag of flags) reply.text(flag);
    reply.text('redirect');
    reply.integer(tracker?.redirect ?? -1);
    reply.text('prefixes');
    replyBulks(reply, tracker?.prefixes ?? []);
  },
} satisfies Partial<Handlers<typeof connection, (call: TrackingCall) => void>>;

/** A string is an error reply. */
function parseOptions(call: TrackingCall): Options | string {
  const options: Options = { redirect: 0, prefixes: [] };
  for (let i = 3; i < call.argc; i++) {
    const word = SWITCHES.find((each) => call.is(i, each));
    if (word !== undefined) {
      options[word] = true;
    } else if (call.is(i, 'prefix') && ++i < call.argc) {
      if (call.arg(i).length > PREFIX_BYTES_MAX || options.prefixes.push(argumentString(call.args, i)) > PREFIXES_MAX)
        return TOO_MANY_PREFIXES;
    } else if (i + 1 < call.argc && call.is(i++, 'redirect')) {
      if (options.redirect !== 0) return 'ERR A client can only redirect to a single other client';
      options.redirect = parseInteger(call.arg(i));
      if (Number.isNaN(options.redirect)) return NOT_AN_INTEGER;
      if (!call.node.tracing.tracking.hasClient(options.redirect))
        return 'ERR The client ID you want redirect to does not exist';
    } else {
      return SYNTAX_ERROR;
    }
  }
  return options;
}

function conflictOf({ bcast, optin, optout, prefixes }: Options, former: Tracker | null): string | null {
  if (!bcast && prefixes.length > 0) return 'ERR PREFIX option requires BCAST mode to be enabled';
  if (former !== null && (former.mode === 'bcast') === !bcast)
    return `ERR You can't switch BCAST mode on/off ${DISABLE_FIRST}`;
  if (bcast && (optin || optout)) return 'ERR OPTIN and OPTOUT are not compatible with BCAST';
  if (optin && optout) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  if ((optin && former?.mode === 'optout') || (optout && former?.mode === 'optin'))
    return `ERR You can't switch OPTIN/OPTOUT mode ${DISABLE_FIRST}`;
  return overlapOf(prefixes, former?.prefixes ?? []);
}

function overlapOf(added: readonly string[], existing: readonly string[]): string | null {
  if (added.length + existing.length > PREFIXES_MAX) return TOO_MANY_PREFIXES;
  for (const [i, prefix] of added.entries()) {
    const other = [...existing, ...added.slice(i + 1)].find(
      (each) => each.startsWith(prefix) || prefix.startsWith(each),
    );
    if (other === undefined) continue;
    const which = existing.includes(other) ? 'an existing' : 'another provided';
    return `ERR Prefix '${prefix}' overlaps with ${which} prefix '${other}'. Prefixes for a single client must not overlap.`;
  }
  return null;
}

function trackerOf({ bcast, optin, optout, noloop, prefixes, redirect }: Options, former: Tracker | null): Tracker {
  const added = bcast && prefixes.length === 0 ? [''] : prefixes;
  return {
    mode: bcast ? 'bcast' : optin ? 'optin' : optout ? 'optout' : 'default',
    isNoLoop: noloop === true,
    redirect,
    prefixes: [...new Set([...(former?.prefixes ?? []), ...added])].sort(),
    isRedirectBroken: false,
    caching: 'none',
  };
}

function flagsOf({ mode, caching, isNoLoop, isRedirectBroken }: Tracker): string[] {
  const flags = mode === 'default' ? ['on'] : ['on', mode];
  if (caching !== 'none') flags.push(mode === 'optin' ? 'caching-yes' : 'caching-no');
  if (isNoLoop) flags.push('noloop');
  if (isRedirectBroken) flags.push('broken_redirect');
  return flags;
}
