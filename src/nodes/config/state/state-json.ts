/**
 * The state as JSON, for snapshots of the Raft log, and for the file `view.json` of an older version.
 *
 * The text may be truncated, or from another version. Every field is read by name and copied. A missing field, or one
 * of another type, is refused. So is a newer format: a config server that ignored what it does not understand would get
 * another state than the others. `view.json` of the first version, which had only a view and events, has no format
 * number.
 */
import { CacheError, JsonFields } from '../../../base';
import type { HistoryEntry } from '../../../failover';
import { ClusterView } from '../../../slots';
import { CLUSTER_SETTING_NAMES, type ClusterSettings } from './cluster-settings';
import { knownLevel } from './levels';
import { readFormerMember, readShape } from '../forming/records';
import { readMachine } from '../machines/records';
import { readStop } from '../machines/stops';
import { readMoveState } from '../moves/json';
import type { CandidateRecord, FailoverKind, FailoverReport, MemberRecord, RunningFailover } from './records';
import { readRestores } from './restores';
import type { ConfigEvent, StateParts } from './state-parts';

/**
 * Form 2 has slot rules or users in its view, form 3 a dual write, form 4 moves, and form 5 a level, which an older version would drop.
 * The oldest form that can hold the state is written.
 */
const FORM = 5;
const KINDS: readonly string[] = ['automatic', 'forced', 'planned'] satisfies readonly FailoverKind[];
const OUTCOMES: readonly string[] = ['promoted', 'abandoned'];

/** The value for `JSON.stringify`. */
export function stateJson(state: StateParts): object {
  return {
    v: formOf(state),
    view: state.view,
    events: state.events,
    clusterId: state.clusterId,
    level: state.level || undefined,
    settings: state.settings,
    proxies: [...state.proxies.values()],
    members: [...state.members.values()],
    failovers: [...state.failovers.values()],
    partings: Array.from(state.partings, ([group, parting]) => ({ group, ...parting })),
    lineages: Array.from(state.lineages, ([group, eras]) => ({ group, eras })),
    reports: state.reports,
    paused: [...state.paused],
    configs: state.configs,
    requests: Array.from(state.requests, ([id, outcome]) => ({ id, outcome })),
    moves: state.moves,
    libraries: state.libraries,
    shape: state.shape,
    formerMembers: state.formerMembers,
    machines: state.machines,
    configCount: state.configCount,
    restores: state.restores,
    stop: state.stop,
    renaming: state.renaming,
  };
}

/**
 * Parses a state.
 * @param initial the state of a new cluster, for parts that the first version did not have
 * @throws CacheError BAD_VIEW, BAD_MESSAGE
 */
export function readState(text: string, initial: StateParts): StateParts {
  const fields = JsonFields.parse(text, 'the state');
  const level = fields.has('level') ? knownLevel(fields.number('level')) : 0;
  const view = ClusterView.parse(fields.any('view'));
  const events = fields.items('events').map(readEvent);
  if (!fields.has('v')) return { ...initial, view, events, members: membersOf(view) };
  if (![1, 2, 3, 4, FORM].includes(fields.number('v'))) {
    throw new CacheError('BAD_MESSAGE', `the state has the form ${fields.number('v')}; this version knows ${FORM}`);
  }
  return {
    view,
    events,
    clusterId: fields.text('clusterId'),
    level,
    settings: readSettings(fields.fields('settings'), initial.settings),
    proxies: mapBy(fields.items('proxies'), (each) => each.text('address'), readProxy),
    members: mapBy(fields.items('members'), (each) => each.text('id'), readMember),
    failovers: mapBy(fields.items('failovers'), (each) => each.number('group'), readRunning),
    partings: mapBy(fields.items('partings'), (each) => each.number('group'), readForkPoint),
    lineages: mapBy(
      fields.items('lineages'),
      (each) => each.number('group'),
      (each) => each.items('eras').map(readHistoryEntry),
    ),
    reports: fields.items('reports').map(readReport),
    paused: new Set(fields.numbers('paused')),
    configs: fields.items('configs').map((each) => ({
      id: each.number('id'),
      peerAddress: each.text('peerAddress'),
      address: each.text('address'),
      zone: each.text('zone'),
      incarnation: each.text('incarnation'),
    })),
    requests: mapBy(
      fields.items('requests'),
      (each) => each.text('id'),
      (each) => each.text('outcome'),
    ),
    libraries: fields.has('libraries')
      ? fields.items('libraries').map((each) => ({ name: each.text('name'), code: each.text('code') }))
      : undefined,
    shape: fields.has('shape') ? readShape(fields.fields('shape')) : undefined,
    formerMembers: fields.has('formerMembers') ? fields.items('formerMembers').map(readFormerMember) : undefined,
    machines: fields.has('machines') ? fields.items('machines').map(readMachine) : undefined,
    configCount: fields.has('configCount') ? fields.number('configCount') : undefined,
    restores: fields.has('restores') ? readRestores(fields.fields('restores')) : undefined,
    stop: fields.has('stop') ? readStop(fields.fields('stop')) : undefined,
    renaming: fields.has('renaming') ? fields.text('renaming') : undefined,
    moves: fields.has('moves') ? readMoveState(fields.fields('moves')) : undefined,
  };
}

function formOf({ level = 0, moves, view: { dualWrite, rules, users } }: StateParts): number {
  if (level > 0) return FORM;
  if (moves !== undefined) return 4;
  if (dualWrite !== null) return 3;
  return rules.texts.length + users.length > 0 ? 2 : 1;
}

function membersOf(view: ClusterView): StateParts['members'] {
  const ids = view.groups.flatMap(({ members }) => members.map(({ id }) => id));
  return new Map(ids.map((id) => [id, { id, runId: '' }]));
}

function readEvent(fields: JsonFields): ConfigEvent {
  return {
    version: fields.number('version'),
    atMs: fields.number('atMs'),
    by: fields.text('by'),
    text: fields.text('text'),
  };
}

function readSettings(fields: JsonFields, defaults: ClusterSettings): ClusterSettings {
  const settings: Record<string, number> = { ...defaults };
  for (const name of CLUSTER_SETTING_NAMES) if (fields.has(name)) settings[name] = fields.number(name);
  return settings as unknown as ClusterSettings;
}

function readProxy(fields: JsonFields): { runId: string; address: string; zone: string } {
  return { runId: fields.text('runId'), address: fields.text('address'), zone: fields.text('zone') };
}

function readMember(fields: JsonFields): MemberRecord {
  return {
    id: fields.text('id'),
    runId: fields.text('runId'),
    ...(fields.has('unconfirmedSince') && { unconfirmedSince: fields.number('unconfirmedSince') }),
    ...(fields.has('priorStream') && { priorStream: fields.text('priorStream') }),
    ...(fields.has('gap') && { gap: readGap(fields.fields('gap')) }),
    ...(fields.any('isVolatile') === true && { isVolatile: true }),
    ...(fields.has('writeQuorum') && { writeQuorum: fields.number('writeQuorum') }),
    ...(fields.has('confirmers') && { confirmers: readConfirmers(fields.fields('confirmers')) }),
    ...(fields.has('announcement') && { announcement: fields.text('announcement') }),
  };
}

function readConfirmers(fields: JsonFields): NonNullable<MemberRecord['confirmers']> {
  return {
    runIds: fields.texts('runIds'),
    floor: readForkPoint(fields.fields('floor')),
    number: fields.number('number'),
  };
}

function readGap(fields: JsonFields): NonNullable<MemberRecord['gap']> {
  return {
    ...(fields.has('goal') && { goal: readForkPoint(fields.fields('goal')) }),
    ...(fields.any('isAway') === true && { isAway: true }),
    sinceMs: fields.number('sinceMs'),
  };
}

function readHistoryEntry(fields: JsonFields): HistoryEntry {
  return {
    stream: fields.text('stream'),
    since: fields.number('since'),
    ...(fields.has('keptUntil') && { keptUntil: fields.number('keptUntil') }),
  };
}

function readForkPoint(fields: JsonFields): { stream: string; offset: number } {
  return { stream: fields.text('stream'), offset: fields.number('offset') };
}

function readRunning(fields: JsonFields): RunningFailover {
  return {
    group: fields.number('group'),
    kind: fields.word('kind', KINDS) as FailoverKind,
    epoch: fields.number('epoch'),
    target: fields.text('target'),
    ...(fields.any('refusesLoss') === true && { refusesLoss: true }),
    formerMaster: fields.text('formerMaster'),
    reason: fields.text('reason'),
    votes: fields.texts('votes'),
    beganAtMs: fields.number('beganAtMs'),
    detectedAfterMs: fields.number('detectedAfterMs'),
  };
}

function readReport(fields: JsonFields): FailoverReport {
  return {
    ...readRunning(fields),
    newMaster: fields.text('newMaster'),
    phases: fields.items('phases').map((each) => ({ phase: each.text('phase'), ms: each.number('ms') })),
    offsets: fields.texts('offsets'),
    bytesLostAtLeast: fields.has('bytesLostAtLeast') ? fields.number('bytesLostAtLeast') : 0,
    bytesLostAtMost: fields.number('bytesLostAtMost'),
    ...(fields.any('isAttested') === true && { isAttested: true }),
    ...(fields.any('isRestored') === true && { isRestored: true }),
    ...(fields.has('candidates') && { candidates: fields.items('candidates').map(readCandidate) }),
    outcome: fields.word('outcome', OUTCOMES) as FailoverReport['outcome'],
    endedAtMs: fields.number('endedAtMs'),
  };
}

function readCandidate(fields: JsonFields): CandidateRecord {
  return {
    member: fields.text('member'),
    offset: fields.number('offset'),
    priority: fields.number('priority'),
    verdict: fields.text('verdict'),
  };
}

function mapBy<Key, Value>(
  items: readonly JsonFields[],
  keyOf: (item: JsonFields) => Key,
  read: (item: JsonFields) => Value,
): Map<Key, Value> {
  return new Map(items.map((item) => [keyOf(item), read(item)]));
}
