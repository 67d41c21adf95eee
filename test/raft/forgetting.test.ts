/**
 * A follower whose disk has returned to an earlier state.
 */
import { expect, test } from 'vitest';
import { MemoryLog } from './memory-log';
import { ELECTION_TIMEOUT_MS, Network } from './network';

/** Only the nodes 1 and 2 have the command, and then 2 forgets it. */
function forgetful(): Network {
  const network = new Network([1, 2, 3]);
  network.elect(1);
  network.cutOff(3);
  network.propose('a');
  network.pass(20);
  network.members.set(2, { ...network.members.get(2)!, storage: new MemoryLog() });
  network.start(2);
  network.pass(20);
  return network;
}

test('it notices that, and a leader that needs it gives way to one that catches it up', () => {
  const network = forgetful();
  expect(network.core(2).hasForgotten).toBe(true);
  network.pass(10 * ELECTION_TIMEOUT_MS);
  network.propose('b');
  network.pass(20);
  expect([network.applied(2), network.core(2).hasForgotten]).toEqual([['a', 'b'], false]);
});

test('it elects nobody who lacks what it had acknowledged', () => {
  const network = forgetful();
  network.cutOff(1);
  network.pass(20 * ELECTION_TIMEOUT_MS);
  expect(network.leader).toBeNull();
});

test('a leader that does not need it knows that it lags', () => {
  const network = forgetful();
  network.heal();
  network.pass(10 * ELECTION_TIMEOUT_MS);
  const lags = [2, 3].map((node) => network.core(1).lagMsOf(node, network.nowMs) > ELECTION_TIMEOUT_MS);
  expect(lags).toEqual([true, false]);
});
