/**
 * Output that continues over time: events as they occur, and the progress of a long change while cachectl waits
 * for its reply.
 *
 * Each event has the version of the state that it made. Events that arrive twice (because the history overlaps
 * with the pushed events, or because another server took over) are therefore shown once. No event is missed as
 * long as the history reaches back to the last one that was shown.
 */
import { realTimers, sleep } from '../../base';
import type { Reply } from '../../resp';
import { Caller, type CallerOptions } from './caller';
import { plainOf, textOf, type Plain } from './present';
import type { VerbContext } from './verb';

const POLL_MS = 250;
const ADMIN_POLL_MS = 1000;
const HISTORY_MAX = 1000;

/**
 * Shows the last `count` events, then every new one, without end. Rejects if no config server can be reached
 * any more.
 */
export async function followEvents(
  options: CallerOptions,
  count: number,
  show: (event: Plain) => void,
): Promise<never> {
  let shown = -1;
  const take = (event: Reply): void => {
    const version = versionOf(event);
    if (!(version > shown)) return;
    shown = version;
    show(plainOf(event));
  };
  for (;;) {
    const buffered: Reply[] = [];
    let onEvent = (event: Reply): void => void buffered.push(event);
    let onLost = (): void => undefined;
    const lost = new Promise<void>((resolve) => (onLost = resolve));
    const subscriber = new Caller(options, { push: ({ values }) => onEvent(values[1]), closed: () => onLost() });
    await subscriber.subscribe('EVENTS', 'SUBSCRIBE');
    const reader = new Caller(options);
    const history = await reader.call(['EVENTS', String(shown < 0 ? count : HISTORY_MAX)], 'always');
    reader.close();
    for (const event of [...(history as Reply[])].reverse()) take(event);
    buffered.forEach(take);
    onEvent = take;
    await lost;
  }
}

/** Like `followEvents`, through the admin, which passes on no subscription. */
export async function pollEvents(ask: VerbContext['ask'], count: number, show: (event: Plain) => void): Promise<never> {
  for (let shown = -1; ; await sleep(realTimers, ADMIN_POLL_MS)) {
    const history = (await ask(['EVENTS', String(HISTORY_MAX)], 'always')) as readonly { version: number }[];
    const fresh = shown < 0 ? history.slice(0, count) : history.filter(({ version }) => version > shown);
    for (const event of fresh.reverse()) show(event);
    shown = Math.max(shown, history[0]?.version ?? 0);
  }
}

/** Shows the progress of a long change each time it advances, until the returned function is called. */
export function showProgress(
  options: CallerOptions,
  words: readonly string[],
  show: (line: string) => void,
): () => void {
  const caller = new Caller(options);
  const asked = words[0] === 'CONFIG' ? ['CONFIG', 'LIST'] : ['FAILOVER', 'LIST'];
  const subject = words[2];
  let isOver = false;
  let shown = '';
  const poll = async (): Promise<void> => {
    while (!isOver) {
      await sleep(realTimers, POLL_MS);
      const list = plainOf(await caller.call(asked, 'always'));
      const matching = Array.isArray(list) ? list.filter((each) => subjectOf(each as Plain) === subject) : [];
      const text = matching.length === 0 ? '' : textOf(matching as Plain);
      if (isOver || text === shown) continue;
      shown = text;
      if (text !== '') show(text);
    }
  };
  // Progress is optional: an error here must not fail the change itself.
  poll().catch(() => undefined);
  return () => {
    isOver = true;
    caller.close();
  };
}

/** The group or config server that an item of the list is about. */
function subjectOf(item: Plain): string {
  if (typeof item !== 'object' || item === null) return '';
  const { group, id } = item as { readonly [name: string]: Plain };
  return String(group ?? id ?? '');
}

function versionOf(event: Reply): number {
  return event instanceof Map ? Number(event.get('version')) : NaN;
}
