/**
 * All commands that have a handler in the proxy, by how they are handled. The others are routed by their declarations
 * (../routing/route.ts), or refused.
 */
import { commands, containerHelp, FLAG_BLOCKING, type CommandSpec } from '../../commands';
import { acrossWorkers } from '../workers/across-workers';
import { administrationCommands } from './administration';
import { allGroupCommands } from './all-groups';
import { block } from './blocking';
import { orChangeListeners, orGetFromServer, orSetAtServers } from './config';
import { connectionCommands } from './connection';
import { discoveryCommands } from './discovery';
import { toAnyGroup } from './fan-out';
import type { LocalCommand, LocalCommands } from './local-call';
import { publisherCommands, subscriberCommands } from './pubsub';
import { listKeys, scan } from './scan';
import { runScript, scriptCommands } from './scripts';
import { exec, transactionCommands, watchKeys } from './transaction';
import { wait } from './wait';

/** COMMAND INFO shows it as the tip `proxy:…`. */
export type Handling = 'routed' | 'split' | 'all_groups' | 'pinned' | 'local' | 'refused';

const toOwner: LocalCommand = (call) => {
  const master = call.masterOfKeys();
  if (master !== null) call.session.forward(master, call.args);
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
  ['all_groups', { ...allGroupCommands, ...scriptCommands, ...subscriberCommands, KEYS: listKeys, SCAN: scan }],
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
