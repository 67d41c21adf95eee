/**
 * Commands: all requests that redis-cli, cachectl, proxies and data nodes can send to a config server, in one table.
 *
 * Nothing here uses a socket, a clock or a file. `perform` parses the words of one request and returns what has to
 * happen: a reply, an error, a change to propose, an operation with several steps, or a change to the connection, such
 * as a subscription. control-plane.ts, operations.ts and config-session.ts carry that out.
 *
 * Values in replies are strings, integers, null, lists, and maps. A map is a map in RESP3, and a list of alternating
 * names and values in RESP2.
 */
import { readSelfReport, VERSION_PREFIX } from '../../../parts/views';
import { isOutdatedVersion, type ClusterView, type Engine, type MemberParts, type Role } from '../../../slots';
import {
  error,
  integer,
  notAnInteger,
  operate,
  printable,
  propose,
  value,
  withInteger,
  type ConfigReply,
} from './config-reply';
import {
  describeConfigs,
  describeFailovers,
  describeGroups,
  describeNodes,
  describeProxies,
  describeReports,
  describeStatus,
} from './descriptions';
import { CLUSTER_SETTING_NAMES, type ClusterSettingName } from '../state/cluster-settings';
import { NO_STATUS, type ReplyValue, type ClusterStatus } from './cluster-status';
import { DATABASE_COMMANDS } from '../databases/commands';
import { COMMON_COMMANDS } from '../common/commands';
import { DUAL_WRITE_COMMANDS } from '../dual-write/commands';
import { FORMING_COMMANDS } from '../forming/commands';
import { REPORTERS } from '../health/reports';
import { MACHINE_COMMANDS, setForBackups } from '../machines/commands';
import { MOVE_COMMANDS } from '../moves/commands';
import { RECOVER_COMMAND } from '../recovery/request';
import { PROXY_RULE_COMMANDS } from './proxy-rule-commands';
import type { EventRow } from './reply-types';
import { CONFIRMERS_COMMANDS } from '../state/confirmers';
import { RESTORE_COMMANDS } from '../state/restores';
import type { ConfigState } from '../state/state';
import { ALL_GROUPS, type ConfigEvent } from '../state/state-parts';
import { matchWords, signatureOf, type Signature, type Typed } from './usage';

/**
 * Where a command is carried out. `here`: on the config server that gets it, because it is about the connection, is an
 * observation, or has the same result everywhere. `leader`: on the leader, after a quorum has confirmed that it leads.
 */
export type Place = 'here' | 'leader';

export interface Declaration {
  readonly usage: string;
  readonly does: string;
  /** `leader` by default. */
  readonly place?: Place;
  /** The command changes nothing, so it may be repeated. */
  readonly isRead?: boolean;
  /** Timeout in milliseconds; {@link PATIENCE_MS} by default. */
  readonly patienceMs?: number;
  readonly run: (call: Call) => ConfigReply;
}

interface Call extends Typed {
  readonly state: ConfigState;
  readonly status: ClusterStatus;
}

/** Default timeout of a request, across changes of leader, ms. */
const PATIENCE_MS = 3000;
/** Timeout of commands that wait for an operation to end, ms. */
const LONG_PATIENCE_MS = 60_000;
/**
 * Timeout of a lease renewal, ms. Long enough for a leader that is saving to a slow disk, and shorter than a lease,
 * which counts from the sending: a later answer would be useless.
 */
const LEASE_PATIENCE_MS = 700;
/** Default number of events and reports in a reply. */
const EVENTS_SHOWN = 20;
const REPORTS_SHOWN = 10;

/** The table. A name has one or two words. */
const DECLARATIONS: Readonly<Record<string, Declaration>> = {
  'VIEW GET': {
    usage: '',
    does: 'The current view as JSON.',
    isRead: true,
    run: ({ state }) => value(viewText(state.view)),
  },
  'VIEW SUBSCRIBE': {
    usage: 'version',
    does: 'Sends [view, version, JSON] at every change, and now if the view is newer than the version (-1: always).',
    place: 'here',
    run: ({ args }) => withInteger(args[0], -1, (version) => ({ kind: 'subscribe', version })),
  },
  'VIEW ACK': {
    usage: 'version',
    does: 'Reports that the sender routes by this version now. Has no reply.',
    place: 'here',
    run: ({ args }) => withInteger(args[0], 0, (version) => ({ kind: 'acknowledge', version })),
  },
  'GROUP CREATE': {
    usage: 'id',
    does: 'Creates an empty group, unless it exists. The reply to a change is the new version.',
    run: ({ args }) => withInteger(args[0], 0, (group) => propose({ does: 'create-group', group })),
  },
  'GROUP DELETE': {
    usage: 'id',
    does: 'Deletes a group that owns no slots.',
    run: ({ args }) => withInteger(args[0], 0, (group) => propose({ does: 'delete-group', group })),
  },
  'GROUP ADD': {
    usage: 'id host port [ZONE zone] [ROLE master|replica] [ENGINE slotcache|redis] [FORCE] [NOCHECK]',
    does:
      'Adds a server, after a check of its INFO. The first server of a group is its master by default, others are ' +
      'replicas. FORCE: even if its data will be overwritten, or it is of another cluster. NOCHECK: without the check.',
    run: addMember,
  },
  'GROUP REMOVE': {
    usage: 'id host:port [FORCE]',
    does: 'Removes a server. The master can only be removed last, when the group owns no slots. FORCE: even if the group waits for its data.',
    run: removeMember,
  },
  'GROUP LIST': {
    usage: '',
    does: 'All groups: id, engine, state, epoch, number of slots, members.',
    isRead: true,
    run: ({ state }) => value(describeGroups(state)),
  },
  'GROUP SWITCH': {
    usage: 'id [TO host:port] [FORCE] [EPOCH epoch]',
    does: 'Changes the master of a healthy group without losing data. Replies at the end. FORCE: even if it moves slots. EPOCH: only at that epoch.',
    patienceMs: LONG_PATIENCE_MS,
    run: (call) => changeMaster(call, 'planned'),
  },
  'GROUP FAILOVER': {
    usage: 'id [TO host:port] [FORCE]',
    does: 'Changes the master of a group even if it is down. Replies at the end. FORCE: even if an absent member has newer data; the target may then be a new server.',
    patienceMs: LONG_PATIENCE_MS,
    run: (call) => changeMaster(call, 'forced'),
  },
  'SLOTS ASSIGN': {
    usage: 'from-to group [FORCE]',
    does: 'Assigns slots to a group. Moves no data, so slots of another group need FORCE.',
    run: assignSlots,
  },
  'SLOTS SPREAD': {
    usage: 'group [group ...] [FORCE]',
    does: 'Assigns all slots to the groups, in equal ranges. Moves no data, so slots that change groups need FORCE.',
    run: spreadSlots,
  },
  'SLOTS LIST': {
    usage: '',
    does: 'Ranges of slots: from, to, group. Slots without an owner are left out.',
    isRead: true,
    run: ({ state }) => value(state.view.ranges().map(([from, to, group]) => ({ from, to, group }))),
  },
  ...FORMING_COMMANDS,
  ...MACHINE_COMMANDS,
  ...RESTORE_COMMANDS,
  ...CONFIRMERS_COMMANDS,
  ...MOVE_COMMANDS,
  ...DATABASE_COMMANDS,
  ...PROXY_RULE_COMMANDS,
  ...COMMON_COMMANDS,
  ...DUAL_WRITE_COMMANDS,
  'NODE LIST': {
    usage: '',
    does: 'All servers, and their health as the leader sees it.',
    isRead: true,
    run: ({ state, status }) => value(describeNodes(state, status)),
  },
  'NODE ACCEPT': {
    usage: 'host:port [FORCE]',
    does: 'Gives a wrong node the role of the member at whose address it answers. FORCE: even if it has data.',
    run: ({ args, options }) => operate({ does: 'accept-node', memberId: args[0], isForced: options.has('FORCE') }),
  },
  'NODE ENDED': {
    usage: 'run-id',
    does: 'Attests that the process of a server has ended, which shortens its failover. Send it to every config server.',
    place: 'here',
    run: ({ args }) => ({ kind: 'attest', runId: args[0] }),
  },
  'NODE BUSY': {
    usage: 'run-id busy-ms',
    does: 'Reports that a server is alive, and has been in one command for so long. Send it to every config server.',
    place: 'here',
    run: ({ args }) => withInteger(args[1], 0, (busyMs) => ({ kind: 'busy', runId: args[0], busyMs })),
  },
  'NODE REPORT': {
    usage: 'PROXY|CONFIG|MACHINE id json',
    does: 'Tells the leader what fails for a proxy (by its run id), a config server or a machine. They send it once a second.',
    isRead: true,
    patienceMs: LEASE_PATIENCE_MS,
    run({ args: [kind, id, text] }) {
      const reporter = REPORTERS.find((each) => each === kind.toUpperCase());
      const report = readSelfReport(text);
      if (report === null || reporter === undefined) return error('ERR this is not a report');
      return operate({ does: 'report', reporter, id, report });
    },
  },
  'PROXY REGISTER': {
    usage: 'run-id host:port [ZONE zone]',
    does: 'Registers a proxy, so that it can get leases. Repeating it changes nothing.',
    run: registerProxy,
  },
  'PROXY DEREGISTER': {
    usage: 'host:port',
    does: 'Removes a proxy, which then gets no more leases.',
    run: ({ args }) => propose({ does: 'deregister-proxy', address: args[0] }),
  },
  'PROXY LIST': {
    usage: '',
    does: 'All proxies, with their leases and view versions.',
    isRead: true,
    run: ({ state, status }) => value(describeProxies(state, status)),
  },
  'LEASE RENEW': {
    usage: 'PROXY|SERVER|MIRROR run-id version [REPORT text] [HOMES] [CAPA names]',
    does: 'Renews a lease. The reply is [lease ms, version]; for data nodes also their role. CAPA: names with blanks between them, without which a proxy or mirror gets no lease; `version=X` tells its version, and others are ignored. HOMES has no effect.',
    isRead: true,
    patienceMs: LEASE_PATIENCE_MS,
    run: renewLease,
  },
  'FAILOVER PAUSE': {
    usage: '[group]',
    does: 'Pauses automatic failover of one group or of all.',
    run: ({ args }) => withGroup(args[0], (group) => propose({ does: 'pause-failover', group })),
  },
  'FAILOVER RESUME': {
    usage: '[group]',
    does: 'Resumes automatic failover of one group or of all.',
    run: ({ args }) => withGroup(args[0], (group) => propose({ does: 'resume-failover', group })),
  },
  'FAILOVER LIST': {
    usage: '',
    does: 'Running changes of master.',
    isRead: true,
    run: ({ state, status }) => value(describeFailovers(state, status)),
  },
  'FAILOVER REPORTS': {
    usage: '[count]',
    does: `Reports on the last changes of master (${REPORTS_SHOWN}), newest first.`,
    isRead: true,
    run: ({ state, args }) =>
      withInteger(args[0] ?? String(REPORTS_SHOWN), 0, (count) => value(describeReports(lastOf(state.reports, count)))),
  },
  'EVENTS SUBSCRIBE': {
    usage: '',
    does: 'Sends [event, description] at every change from now on.',
    place: 'here',
    run: () => ({ kind: 'subscribe-events' }),
  },
  EVENTS: {
    usage: '[count]',
    does: `The last changes (${EVENTS_SHOWN}), newest first: version, Unix time in milliseconds, author, command.`,
    isRead: true,
    run: ({ state, args }) =>
      withInteger(args[0] ?? String(EVENTS_SHOWN), 0, (count) => value(lastOf(state.events, count).map(describeEvent))),
  },
  SET: {
    usage: 'name value',
    does: 'Changes a setting of the cluster.',
    run({ args, state }) {
      // The state checks the name.
      const name = args[0].toLowerCase() as ClusterSettingName;
      if (CLUSTER_SETTING_NAMES.includes(name) && name.startsWith('backup-'))
        return setForBackups(state, name, args[1]);
      if (!CLUSTER_SETTING_NAMES.includes(name) && Number.isNaN(integer(args[1])))
        return error(`REFUSED there is no setting '${printable(name)}'`);
      return withInteger(args[1], 0, (number) => propose({ does: 'set', name, value: number }));
    },
  },
  SETTINGS: {
    usage: '',
    does: 'The settings of the cluster.',
    isRead: true,
    run: ({ state }) => value({ ...state.settings }),
  },
  'CONFIG ADD': {
    usage: 'id peer-host:port host:port [ZONE zone]',
    does: 'Adds a config server that was started with `join yes`. Replies when it has the log and votes.',
    patienceMs: LONG_PATIENCE_MS,
    run: ({ args: [id, peerAddress, address], options }) =>
      withInteger(id, 1, (number) =>
        operate({
          does: 'add-config',
          member: { id: number, peerAddress, address, zone: options.get('ZONE') ?? '', incarnation: '' },
        }),
      ),
  },
  'CONFIG REMOVE': {
    usage: 'id',
    does: 'Removes a config server. A leader hands over the leadership first.',
    patienceMs: LONG_PATIENCE_MS,
    run: ({ args }) => withInteger(args[0], 1, (id) => operate({ does: 'remove-config', id })),
  },
  'CONFIG LIST': {
    usage: '',
    does: 'The config servers: addresses, zones, and roles.',
    isRead: true,
    run: ({ state, status }) => value(describeConfigs(state, status)),
  },
  'CONFIG LEADER': {
    usage: 'id',
    does: 'Makes that config server the leader.',
    run: ({ args }) => withInteger(args[0], 1, (id) => operate({ does: 'lead', id })),
  },
  'CLUSTER RECOVER': RECOVER_COMMAND,
  ONCE: {
    usage: 'request-id command [argument ...]',
    does: 'Carries out a command once, however often it is sent with that request id (at most 64 characters).',
    run: () => error('ERR a request has one request id, and a command after it'),
  },
  STATUS: {
    usage: '',
    does: 'A verdict and the problems; the leader, the version, the states of the groups, and the clients that follow the view.',
    isRead: true,
    run: ({ state, status }) => value(describeStatus(state, status)),
  },
  TOP: {
    usage: '',
    does: 'For each group: the counters of its master.',
    isRead: true,
    run: () => operate({ does: 'top' }),
  },
  LOAD: {
    usage: '',
    does: 'For each proxy and data node: a report on the load of its clients, and its last slow commands.',
    isRead: true,
    run: () => operate({ does: 'load' }),
  },
  HELP: {
    usage: '',
    does: 'This list.',
    place: 'here',
    run: () => value(Object.entries(DECLARATIONS).map(([name, { usage, does }]) => [`${name} ${usage}`.trim(), does])),
  },
};

const SIGNATURES: ReadonlyMap<string, Signature> = new Map(
  Object.entries(DECLARATIONS).map(([name, { usage }]) => [name, signatureOf(usage)]),
);

/** How a request must be handled. */
export interface Treatment {
  readonly place: Place;
  readonly isRead: boolean;
  readonly patienceMs: number;
}

/** Finds out how a request must be handled. Unknown commands are answered here, with an error. */
export function treatmentOf(words: readonly string[]): Treatment {
  const name = commandOf(words);
  if (name === null) return { place: 'here', isRead: true, patienceMs: 0 };
  const { place = 'leader', isRead = false, patienceMs = PATIENCE_MS } = DECLARATIONS[name];
  return { place, isRead, patienceMs };
}

/**
 * Parses one request. Never throws; an invalid request gets an error reply.
 * @param words the words of the request, beginning with the name of the command
 * @param status live status for the commands that show it
 */
export function perform(state: ConfigState, words: readonly string[], status: ClusterStatus = NO_STATUS): ConfigReply {
  const name = commandOf(words);
  // A misplaced URL may have a password.
  if (name === null)
    return error(
      `ERR unknown command '${printable(words.slice(0, 2).join(' ')).replace(/\S*(?::\/|@).*/, '***')}', try HELP`,
    );
  const { usage, run } = DECLARATIONS[name];
  const typed = matchWords(words.slice(name.split(' ').length), SIGNATURES.get(name)!);
  if (typed === null) return error(`ERR syntax error, usage: ${name} ${usage}`.trimEnd());
  return run({ ...typed, state, status });
}

/** The message with a view for subscribers: an array in RESP2, a push in RESP3. */
export function viewMessage(view: ClusterView): readonly ReplyValue[] {
  return ['view', view.version, viewText(view)];
}

/** Views as JSON. The text is kept, because a hundred subscribers may get the same view in one turn. */
const viewTexts = new WeakMap<ClusterView, string>();

function viewText(view: ClusterView): string {
  const text = viewTexts.get(view) ?? JSON.stringify(view);
  viewTexts.set(view, text);
  return text;
}

/** The message with an event for subscribers. */
export function eventMessage(event: ConfigEvent): readonly ReplyValue[] {
  return ['event', describeEvent(event)];
}

function commandOf(words: readonly string[]): string | null {
  const pair = words.slice(0, 2).join(' ').toUpperCase();
  if (words.length > 1 && SIGNATURES.has(pair)) return pair;
  const single = (words[0] ?? '').toUpperCase();
  return SIGNATURES.has(single) && !single.includes(' ') ? single : null;
}

function addMember({ state, args, options }: Call): ConfigReply {
  const [id, host, portText] = args;
  return withInteger(id, 0, (group) =>
    withInteger(portText, 1, (port) => {
      const present = state.view.group(group);
      const isFirst = (present?.members.length ?? 0) === 0;
      // The view checks roles, engines, hosts and zones.
      const role = (options.get('ROLE')?.toLowerCase() ?? (isFirst ? 'master' : 'replica')) as Role;
      const member: MemberParts = { host, port, zone: options.get('ZONE') ?? '', role };
      const engine = (options.get('ENGINE')?.toLowerCase() ?? null) as Engine | null;
      const known = present?.members.find((each) => each.host === host && each.port === port);
      // A repetition is compared only in what it names, because a failover may have changed the roles since.
      const isRepeated =
        known !== undefined &&
        (options.get('ZONE') ?? known.zone) === known.zone &&
        (!options.has('ROLE') || role === known.role) &&
        (engine === null || engine === present?.engine);
      if (isRepeated) return value(state.view.version);
      const [isForced, isChecked] = [options.has('FORCE'), !options.has('NOCHECK')];
      return operate({ does: 'add-member', group, member, engine, isForced, isChecked });
    }),
  );
}

function removeMember({ args: [id, memberId], options, state, status }: Call): ConfigReply {
  return withInteger(id, 0, (group) => {
    const isReplica = state.view.group(group)?.master?.id !== memberId;
    const isAwaited = isReplica && status.groupProblem(group)?.['waits-for']?.includes(memberId) === true;
    const { master = null, members = [] } = state.view.group(group) ?? {};
    const healthOf = (member: string): string | undefined => status.observation(member)?.health;
    const alive = members.filter((each) => healthOf(each.id) !== 'down').map((each) => each.id);
    const isLastCopy = master !== null && isReplica && alive.join() === memberId;
    if ((isAwaited || isLastCopy) && state.view.slotsOf(group).length > 0 && !options.has('FORCE'))
      return error(`UNSAFE ${memberId} may have the newest data of group ${group}; FORCE does it anyway`);
    return propose({ does: 'remove-member', group, memberId });
  });
}

function changeMaster({ args, options }: Call, kind: 'planned' | 'forced'): ConfigReply {
  return withInteger(args[0], 0, (group) =>
    operate({
      does: 'change-master',
      kind,
      group,
      target: options.get('TO') ?? '',
      ...(options.has('FORCE') && { isForced: true }),
      ...(options.has('EPOCH') && { epoch: integer(options.get('EPOCH')!) }),
    }),
  );
}

function registerProxy({ state, args: [runId, address], options }: Call): ConfigReply {
  const zone = options.get('ZONE') ?? '';
  const known = state.proxies.get(address);
  if (known?.runId === runId && known.zone === zone) return value(state.view.version);
  return propose({
    does: address.includes('/') ? 'register-worker' : 'register-proxy',
    proxy: { runId, address, zone },
  });
}

function renewLease({ args: [kind, runId, versionText], options }: Call): ConfigReply {
  const holder = kind.toUpperCase();
  if (holder !== 'PROXY' && holder !== 'SERVER' && holder !== 'MIRROR')
    return error('ERR leases are for a PROXY, a SERVER or a MIRROR');
  const report = options.get('REPORT');
  const names = options.get('CAPA')?.split(' ');
  const release = names?.find((name) => name.startsWith(VERSION_PREFIX))?.slice(VERSION_PREFIX.length) ?? '';
  return withInteger(versionText, -1, (version) =>
    operate({
      does: 'renew',
      holder,
      runId,
      version,
      ...(report !== undefined && { report }),
      release,
      isOutdated: names === undefined || isOutdatedVersion(release),
    }),
  );
}

function assignSlots({ args, options }: Call): ConfigReply {
  const range = /^([0-9]{1,4})(?:-([0-9]{1,4}))?$/.exec(args[0]);
  if (range === null) return error('ERR slots are written as one number or as from-to, and are 0 to 1023');
  const from = Number(range[1]);
  const to = Number(range[2] ?? range[1]);
  const force = options.has('FORCE');
  return withInteger(args[1], 0, (group) => propose({ does: 'assign-slots', from, to, group, force }));
}

function spreadSlots({ args, options }: Call): ConfigReply {
  const groups = args.map(integer);
  if (!groups.every((group) => group >= 0)) return notAnInteger();
  return propose({ does: 'spread-slots', groups, force: options.has('FORCE') });
}

function describeEvent({ version, atMs, by, text }: ConfigEvent): EventRow {
  return { version, 'at-ms': atMs, by, text };
}

/** The last `count` items, newest first. */
function lastOf<Item>(list: readonly Item[], count: number): Item[] {
  return count === 0 ? [] : list.slice(-count).reverse();
}

function withGroup(text: string | undefined, then: (group: number) => ConfigReply): ConfigReply {
  return text === undefined ? then(ALL_GROUPS) : withInteger(text, 0, then);
}
