/**
 * Markers: keys that are written and deleted at once, to see that a feed reports them.
 *
 * A server may accept a feed and send nothing, or only some classes of events. A cloud's proxy may pass on the events
 * of only some of its shards, and answer PING while events are still on their way. So a round of markers is spread
 * evenly over the slots of Redis Cluster; for any other way of sharding it is spread by chance. When all have arrived,
 * so have the earlier changes of their shards.
 */
import { ascii, pause, stringOfBytes } from '../../../base';
import { CLUSTER_SLOT_COUNT, redirectionIn, tagOfSlot } from '../../../parts/external';
import type { CommandWords, Outcome } from '../servers/server-client';
import type { FeedSite } from './change-feed';

const PREFIX = '__slotcache:marker:';
const PREFIX_BYTES = ascii(PREFIX);
export const MARKERS_FOR_ALL_SHARDS = 256;
/** A marker expires in case its connection breaks before DEL. */
export const MARKER_LIFE_MS = 60_000;
/** Patience is counted in answers of the server, so that a stall at either end is not taken for a missing event. */
const POLLS_MAX = 60;
const POLL_MS_MAX = 50;

/** For each type: its letter in `notify-keyspace-events`, and a command whose event has the same name. */
export const TYPED_WRITES = [
  { letter: '$', event: 'set', values: ['1'] },
  { letter: 'l', event: 'rpush', values: ['1'] },
  { letter: 's', event: 'sadd', values: ['1'] },
  { letter: 'h', event: 'hset', values: ['1', '1'] },
  { letter: 'z', event: 'zadd', values: ['1', '1'] },
  { letter: 't', event: 'xadd', values: ['*', '1', '1'] },
] as const;
const JSON_WRITE = { letter: 'd', event: 'json.set', values: ['$', '1'] } as const;

export function isMarker(buffer: Uint8Array, start = 0, end = buffer.length): boolean {
  if (end - start < PREFIX_BYTES.length) return false;
  for (let i = 0; i < PREFIX_BYTES.length; i++) if (buffer[start + i] !== PREFIX_BYTES[i]) return false;
  return true;
}

export class Markers {
  /** Whether the events of JSON must be proven too. */
  includesJson = false;
  /** The events that have not arrived, as `event key`, each with the letter of its class. */
  private readonly awaited = new Map<string, string>();
  private id: string | null = null;
  private made = 0;

  constructor(private readonly site: FeedSite) {}

  get areAwaited(): boolean {
    return this.awaited.size > 0;
  }

  /** Returns names that were never used, in slots of the server. Each call begins in another slot. */
  newKeys(count: number): string[] {
    const { client, clusterSlots } = this.site;
    const slotCount = clusterSlots?.length ?? CLUSTER_SLOT_COUNT;
    const shift = this.made * 61;
    this.id ??= client.host.world.random.identifier().slice(0, 12);
    return Array.from({ length: slotCount === 0 ? 0 : count }, (_, i) => {
      const at = (shift + Math.floor((i * slotCount) / count)) % slotCount;
      return `${PREFIX}{${tagOfSlot(clusterSlots?.[at] ?? at)}}${this.id}:${this.made++}`;
    });
  }

  /** Returns whether the key is a marker, of whichever process. */
  take(buffer: Uint8Array, start: number, end: number, event = 'set'): boolean {
    if (!isMarker(buffer, start, end)) return false;
    this.awaited.delete(`${event} ${stringOfBytes(buffer, start, end)}`);
    return true;
  }

  /**
   * Rejects unless the feed reports all markers that could be written. Returns the error of one that could not.
   * @param catchUp waits for what the server has already sent to the feed
   * @param hasClasses whether the feed names its events, and each class of them must be seen
   */
  async prove(count: number, catchUp: () => Promise<unknown>, hasClasses = false): Promise<Error | null> {
    const { awaited } = this;
    const { client } = this.site;
    try {
      const refusal = await this.write(count, hasClasses);
      await catchUp();
      for (let poll = 1; poll <= POLLS_MAX && this.areAwaited; poll++) {
        await pause(client.host.world.timers, Math.min(poll, POLL_MS_MAX));
        await client.send([['PING']]);
      }
      if (!this.areAwaited) return refusal;
      const classes = hasClasses ? ` (classes ${[...new Set(awaited.values())].join('')})` : '';
      throw client.failure(`the events of test writes did not arrive${classes}`);
    } finally {
      awaited.clear();
    }
  }

  private async write(count: number, hasClasses: boolean): Promise<Error | null> {
    const { awaited } = this;
    const writes = this.includesJson ? [...TYPED_WRITES, JSON_WRITE] : TYPED_WRITES;
    const markers = this.newKeys(hasClasses ? Math.max(count, writes.length) : count).map((key, i) => ({
      key,
      ...writes[hasClasses ? i % writes.length : 0],
    }));
    for (const { event, key, letter } of markers) {
      awaited.set(`${event} ${key}`, letter);
      if (hasClasses) awaited.set(`del ${key}`, 'g');
    }
    const outcomes = await this.send(
      markers.flatMap(({ event, key, values }) => [
        [event.toUpperCase(), key, ...values],
        ['PEXPIRE', key, MARKER_LIFE_MS],
        ['DEL', key],
      ]),
    );
    let refusal: Error | null = null;
    for (const [i, { event, key }] of markers.entries()) {
      const written = outcomes[3 * i];
      if (outcomes[3 * i + 2] !== 1) awaited.delete(`del ${key}`);
      if (!(written instanceof Error)) continue;
      awaited.delete(`${event} ${key}`);
      const lacksType = (event === 'xadd' || event === JSON_WRITE.event) && written.message.startsWith('ERR');
      if (!lacksType && redirectionIn(written.message, this.site.client.member) === null) refusal = written;
    }
    return refusal;
  }

  /** A master without slots takes keys only after ASKING. */
  private async send(commands: CommandWords[]): Promise<Outcome[]> {
    const { client, clusterSlots } = this.site;
    if (clusterSlots === null) return client.send(commands, 0);
    const asked = commands.flatMap((words) => [['ASKING'], words]);
    return (await client.send(asked, 0)).filter((_, i) => i % 2 === 1);
  }
}
