/**
 * The guards of moves in the replicated state.
 */
import { expect, test } from 'vitest';
import { ConfigState } from '../../../src/public/config';
import { type ConfigCommand } from '../../../src/nodes/config/state/records';
import { ClusterView, type SlotId } from '../../../src/slots';

class Log {
  state = ConfigState.empty;

  constructor(target: 'slotcache' | 'redis' = 'slotcache') {
    for (const [group, engine] of [
      [1, 'slotcache'],
      [2, target],
    ] as const) {
      this.must({ does: 'create-group', group });
      for (const role of ['master', 'replica'] as const)
        this.must({
          does: 'add-member',
          group,
          engine,
          runId: `${role}${group}`,
          member: { host: role, port: group, zone: '', role },
        });
    }
    this.must({ does: 'spread-slots', groups: [1], force: false });
  }

  /** Returns the refusal, or ''. The state must survive a snapshot. */
  try(command: ConfigCommand): string {
    const outcome = this.state.apply(command, { atMs: 1, by: 'test' });
    if (!outcome.accepted) return outcome.message;
    this.state = ConfigState.parse(JSON.stringify(outcome.state));
    expect(JSON.parse(JSON.stringify(this.state))).toEqual(JSON.parse(JSON.stringify(outcome.state)));
    return '';
  }

  /** Returns the new version. */
  must(command: ConfigCommand): number {
    expect(this.try(command)).toBe('');
    return this.state.view.version;
  }

  begin(): number {
    this.must({
      does: 'queue-moves',
      basis: '',
      via: '',
      clears: false,
      drained: null,
      moves: [{ slots: '0-3', source: 1, target: 2, bytes: 8 }],
    });
    return this.must(BEGIN);
  }

  hold(): number {
    return this.must({ does: 'hold-slots', attempt: this.begin() });
  }
}

const BEGIN = { does: 'begin-move', id: 1, exporter: 'master1', importer: 'master2' } as const;
const give = (hold: number) => ({ does: 'give-slots', hold, keys: 0, holdMs: 0 }) as const;
const failover = (group: number, { view }: ConfigState): ConfigCommand => ({
  does: 'begin-failover',
  group,
  epoch: view.group(group)!.epoch,
  kind: 'automatic',
  target: '',
  reason: '',
  votes: [],
  beganAtMs: 0,
  detectedAfterMs: 0,
});

test('the owner changes with one entry, and the source then has leftovers', () => {
  const log = new Log();
  const form = () => (log.state.toJSON() as { v: number }).v;
  expect(form()).toBe(1);
  log.must(give(log.hold()));
  expect([log.state.view.slotsOf(2), log.state.view.leftovers, form()]).toEqual([
    [0, 1, 2, 3],
    [{ group: 1, slots: '0-3' }],
    4,
  ]);
  expect(log.state.events.slice(-3).map(({ text }) => text)).toEqual([
    'MOVE BEGIN 1',
    'MOVE HOLD 1',
    'MOVE GIVE 1 0-3 FROM 1 TO 2',
  ]);
});

test('held slots have their owner, but none for a proxy that does not know holds', () => {
  const log = new Log();
  log.hold();
  const { slots, groups, version } = log.state.view.toJSON();
  expect([
    log.state.view.ownerOf(0 as SlotId)?.id,
    new ClusterView({ slots, groups, version }).ownerOf(0 as SlotId),
  ]).toEqual([1, null]);
});

test.each([1, 2])('a failover or a restart in group %i ends the attempt in the same entry', (group) => {
  for (const isRestart of [false, true]) {
    const log = new Log();
    const hold = log.hold();
    log.must(
      isRestart
        ? { does: 'identify-member', group, memberId: `master:${group}`, runId: 'new' }
        : failover(group, log.state),
    );
    expect(log.try(give(hold))).toBe(`the hold ${hold} is over`);
    expect(log.state.view).toMatchObject({ moves: [], leftovers: [{ group: 2, slots: '0-3' }] });
    expect(log.state.moves!.queue).toMatchObject([{ id: 1, reason: `group ${group} changes its master` }]);
  }
});

test('a hold that was released gives nothing, also while a later one is in force', () => {
  const log = new Log();
  const hold = log.hold();
  log.must({ does: 'release-slots', hold, reason: 'late' });
  log.must({ does: 'hold-slots', attempt: hold - 1 });
  expect(log.try(give(hold))).toMatch(/is over/);
});

test('nothing is copied into leftovers, and only their present master clears them', () => {
  const log = new Log();
  log.must({ does: 'requeue-move', attempt: log.begin(), reason: '', halves: false });
  const { epoch } = log.state.view.group(2)!;
  expect(log.try(BEGIN)).toMatch(/still removing former keys of slot 0/);
  expect(log.try({ does: 'clear-leftovers', group: 2, epoch: epoch - 1, slots: '0-3' })).toMatch(/not at epoch/);
  log.must({ does: 'clear-leftovers', group: 2, epoch, slots: '0-3' });
  log.must(BEGIN);
});

test('the keys of a stock target are not leftovers before it was found empty', () => {
  for (const isAllowed of [false, true]) {
    const log = new Log('redis');
    const attempt = log.begin();
    if (isAllowed) log.must({ does: 'allow-copy', attempt });
    log.must({ does: 'cancel-moves', ids: null, outcome: 'cancelled', reason: '' });
    expect(log.state.view.leftovers).toHaveLength(Number(isAllowed));
  }
});

test.each<[ConfigCommand, RegExp]>([
  [{ does: 'assign-slots', from: 3, to: 9, group: 2, force: true }, /slot 3 moves to group 2 already \(move 1\)/],
  [{ does: 'spread-slots', groups: [1, 2], force: true }, /slot 0 moves/],
  [{ does: 'set-slot-rules', rules: [], force: true }, /slots are moving/],
  [{ does: 'delete-group', group: 2 }, /slots are moving to group 2/],
])('%j is refused during a move', (command, reason) => {
  const log = new Log();
  log.begin();
  expect(log.try(command)).toMatch(reason);
});

test('a group with leftovers can be deleted when its servers are removed', () => {
  const log = new Log();
  log.begin();
  log.must({ does: 'cancel-moves', ids: [1], outcome: 'cancelled', reason: '' });
  expect(log.try({ does: 'delete-group', group: 2 })).toMatch(/still removing keys/);
  for (const memberId of ['replica:2', 'master:2']) log.must({ does: 'remove-member', group: 2, memberId });
  log.must({ does: 'delete-group', group: 2 });
});
