/**
 * Output that continues over time: events as they occur, and the progress of a long change while cachectl waits
 * for its reply.
 *
 * Each event has the version of the state that it made. Events that arrive twice (because the history overlaps
 * with the pushed events, or because another server took over) are therefore shown once. No event is missed as
 * long as the history reaches back to the last one that was shown.
 */
import { realTimers, sleep } from '../../base';
import type { EventRow } from '../../nodes/config';
import { Caller, type CallerOptions } from '../../operations/control/caller';
import { plainOf, type ConfigClient } from '../../operations/control/client';
import { cellText, eventSentence, withSender } from '../../parts/documents';
import { textOf } from './present';

const POLL_MS = 250;
const ADMIN_POLL_MS = 1000;
const HISTORY_MAX = 1000;

export function eventsText(events: readonly EventRow[]): string {
  const lineOf = ({ 'at-ms': atMs, by, text }: EventRow): string =>
    `${cellText(atMs, 'time')}  ${withSender(eventSentence(text), by)}`;
  return events.map(lineOf).join('\n');
}

/**
 * Shows the last `count` events, then every new one, without end. Rejects if no config server can be reached
 * any more.
 */
export async function followEvents(
  options: CallerOptions,
  count: number,
  show: (event: EventRow) => void,
): Promise<never> {
  let shown = -1;
  const take = (event: EventRow): void => {
    if (!(event.version > shown)) return;
    shown = event.version;
    show(event);
  };
  for (;;) {
    const buffered: EventRow[] = [];
    let onEvent = (event: EventRow): void => void buffered.push(event);
    let onLost = (): void => undefined;
    const subscriber = new Caller(options, {
      push: ({ values }) => onEvent(plainOf(values[1]) as EventRow),
      closed: () => onLost(),
    });
    await subscriber.subscribe('EVENTS', 'SUBSCRIBE');
    const reader = new Caller(options);
    const history = await reader.control.read('EVENTS', shown < 0 ? count : HISTORY_MAX);
    reader.close();
    for (const event of history.reverse()) take(event);
    buffered.forEach(take);
    onEvent = take;
    if (subscriber.isConnected) await new Promise<void>((resolve) => (onLost = resolve));
    subscriber.close();
  }
}

/** Like `followEvents`, through the admin, which passes on no subscription. */
export async function pollEvents(
  control: ConfigClient,
  count: number,
  show: (event: EventRow) => void,
): Promise<never> {
  for (let shown = -1; ; await sleep(realTimers, ADMIN_POLL_MS)) {
    const history = await control.read('EVENTS', HISTORY_MAX);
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
  const asked = words[0] === 'CONFIG' ? 'CONFIG LIST' : 'FAILOVER LIST';
  const subject = words[2];
  let isOver = false;
  let shown = '';
  const poll = async (): Promise<void> => {
    while (!isOver) {
      await sleep(realTimers, POLL_MS);
      const list = await caller.control.read(asked);
      const matching = list.filter((each) => String('group' in each ? each.group : each.id) === subject);
      const text = matching.length === 0 ? '' : textOf(matching);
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
