/**
 * The verbs of cachectl that go to the config servers. The parser, the help, the completions and the reference page are
 * made from this table. A name has the order that a shell user expects: first the object, then the operation.
 */
import { CONSOLE_VERB } from './console/verb';
import { DATABASE_VERBS } from './database-verbs';
import { DUMP_VERBS } from './dump/verbs';
import { CHECK_VERB, STATUS_VERB } from './health-verbs';
import { IMPORT_VERB, setMode, START_VERB, stopDualWrite, VERIFY_VERB } from './import/verbs';
import { MACHINE_VERBS } from './machine-verbs';
import { MOVE_VERBS } from './move-verbs';
import { RECOVER_VERB } from './recover';
import { SETTING_VERBS, unsetCommon } from './setting-verbs';
import { SHAPE_VERB } from './shape/verb';
import { TENANTS_VERB } from './tenant-verb';
import { TOP_VERB } from './top';
import { change, long, read, type Verb } from './verb';

const FORCE = ['--force', 'even if data may be lost'] as const;
const TARGET = ['--to <address>', 'the new master (default: the best replica)'] as const;

export const VERBS: readonly Verb[] = [
  STATUS_VERB,
  CHECK_VERB,
  TOP_VERB,
  TENANTS_VERB,
  CONSOLE_VERB,
  read('groups list', '', 'all groups with their members'),
  change('groups create', '<group>', 'make an empty group'),
  change('groups delete', '<group>', 'delete a group that owns no slots'),
  change('groups add', '<group> <address>', 'add a server: the first of a group is its master', {
    options: [
      ['--zone <zone>', 'zone of the server'],
      ['--role <role>', 'master or replica'],
      ['--engine <engine>', 'slotcache or redis (default: detected)'],
      ['--force', 'even if the server has data, which will be replaced, or is of another cluster'],
      ['--no-check', 'do not connect to the server to check it'],
    ],
  }),
  change('groups remove', '<group> <address>', 'remove a server; the master can only be removed last', {
    options: [FORCE],
  }),
  long('groups switch', '<group>', 'change the master of a healthy group without loss of data', {
    options: [TARGET, ['--force', 'even if the group moves slots; that copy begins anew']],
  }),
  long('groups failover', '<group>', 'replace the master of a group when it is down', { options: [TARGET, FORCE] }),
  read('slots list', '', 'ranges of slots with their groups'),
  change('slots assign', '<range> <group>', 'give slots (17, or 0-511) to a group; moves no data', {
    options: [FORCE],
  }),
  change('slots spread', '<groups...>', 'give all slots to these groups in equal ranges; moves no data', {
    options: [FORCE],
  }),
  SHAPE_VERB,
  ...MACHINE_VERBS,
  ...MOVE_VERBS,
  ...DATABASE_VERBS,
  read('slots rules', '', 'prefixes whose keys stay in one slot', {
    options: [['--exact', 'with {} after each rule that covers keys with braces']],
  }),
  change('slots set-rules', '[rules...]', "replace the slot rules, such as 'bull:*:'; moves no data", {
    options: [FORCE, ['--exact', 'only the rules that end with {} cover keys with braces']],
  }),
  read('users list', '', 'the users of the proxies'),
  change('users set', '<name> <rules...>', 'create or change a user, with the rules of ACL SETUSER after --'),
  change('users delete', '<name>', 'delete a user and close its clients'),
  read('common list', '', 'the settings and function libraries that all servers and proxies get'),
  change(
    'common unset',
    '<kind> <name>',
    'forget a setting, proxy-setting or library; the daemons keep what they have until they restart',
    { steps: unsetCommon },
  ),
  IMPORT_VERB,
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
  read('nodes list', '', 'all servers and their health'),
  change('nodes admit', '<address>', 'let a node that was removed join its group again by itself'),
  change('nodes accept', '<address>', 'give a wrong node the role of the member at its address', { options: [FORCE] }),
  read('proxies list', '', 'all proxies and their leases'),
  change('proxies remove', '<address>', 'remove a proxy that will not return'),
  read('failover list', '', 'changes of master that are under way'),
  read('failover reports', '[count]', 'reports on the last changes of master'),
  change('failover pause', '[group]', 'stop automatic failover of one group or all'),
  change('failover resume', '[group]', 'resume automatic failover of one group or all'),
  read('events', '[count]', 'the last changes, newest first', {
    options: [['--follow', 'show them oldest first, then new ones until interrupted']],
  }),
  ...SETTING_VERBS,
  read('configs list', '', 'the config servers'),
  long('configs add', '<id> <peer-address> <address>', 'add a config server: it receives the log, then it votes', {
    options: [['--zone <zone>', 'zone of the server']],
  }),
  change('configs remove', '<id>', 'remove a config server'),
  change('configs leader', '<id>', 'make that config server the leader'),
  ...DUMP_VERBS,
  RECOVER_VERB,
  read('view', '', 'the view that proxies route by, as JSON'),
];
