/**
 * Config servers of different versions apply one log. So nothing may join a released level, or leave it.
 */
import { expect, test } from 'vitest';
import { STORED_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import { commandText } from '../../../src/nodes/config/state/command-text';
import { COMMAND_LEVELS, LEVEL } from '../../../src/nodes/config/state/levels';
import { ClusterView } from '../../../src/slots';

/** By level. A release adds its own. */
const RELEASED = [
  {
    commands: `abandon-failover add-config add-member allow-copy assign-slots begin-failover begin-move
      cancel-moves clear-leftovers create-group delete-group deregister-proxy end-failover give-slots
      hold-slots identify-member name-cluster note-stream pause-failover pause-moves queue-moves
      raise-level register-proxy register-worker release-slots remove-config remove-member requeue-move
      resume-failover resume-moves set set-dual-write set-slot-rules set-user set-weight spread-slots`,
    settings: `down-after-ms failover-interval-ms failovers-at-once-percent lag-limit-bytes lease-ms move-batch-mb
      move-batch-slots move-hold-ms move-latency-percent move-pending-mb moves-at-once switch-timeout-ms`,
  },
  {
    commands: `abandon-mode-change allow-division confirm-members drop-group end-mode-change forget-uses
      form-cluster join-members note-balance note-use readmit recover set-common set-database-mode
      set-shape set-zone`,
    settings: `busy-limit-ms move-may-evict strict-scripts strict-slots unwritable-after-ms`,
  },
  {
    commands: `note-member`,
    settings: `failover-wait-ms`,
  },
  {
    commands: `mark-restore set-machine set-proxy-setting`,
    settings: `strict-subscribers`,
  },
  {
    commands: `rename-hosts reserve-stop`,
    settings: `backup-every backup-keep backup-keep-last restore-placement`,
  },
  {
    commands: `note-confirmers note-deletion`,
    settings: ``,
  },
];

const SETTING_LEVELS = Object.fromEntries(Object.entries(STORED_SETTINGS).map(([name, { level }]) => [name, level]));
const namesAt = (levels: Record<string, number>, level: number): string[] =>
  Object.keys(levels)
    .filter((name) => levels[name] === level)
    .sort();

test.each([...RELEASED.keys()])('level %i has the commands and settings with which it was released', (level) => {
  expect(namesAt(COMMAND_LEVELS, level)).toEqual(RELEASED[level].commands.split(/\s+/));
  expect(namesAt(SETTING_LEVELS, level)).toEqual(RELEASED[level].settings.match(/\S+/g) ?? []);
});

test('this version reaches the level of each command and setting', () => {
  expect(Math.max(...Object.values(COMMAND_LEVELS), ...Object.values(SETTING_LEVELS))).toBe(LEVEL);
});

test('the events by which a state knows what an operator has touched begin as in all versions', () => {
  const textOf = (command: Parameters<typeof commandText>[0]): string => commandText(command, ClusterView.empty);
  expect(textOf({ does: 'set', name: 'strict-slots', value: 0 })).toBe('SET strict-slots 0');
  expect(textOf({ does: 'set-slot-rules', rules: [], force: false })).toMatch(/^SLOTS /);
  expect(textOf({ does: 'spread-slots', groups: [1], force: false })).toMatch(/^SLOTS /);
  expect(textOf({ does: 'assign-slots', from: 0, to: 1, group: 1, force: false })).toMatch(/^SLOTS /);
});
