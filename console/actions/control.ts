/**
 * The actions that go to the config servers of a cluster.
 */
import { IS_SINGLE } from '../core/mode';
import { path } from '../core/paths';
import { argument, control, option, type Values } from './action';

const GROUP = argument('group', 'Group', { kind: 'number' });
const ANY_GROUP = { ...GROUP, isRequired: false, placeholder: 'all' };
const SLOTS = argument('slots', 'Slots', { hint: 'Such as 17, or 0-15,40.' });
const TARGET = option('to', 'New master', { placeholder: 'the best replica', hint: 'Its address, host:port.' });
const forcing = (label: string) => option('force', label, { kind: 'check' });
/** The admin has plans and tasks instead. */
const PREVIEWED = IS_SINGLE && ({ review: 'change' } as const);
const toSlots = (_: unknown, { cluster }: Values): string => path`#/clusters/${cluster}/slots`;

export const switchMaster = control({
  verb: 'groups switch',
  title: 'Switch master',
  text: 'A replica becomes master. Writes wait for a moment, and none is lost.',
  fields: [GROUP, TARGET, forcing('Even if the group moves slots')],
  ...PREVIEWED,
});

export const forceFailover = control({
  verb: 'groups failover',
  title: 'Fail over',
  text: 'Replaces a master that is down. Writes that no replica has received are lost.',
  fields: [GROUP, TARGET, forcing('Even if data may be lost')],
  confirm: 'cluster',
});

export const pauseFailover = control({
  verb: 'failover pause',
  title: 'Pause automatic failover',
  text: 'A master that fails is then not replaced.',
  fields: [ANY_GROUP],
});

export const resumeFailover = control({
  verb: 'failover resume',
  title: 'Resume automatic failover',
  text: 'A master that fails is replaced again.',
  fields: [ANY_GROUP],
});

export const rebalance = control({
  verb: 'rebalance',
  title: 'Rebalance',
  text: 'Moves slots with their keys until each group has its share.',
  fields: [
    option('by', 'Share of', { choices: ['slots', 'bytes', 'load'], placeholder: 'slots' }),
    option('groups', 'Among groups', { placeholder: 'all', hint: 'Such as 1,2,3.' }),
  ],
  review: 'rebalance',
  next: toSlots,
});

export const moveSlots = control({
  verb: 'slots move',
  title: 'Move slots',
  text: 'Moves them with their keys, while the cluster serves.',
  fields: [SLOTS, { ...GROUP, label: 'To group' }],
});

export const drainGroup = control({
  verb: 'groups drain',
  title: 'Drain group',
  text: 'Moves all its slots to the other groups.',
  fields: [GROUP],
  next: toSlots,
});

export const weighGroup = control({
  verb: 'groups weight',
  title: 'Set weight of group',
  text: 'The next rebalance gives each group a share by its weight.',
  fields: [GROUP, argument('weight', 'Weight', { kind: 'number', hint: 'From 0 to 1000; at first 100.' })],
});

export const pauseMoves = control({
  verb: 'moves pause',
  title: 'Pause moves',
  text: 'No further slots begin to move.',
  fields: [option('now', 'Also put the running moves back into the queue', { kind: 'check' })],
});

export const resumeMoves = control({
  verb: 'moves resume',
  title: 'Resume moves',
  text: 'The queued slots move.',
  fields: [],
});

export const cancelMoves = control({
  verb: 'moves cancel',
  title: 'Cancel moves',
  text: 'Each slot stays with the group that owns it now.',
  fields: [argument('move', 'Move', { hint: 'Its number, or all.' })],
});

const DATA_STAY = 'No key moves, so keys in these slots can no longer be found.';
const EVEN_SO = forcing('Even if keys can no longer be found');

export const assignSlots = control({
  verb: 'slots assign',
  title: 'Assign slots without their keys',
  text: DATA_STAY,
  fields: [{ ...SLOTS, hint: 'Such as 17, or 0-511.' }, GROUP, EVEN_SO],
  confirm: 'cluster',
});

export const spreadSlots = control({
  verb: 'slots spread',
  title: 'Spread slots without their keys',
  text: DATA_STAY,
  fields: [argument('groups', 'Groups', { kind: 'words', hint: 'Such as 1 2 3.' }), EVEN_SO],
  confirm: 'cluster',
});

export const setSlotRules = control({
  verb: 'slots set-rules',
  title: 'Replace slot rules',
  text: 'Keys that begin with a rule share a slot. No key moves.',
  fields: [argument('rules', 'Rules', { kind: 'words', isRequired: false, hint: 'Such as bull:*:' }), EVEN_SO],
  confirm: 'cluster',
});

const DATABASE = argument('database', 'Database', { kind: 'number' });

export const setDatabaseMode = control({
  verb: 'databases set',
  title: 'Set mode of database',
  text: 'A split database divides a transaction among the groups. A whole one has all its keys in one group.',
  fields: [
    DATABASE,
    argument('mode', 'Mode', { choices: ['spread', 'split', 'whole'] }),
    option('group', 'In group', { kind: 'number', hint: 'Only for a whole database.' }),
  ],
});

export const moveDatabase = control({
  verb: 'databases move',
  title: 'Move whole database',
  text: 'Moves all its keys together, while it serves.',
  fields: [DATABASE, { ...GROUP, label: 'To group' }],
  next: toSlots,
});

export const divideDatabase = control({
  verb: 'databases divide',
  title: 'Let plans divide database',
  text: 'After such a plan, its commands and scripts that use keys of several groups fail.',
  fields: [DATABASE],
  confirm: 'cluster',
});

export const forgetDatabaseUses = control({
  verb: 'databases forget',
  title: 'Forget uses of database',
  text: 'It stops no plan until it uses several slots together again.',
  fields: [DATABASE],
});

export const setSetting = control({
  verb: 'settings set',
  title: 'Change setting',
  text: 'It takes effect at once.',
  fields: [argument('name', 'Setting'), argument('value', 'Value')],
  ...PREVIEWED,
});

export const transferLeadership = control({
  verb: 'configs leader',
  title: 'Make leader',
  text: 'This config server becomes the leader.',
  fields: [argument('id', 'Config server', { kind: 'number' })],
});

export const removeProxy = control({
  verb: 'proxies remove',
  title: 'Forget proxy',
  text: 'For a proxy that will not return.',
  fields: [argument('address', 'Address')],
});

export const verifyDualWrite = control({
  verb: 'dualwrite verify',
  title: 'Verify dual write',
  text: 'Compares all keys of both sides, and repairs those that differ.',
  fields: [],
});

export const switchDualWrite = control({
  verb: 'dualwrite set-mode',
  title: 'Switch dual write',
  text: 'Chooses the side that answers clients.',
  fields: [
    argument('mode', 'Mode', { choices: ['source-first', 'target-first'] }),
    forcing('Even if the copy may be incomplete'),
  ],
});

export const sendWords = control({
  verb: 'raw',
  title: 'Send command to config servers',
  text: 'Sends the words unchanged, and shows the reply.',
  fields: [argument('words', 'Command', { kind: 'words', hint: 'Such as VIEW GET, or MOVE REPORTS.' })],
  result: ({ reply }) => (typeof reply === 'string' ? reply : JSON.stringify(reply, null, 2)),
});
