/**
 * Waits for a condition in the contract and in the fuzzer of the transports, which also run without vitest.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';

export async function until(isTrue: () => boolean): Promise<void> {
  for (const endMs = performance.now() + 20_000; !isTrue(); await sleep(1))
    assert.ok(performance.now() < endMs, `still false: ${String(isTrue)}`);
}
