/**
 * All commands that have a handler in the proxy, by how they are handled. The others are routed by their declarations
 * (../routing/route.ts), or refused.
 */
import { commands, containerHelp, FLAG_BLOCKING, type CommandSpec } from '../../../commands';
import { tenantCommands } from '../gateway/tenants/reports';
import { isError } from '../servers/replies';
import { acrossWorkers } from '../workers/across-workers';
import { administrationCommands } from './administration';
import { allGroupCommands } from './all-groups';
import { block } from './blocking';
import { orChangeListeners, orGetFromServer, orSetAtServers } from './config';
import { connectionCommands } from './connection';
import { discoveryCommands } from './discovery';
import { toAllGroups, toAnyGroup, unlessError } from './fan-out';
import { hotKeysCommands } from './hot-keys';
import type { LocalCommand, LocalCommands } from './local-call';
import { publisherCommands, subscriberCommands } from './pubsub';
import { listKeys, scan } from './scan';
import { digestIn } from './script-cache';
import { runScript, scriptCommands } from './scripts';
import { exec, transactionCommands, watchKeys } from './transaction';
import { wait } from './wait';

/** COMMAND INFO shows it as the tip `proxy:…`. */
export type Handling = 'routed' | 'split' | 'all_groups' | 'pinned' | 'local' | 'refused';

const toOwner: LocalCommand = (call) => {
  const master = call.masterOfKeys();
  if (master !== null) call.session.forward(master, call.args);
};

/** Every master gets the command, and one success is enough. */
const toSomeGroup = toAllGroups((parts, reply) => reply.raw(parts.find((part) => !isError(part)) ?? parts[0]));

/** A script is shown wherever EVALSHA would find it: at a master, or only in the proxy. */
const showScript: LocalCommand = (call) => {
  const master = call.node.backends.any(call.session.lane);
  if (!call.session.admits(master)) return;
  call.node.scripts.load(digestIn(call.args, 2), master);
  toSomeGroup(call);
};

/** Fixed groups need this proxy in order to add up what the cache has. */
const declareCache: LocalCommand = (call) => {
  if (!call.node.isFollower && call.node.router.view.groups.length > 1) call.node.ensureTenants().keepLinks();
  toAllGroups(unlessError(([first], reply) => reply.raw(first)))(call);
};

const keepWhole: LocalCommand = ({ node, reply, session: { database } }) => {
  const { view } = node.router;
  const isTogether = view.groups.length === 1 || view.databases.modeOf(database) !== 'spread';
  const ofFixedGroups = isTogether ? 'OK' : `give each proxy the setting database-mode "${database} whole"`;
  reply.text(node.controlPlane?.wholeRequests.stateOf(view, database) ?? ofFixedGroups);
};

/** Handlers that answer for this process only. */
export const OWN_HANDLERS: LocalCommands = {
  ...administrationCommands,
  ...connectionCommands,
  ...discoveryCommands,
  ...transactionCommands,
};

const inAllWorkers = acrossWorkers(OWN_HANDLERS);

const BY_HANDLING: readonly (readonly [Handling, LocalCommands])[] = [
  [
    'local',
    {
      ...forAll(({ name }) => name.endsWith(' HELP') && !name.startsWith('SLOTCACHE'), containerHelp),
      ...OWN_HANDLERS,
      ...inAllWorkers,
      ...tenantCommands,
      'SLOTCACHE WHOLE': keepWhole,
      'CONFIG GET': orGetFromServer(OWN_HANDLERS['CONFIG GET']),
      'CONFIG SET': orSetAtServers(orChangeListeners(inAllWorkers['CONFIG SET'])),
    },
  ],
  [
    'routed',
    {
      ...forAll(({ family, movableKeys }) => family === 'scripting' && movableKeys, runScript),
      ...forAll(({ declaration }) => declaration.proxy === 'any group', toAnyGroup),
      ...forAll(({ declaration }) => declaration.proxy === 'owner', toOwner),
      ...publisherCommands,
      EXEC: exec,
    },
  ],
  [
    'all_groups',
    {
      ...allGroupCommands,
      ...hotKeysCommands,
      ...scriptCommands,
      ...subscriberCommands,
      // Some groups may have finished their saves.
      BGSAVE: (call) => (call.argc === 2 && call.is(1, 'cancel') ? toSomeGroup : allGroupCommands['BGSAVE'])(call),
      'SCRIPT SHOW': showScript,
      'SLOTCACHE CACHE': declareCache,
      KEYS: listKeys,
      SCAN: scan,
    },
  ],
  [
    'pinned',
    { ...forAll(({ flags }) => (flags & FLAG_BLOCKING) !== 0, block), WAIT: wait, WAITAOF: wait, WATCH: watchKeys },
  ],
];

export const HANDLING_BY_NAME: ReadonlyMap<string, Handling> = new Map(
  BY_HANDLING.flatMap(([handling, handlers]) => Object.keys(handlers).map((name) => [name, handling] as const)),
);

export const HANDLER_BY_ID = commands.all.map(
  ({ name }) => BY_HANDLING.find(([, handlers]) => name in handlers)?.[1][name],
);

function forAll(isChosen: (spec: CommandSpec) => boolean, handler: LocalCommand): LocalCommands {
  return Object.fromEntries(commands.all.filter(isChosen).map(({ name }) => [name, handler]));
}
