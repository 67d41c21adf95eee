/**
 * Failpoints that hundreds of seeds of the simulator do not reach (test/sim/mutants.ts), triggered here by hand. The
 * same messages keep the promise without the failpoint and break it with the failpoint.
 *
 * commit-beyond-append: our leaders find the last matching entry so quickly that an append hardly ever ends before
 * a conflicting tail. Other leaders may be slower. ignore-term-of-reply: a reply must arrive two elections late,
 * at a node that leads again.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { setFailpoint } from '../../src/base/failpoints';
import { type AppendReply } from '../../src/public/raft';
import { entriesOf, networkWith } from './network';

afterEach(() => setFailpoint(null));

/** Follower 1 has entries that the message does not mention. @returns its commit index */
function commitOfFollower(): number {
  const network = networkWith([[1, 1, 1], [1], [1]]);
  const request = { type: 'append', from: 2, to: 1, term: 2, previousIndex: 0, previousTerm: 0 } as const;
  network.deliver({ ...request, entries: entriesOf(1), commit: 3 });
  return network.core(1).commit;
}

/** A leader receives a reply from its earlier leadership. @returns its commit index */
function commitAfterStaleReply(): { readonly commit: number; readonly lastIndex: number } {
  const network = networkWith([[1], [1], [1]]);
  const { term } = network.elect(1);
  network.elect(2);
  network.drop = ({ type, to }) => type === 'append' && to !== 1;
  const core = network.elect(1);
  const { lastIndex: index } = core;
  const reply: AppendReply = {
    type: 'append-reply',
    from: 2,
    to: 1,
    term,
    index,
    isRejected: false,
    hintIndex: 0,
    hintTerm: 0,
  };
  network.deliver(reply);
  network.settle();
  return { commit: core.commit, lastIndex: index };
}

describe('commit-beyond-append', () => {
  test('a follower commits only entries that the message has proved to match', () =>
    expect(commitOfFollower()).toBe(1));

  test('with the failpoint, it commits its whole log', () => {
    setFailpoint('commit-beyond-append');
    expect(commitOfFollower()).toBe(3);
  });
});

describe('ignore-term-of-reply', () => {
  test('a leader does not count replies of an earlier term', () => {
    const { commit, lastIndex } = commitAfterStaleReply();
    expect(commit).toBeLessThan(lastIndex);
  });

  test('with the failpoint, it does', () => {
    setFailpoint('ignore-term-of-reply');
    const { commit, lastIndex } = commitAfterStaleReply();
    expect(commit).toBe(lastIndex);
  });
});
