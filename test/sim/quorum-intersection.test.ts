/** A change of membership is safe if any two quorums before and after it have a node in common. */
import { expect, test } from 'vitest';
import { membershipOf, type Membership } from '../../src/raft';
import { quorumsIntersect } from './models/raft/raft-checks';

const JOINT: Membership = { ...membershipOf([4, 5, 6]), votersOutgoing: [1, 2, 3] };

test.each<[what: string, one: Membership, other: Membership, doMeet: boolean]>([
  ['one voter more', membershipOf([1, 2, 3]), membershipOf([1, 2, 3, 4]), true],
  ['one voter fewer', membershipOf([1, 2]), membershipOf([1]), true],
  ['two voters more', membershipOf([1, 2, 3]), membershipOf([1, 2, 3, 4, 5]), false],
  ['one for another', membershipOf([1, 2, 3]), membershipOf([1, 2, 4]), false],
  ['into a joint one', membershipOf([1, 2, 3]), JOINT, true],
  ['out of a joint one', JOINT, membershipOf([4, 5, 6]), true],
  ['past the joint one', membershipOf([1, 2, 3]), membershipOf([4, 5, 6]), false],
])('%s', (_, one, other, doMeet) => {
  expect(quorumsIntersect(one, other)).toBe(doMeet);
  expect(quorumsIntersect(other, one)).toBe(doMeet);
});
