/**
 * The verbs of cachectl in one table: the arguments that each takes, and the words of the control plane's API
 * that it sends.
 *
 * The parser, the help, the completions and the calls are all made from this table, so a verb is declared once.
 * The names are those of the API, in the order that a shell user expects: first the object, then the operation.
 * The config server decides what the words mean and whether they are valid. Only different notations are
 * translated here (an address into host and port).
 */
import { IMPORT_VERB } from './import';
import { MOVE_VERBS } from './move-verbs';
import { flag, named, type Verb } from './verb';
import { verify } from './verification';

const FORCE = ['--force', 'even if data may be lost'] as const;
const TARGET = ['--to <address>', 'the new master (default: the best replica)'] as const;

export const VERBS: readonly Verb[] = [
  {
    name: 'status',
    syntax: '',
    description: 'leader, version, and health of the groups',
    kind: 'read',
    words: () => ['STATUS'],
  },
  {
    name: 'groups list',
    syntax: '',
    description: 'all groups with their members',
    kind: 'read',
    words: () => ['GROUP', 'LIST'],
  },
  {
    name: 'groups create',
    syntax: '<group>',
    description: 'make an empty group',
    kind: 'change',
    words: ([group]) => ['GROUP', 'CREATE', group],
  },
  {
    name: 'groups delete',
    syntax: '<group>',
    description: 'delete a group that owns no slots',
    kind: 'change',
    words: ([group]) => ['GROUP', 'DELETE', group],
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
    words: ([group, address], { zone, role, engine, force, check }) => [
      'GROUP',
      'ADD',
      group,
      ...splitAddress(address),
      ...named('ZONE', zone),
      ...named('ROLE', role),
      ...named('ENGINE', engine),
      ...flag('FORCE', force),
      ...flag('NOCHECK', check === false),
    ],
  },
  {
    name: 'groups remove',
    syntax: '<group> <address>',
    description: 'remove a server; the master can only be removed last',
    kind: 'change',
    words: ([group, address]) => ['GROUP', 'REMOVE', group, address],
  },
  {
    name: 'groups switch',
    syntax: '<group>',
    description: 'change the master of a healthy group without loss of data',
    options: [TARGET, ['--force', 'even if the group moves slots; that copy begins anew']],
    kind: 'long',
    words: ([group], { to, force }) => ['GROUP', 'SWITCH', group, ...named('TO', to), ...flag('FORCE', force)],
  },
  {
    name: 'groups failover',
    syntax: '<group>',
    description: 'replace the master of a group when it is down',
    options: [TARGET, FORCE],
    kind: 'long',
    words: ([group], { to, force }) => ['GROUP', 'FAILOVER', group, ...named('TO', to), ...flag('FORCE', force)],
  },
  {
    name: 'slots list',
    syntax: '',
    description: 'ranges of slots with their groups',
    kind: 'read',
    words: () => ['SLOTS', 'LIST'],
  },
  {
    name: 'slots assign',
    syntax: '<range> <group>',
    description: 'give slots (17, or 0-511) to a group; moves no data',
    options: [FORCE],
    kind: 'change',
    words: ([range, group], { force }) => ['SLOTS', 'ASSIGN', range, group, ...flag('FORCE', force)],
  },
  {
    name: 'slots spread',
    syntax: '<groups...>',
    description: 'give all slots to these groups in equal ranges; moves no data',
    options: [FORCE],
    kind: 'change',
    words: (groups, { force }) => ['SLOTS', 'SPREAD', ...groups, ...flag('FORCE', force)],
  },
  ...MOVE_VERBS,
  {
    name: 'slots rules',
    syntax: '',
    description: 'prefixes whose keys stay in one slot',
    kind: 'read',
    words: () => ['SLOTS', 'RULES'],
  },
  {
    name: 'slots set-rules',
    syntax: '[rules...]',
    description: "replace the slot rules, such as 'bull:*:'; moves no data",
    options: [FORCE],
    kind: 'change',
    words: (rules, { force }) => ['SLOTS', 'SET-RULES', ...rules, ...flag('FORCE', force)],
  },
  {
    name: 'users list',
    syntax: '',
    description: 'the users of the proxies',
    kind: 'read',
    words: () => ['USER', 'LIST'],
  },
  {
    name: 'users set',
    syntax: '<name> <rules...>',
    description: 'create or change a user, with the rules of ACL SETUSER after --',
    kind: 'change',
    words: (args) => ['USER', 'SET', ...args],
  },
  {
    name: 'users delete',
    syntax: '<name>',
    description: 'delete a user and close its clients',
    kind: 'change',
    words: (args) => ['USER', 'DELETE', ...args],
  },
  IMPORT_VERB,
  {
    name: 'dualwrite show',
    syntax: '',
    description: 'mode, lag, and the last verification',
    kind: 'read',
    words: () => ['DUALWRITE', 'SHOW'],
  },
  {
    name: 'dualwrite start',
    syntax: '',
    description: 'begin to move all data from or to another Redis; needs a cache-mirror',
    options: [
      ['--from <address>', 'move in from this server'],
      ['--to <address>', 'move out to this server'],
      ['--force', 'even if the target has keys, which will be replaced'],
    ],
    kind: 'long',
    words: (_, { from, to, force }) => [
      'DUALWRITE',
      'START',
      ...named('FROM', from),
      ...named('TO', to),
      ...flag('FORCE', force),
    ],
  },
  {
    name: 'dualwrite verify',
    syntax: '',
    description: 'compare all keys of both sides; names and repairs those that differ',
    kind: 'change',
    words: () => ['DUALWRITE', 'VERIFY'],
    steps: verify,
  },
  {
    name: 'dualwrite set-mode',
    syntax: '<mode>',
    description: 'choose the side that answers clients: source-first or target-first',
    options: [FORCE],
    kind: 'long',
    words: ([mode], { force }) => ['DUALWRITE', 'SET-MODE', mode, ...flag('FORCE', force)],
  },
  {
    name: 'dualwrite stop',
    syntax: '',
    description: 'end the dual write; the proxies then use this cluster',
    options: [FORCE],
    kind: 'long',
    words: (_, { force }) => ['DUALWRITE', 'STOP', ...flag('FORCE', force)],
  },
  {
    name: 'nodes list',
    syntax: '',
    description: 'all servers and their health',
    kind: 'read',
    words: () => ['NODE', 'LIST'],
  },
  {
    name: 'proxies list',
    syntax: '',
    description: 'all proxies and their leases',
    kind: 'read',
    words: () => ['PROXY', 'LIST'],
  },
  {
    name: 'proxies remove',
    syntax: '<address>',
    description: 'remove a proxy that will not return',
    kind: 'change',
    words: ([address]) => ['PROXY', 'DEREGISTER', address],
  },
  {
    name: 'failover list',
    syntax: '',
    description: 'changes of master that are under way',
    kind: 'read',
    words: () => ['FAILOVER', 'LIST'],
  },
  {
    name: 'failover reports',
    syntax: '[count]',
    description: 'reports on the last changes of master',
    kind: 'read',
    words: (args) => ['FAILOVER', 'REPORTS', ...args],
  },
  {
    name: 'failover pause',
    syntax: '[group]',
    description: 'stop automatic failover of one group or all',
    kind: 'change',
    words: (args) => ['FAILOVER', 'PAUSE', ...args],
  },
  {
    name: 'failover resume',
    syntax: '[group]',
    description: 'resume automatic failover of one group or all',
    kind: 'change',
    words: (args) => ['FAILOVER', 'RESUME', ...args],
  },
  {
    name: 'events',
    syntax: '[count]',
    description: 'the last changes, newest first',
    options: [['--follow', 'show them oldest first, then new ones until interrupted']],
    kind: 'read',
    words: (args) => ['EVENTS', ...args],
  },
  {
    name: 'settings get',
    syntax: '[name]',
    description: 'settings of the cluster',
    kind: 'read',
    words: () => ['SETTINGS'],
  },
  {
    name: 'settings set',
    syntax: '<name> <value>',
    description: 'change a setting of the cluster',
    kind: 'change',
    words: (args) => ['SET', ...args],
  },
  {
    name: 'configs list',
    syntax: '',
    description: 'the config servers',
    kind: 'read',
    words: () => ['CONFIG', 'LIST'],
  },
  {
    name: 'configs add',
    syntax: '<id> <peer-address> <address>',
    description: 'add a config server: it receives the log, then it votes',
    options: [['--zone <zone>', 'zone of the server']],
    kind: 'long',
    words: (args, { zone }) => ['CONFIG', 'ADD', ...args, ...named('ZONE', zone)],
  },
  {
    name: 'configs remove',
    syntax: '<id>',
    description: 'remove a config server',
    kind: 'change',
    words: (args) => ['CONFIG', 'REMOVE', ...args],
  },
  {
    name: 'configs leader',
    syntax: '<id>',
    description: 'make that config server the leader',
    kind: 'change',
    words: (args) => ['CONFIG', 'LEADER', ...args],
  },
  {
    name: 'view',
    syntax: '',
    description: 'the view that proxies route by, as JSON',
    kind: 'read',
    words: () => ['VIEW', 'GET'],
  },
];

/**
 * Splits `host:port` and `[host]:port` into host and port. Any other text stays as it is; the config server
 * refuses it.
 */
function splitAddress(address: string): string[] {
  const parts = /^(?:\[(.+)\]|(.+)):([^:]*)$/.exec(address);
  return parts === null ? [address] : [parts[1] ?? parts[2], parts[3]];
}
