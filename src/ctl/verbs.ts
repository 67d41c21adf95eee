/**
 * The verbs of cachectl that go to the config servers. The parser, the help, the completions and the reference page are
 * made from this table. A name has the order that a shell user expects: first the object, then the operation.
 */
import { IMPORT_VERB, verify } from './import';
import { MOVE_VERBS } from './move-verbs';
import type { Verb } from './verb';

const FORCE = ['--force', 'even if data may be lost'] as const;
const TARGET = ['--to <address>', 'the new master (default: the best replica)'] as const;

export const VERBS: readonly Verb[] = [
  {
    name: 'status',
    description: 'leader, version, and health of the groups',
    kind: 'read',
  },
  {
    name: 'groups list',
    description: 'all groups with their members',
    kind: 'read',
  },
  {
    name: 'groups create',
    syntax: '<group>',
    description: 'make an empty group',
    kind: 'change',
  },
  {
    name: 'groups delete',
    syntax: '<group>',
    description: 'delete a group that owns no slots',
    kind: 'change',
  },
  {
    name: 'groups add',
    syntax: '<group> <address>',
    description: 'add a server: the first of a group is its master',
    options: [
      ['--zone <zone>', 'zone of the server'],
      ['--role <role>', 'master or replica'],
      ['--engine <engine>', 'slotcache or redis (default: detected)'],
      ['--force', 'even if the server has data, which will be replaced'],
      ['--no-check', 'do not connect to the server to check it'],
    ],
    kind: 'change',
  },
  {
    name: 'groups remove',
    syntax: '<group> <address>',
    description: 'remove a server; the master can only be removed last',
    kind: 'change',
  },
  {
    name: 'groups switch',
    syntax: '<group>',
    description: 'change the master of a healthy group without loss of data',
    options: [TARGET, ['--force', 'even if the group moves slots; that copy begins anew']],
    kind: 'long',
  },
  {
    name: 'groups failover',
    syntax: '<group>',
    description: 'replace the master of a group when it is down',
    options: [TARGET, FORCE],
    kind: 'long',
  },
  {
    name: 'slots list',
    description: 'ranges of slots with their groups',
    kind: 'read',
  },
  {
    name: 'slots assign',
    syntax: '<range> <group>',
    description: 'give slots (17, or 0-511) to a group; moves no data',
    options: [FORCE],
    kind: 'change',
  },
  {
    name: 'slots spread',
    syntax: '<groups...>',
    description: 'give all slots to these groups in equal ranges; moves no data',
    options: [FORCE],
    kind: 'change',
  },
  ...MOVE_VERBS,
  {
    name: 'slots rules',
    description: 'prefixes whose keys stay in one slot',
    kind: 'read',
  },
  {
    name: 'slots set-rules',
    syntax: '[rules...]',
    description: "replace the slot rules, such as 'bull:*:'; moves no data",
    options: [FORCE],
    kind: 'change',
  },
  {
    name: 'users list',
    description: 'the users of the proxies',
    kind: 'read',
  },
  {
    name: 'users set',
    syntax: '<name> <rules...>',
    description: 'create or change a user, with the rules of ACL SETUSER after --',
    kind: 'change',
  },
  {
    name: 'users delete',
    syntax: '<name>',
    description: 'delete a user and close its clients',
    kind: 'change',
  },
  IMPORT_VERB,
  {
    name: 'dualwrite show',
    description: 'mode, lag, and the last verification',
    kind: 'read',
  },
  {
    name: 'dualwrite start',
    description: 'begin to move all data from or to another Redis; needs a cache-mirror',
    options: [
      ['--from <address>', 'move in from this server'],
      ['--to <address>', 'move out to this server'],
      ['--force', 'even if the target has keys, which will be replaced'],
    ],
    kind: 'long',
  },
  {
    name: 'dualwrite verify',
    description: 'compare all keys of both sides; names and repairs those that differ',
    kind: 'change',
    steps: verify,
  },
  {
    name: 'dualwrite set-mode',
    syntax: '<mode>',
    description: 'choose the side that answers clients: source-first or target-first',
    options: [FORCE],
    kind: 'long',
  },
  {
    name: 'dualwrite stop',
    description: 'end the dual write; the proxies then use this cluster',
    options: [FORCE],
    kind: 'long',
  },
  {
    name: 'nodes list',
    description: 'all servers and their health',
    kind: 'read',
  },
  {
    name: 'proxies list',
    description: 'all proxies and their leases',
    kind: 'read',
  },
  {
    name: 'proxies remove',
    syntax: '<address>',
    description: 'remove a proxy that will not return',
    kind: 'change',
  },
  {
    name: 'failover list',
    description: 'changes of master that are under way',
    kind: 'read',
  },
  {
    name: 'failover reports',
    syntax: '[count]',
    description: 'reports on the last changes of master',
    kind: 'read',
  },
  {
    name: 'failover pause',
    syntax: '[group]',
    description: 'stop automatic failover of one group or all',
    kind: 'change',
  },
  {
    name: 'failover resume',
    syntax: '[group]',
    description: 'resume automatic failover of one group or all',
    kind: 'change',
  },
  {
    name: 'events',
    syntax: '[count]',
    description: 'the last changes, newest first',
    options: [['--follow', 'show them oldest first, then new ones until interrupted']],
    kind: 'read',
  },
  {
    name: 'settings get',
    syntax: '[name]',
    description: 'settings of the cluster',
    kind: 'read',
  },
  {
    name: 'settings set',
    syntax: '<name> <value>',
    description: 'change a setting of the cluster',
    kind: 'change',
  },
  {
    name: 'configs list',
    description: 'the config servers',
    kind: 'read',
  },
  {
    name: 'configs add',
    syntax: '<id> <peer-address> <address>',
    description: 'add a config server: it receives the log, then it votes',
    options: [['--zone <zone>', 'zone of the server']],
    kind: 'long',
  },
  {
    name: 'configs remove',
    syntax: '<id>',
    description: 'remove a config server',
    kind: 'change',
  },
  {
    name: 'configs leader',
    syntax: '<id>',
    description: 'make that config server the leader',
    kind: 'change',
  },
  {
    name: 'view',
    description: 'the view that proxies route by, as JSON',
    kind: 'read',
  },
];
