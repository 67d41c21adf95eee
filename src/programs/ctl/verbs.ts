/**
 * The table of all verbs. The parser, the help, the completions and the reference page are made from it, in this order.
 * A name has the order that a shell user expects: first the object, then the operation.
 */
import { historyLossOfGroups } from '../../parts/views';
import { CLIENTS_VERB } from './clients';
import { CONSOLE_VERB } from './console/verb';
import { DATABASE_VERBS } from './database-verbs';
import { DUMP_VERBS } from './dump/verbs';
import { CHECK_VERB, STATUS_VERB } from './status/verbs';
import { COMPRESSION_VERB, IMPORT_VERB, setMode, START_VERB, stopDualWrite, VERIFY_VERB } from './import/verbs';
import { KEY_VERBS } from './keys/verbs';
import { LOCAL_VERBS } from './local-verbs';
import { MACHINE_VERBS } from './machine-verbs';
import { MOVE_VERBS } from './move-verbs';
import type { PlatformVerb } from './platform/verb';
import { PLATFORM_VERBS } from './platform/verbs';
import { textOf } from './present';
import { RECOVER_VERB } from './recover';
import { LIST_SETTINGS, SETTING_VERBS, UNSET_SETTING, unsetCommon } from './setting-verbs';
import { SHAPE_VERB } from './shape/verb';
import { TENANTS_VERB } from './tenant-verb';
import { TOP_VERB } from './top';
import { USER_VERBS } from './user-verbs';
import { change, long, read, showVersion, type Heading, type LocalVerb, type Verb, type VerbContext } from './verb';

const FORCE = ['--force', 'even if data may be lost'] as const;
const TARGET = ['--to <address>', 'the new master (default: the best replica)'] as const;

export type Row = Heading | Verb | LocalVerb | PlatformVerb;

export const VERBS: readonly Row[] = [
  ...LOCAL_VERBS,
  STATUS_VERB,
  CHECK_VERB,
  TOP_VERB,
  CLIENTS_VERB,
  TENANTS_VERB,
  ...KEY_VERBS,
  read('events', '[count]', 'the last changes, newest first', {
    daily: ['look', 'what has changed lately'],
    options: [['--follow', 'show them oldest first, then new ones until interrupted']],
  }),
  CONSOLE_VERB,
  {
    name: 'settings',
    description: 'settings of the cluster and of its daemons',
    daily: ['change', 'show or change them: settings set maxmemory-policy allkeys-lru'],
  },
  LIST_SETTINGS,
  ...SETTING_VERBS,
  UNSET_SETTING,
  { name: 'groups', description: 'groups of servers: one master, its replicas' },
  read('groups list', '', 'all groups with their members'),
  change('groups create', '<group>', 'make an empty group'),
  change('groups delete', '<group>', 'delete a group that owns no slots', { steps: deleteGroup }),
  change('groups add', '<group> <address>', 'add a server: the first of a group is its master', {
    options: [
      ['--zone <zone>', 'zone of the server'],
      ['--role <role>', 'master or replica'],
      ['--engine <engine>', 'slotcache or redis (default: detected)'],
      ['--force', 'even if the server has data, which will be replaced, or is of another cluster'],
      ['--no-check', 'do not connect to the server to check it'],
    ],
  }),
  change(
    'groups remove',
    '<group> <address>',
    'remove a server; the master can only be removed last, and takes the history of its group along',
    {
      options: [FORCE],
    },
  ),
  long('groups switch', '<group>', 'change the master of a healthy group without loss of data', {
    options: [TARGET, ['--force', 'even if the group moves slots; that copy begins anew']],
  }),
  long('groups failover', '<group>', 'replace the master of a group when it is down', { options: [TARGET, FORCE] }),
  { name: 'slots', description: 'slots, and which group owns them' },
  read('slots list', '', 'ranges of slots with their groups'),
  change('slots assign', '<range> <group>', 'give slots (17, or 0-511) to a group; moves no data', {
    options: [FORCE],
  }),
  change('slots spread', '<groups...>', 'give all slots to these groups in equal ranges; moves no data', {
    options: [FORCE],
  }),
  SHAPE_VERB,
  {
    name: 'machines',
    description: 'the machines, and which of them may stop',
    daily: ['change', 'list, drain and remove machines, and ask whether one may stop'],
  },
  ...MACHINE_VERBS,
  { name: 'moves', description: 'slots on their way to another group' },
  { name: 'strays', description: 'keys in slots of other groups' },
  ...MOVE_VERBS,
  {
    name: 'databases',
    description: 'databases, and how their keys are placed',
    daily: ['change', 'keep a database in one group, as job queues need it'],
  },
  ...DATABASE_VERBS,
  read('slots rules', '', 'prefixes whose keys stay in one slot', {
    options: [['--exact', 'with {} after each rule that covers keys with braces']],
  }),
  change('slots set-rules', '[rules...]', "replace the slot rules, such as 'bull:*:'; moves no data", {
    options: [FORCE, ['--exact', 'only the rules that end with {} cover keys with braces']],
  }),
  {
    name: 'users',
    description: 'the users of applications, their limits and their usage',
    daily: ['change', 'logins and limits: users set shop --memory 2gb'],
  },
  ...USER_VERBS,
  { name: 'common', description: 'settings and function libraries of all servers' },
  read('common list', '', 'the settings and function libraries that all servers and proxies get'),
  change(
    'common unset',
    '<kind> <name>',
    'forget a setting, proxy-setting or library; the daemons keep what they have until they restart',
    { steps: unsetCommon },
  ),
  IMPORT_VERB,
  { name: 'dualwrite', description: 'moving in from another Redis, or out to one' },
  read('dualwrite show', '', 'mode, lag, and the last verification'),
  START_VERB,
  VERIFY_VERB,
  long('dualwrite set-mode', '<mode>', 'choose the side that answers clients: source-first or target-first', {
    options: [FORCE],
    steps: setMode,
  }),
  long('dualwrite stop', '', 'end the dual write; the proxies then use this cluster', {
    options: [FORCE],
    steps: stopDualWrite,
  }),
  { name: 'nodes', description: 'data nodes, and their health' },
  read('nodes list', '', 'all servers and their health'),
  change('nodes admit', '<address>', 'let a node that was removed join its group again by itself'),
  change('nodes accept', '<address>', 'give a wrong node the role of the member at its address', { options: [FORCE] }),
  { name: 'proxies', description: 'proxies that follow the view' },
  read('proxies list', '', 'all proxies and their leases'),
  change('proxies remove', '<address>', 'remove a proxy that will not return'),
  { name: 'failover', description: 'changes of master' },
  read('failover list', '', 'changes of master that are under way'),
  read('failover reports', '[count]', 'reports on the last changes of master'),
  change('failover pause', '[group]', 'stop automatic failover of one group or all'),
  change('failover resume', '[group]', 'resume automatic failover of one group or all'),
  { name: 'configs', description: 'the config servers themselves' },
  read('configs list', '', 'the config servers'),
  long('configs add', '<id> <peer-address> <address>', 'add a config server: it receives the log, then it votes', {
    options: [['--zone <zone>', 'zone of the server']],
  }),
  change('configs remove', '<id>', 'remove a config server'),
  change('configs leader', '<id>', 'make that config server the leader'),
  RECOVER_VERB,
  ...DUMP_VERBS,
  read('view', '', 'the view that proxies route by, as JSON'),
  read('raw', '<words...>', 'send words of the API unchanged; HELP lists them', {
    async steps({ control, show }, words) {
      const answer = await control.send(words, 'never');
      show(answer, textOf(answer));
    },
  }),
  COMPRESSION_VERB,
  ...PLATFORM_VERBS,
];

/** The history of a group is on its members. A group that still owns slots is refused, so it loses nothing. */
async function deleteGroup(context: VerbContext, words: readonly string[]): Promise<void> {
  const id = Number(context.args[0]);
  const hasMembers = (await context.control.read('NODE LIST')).some(({ group }) => group === id);
  if (hasMembers && (await context.control.view()).slotsOf(id).length === 0) context.say(historyLossOfGroups([id]));
  showVersion(context, await context.control.send(words, 'with-id'));
}
