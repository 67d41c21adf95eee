/**
 * NotificationFeed: gets the names of changed keys from keyspace notifications. It needs only RESP2 and PSUBSCRIBE.
 *
 * Anyone can narrow `notify-keyspace-events` at any time, and a managed service does not show it. So markers prove each
 * class of events again and again. What has no event, or none that a marker can cause, is covered as follows:
 *
 *   FLUSHALL, FLUSHDB, SWAPDB    SilentChanges
 *   CONFIG SET                   the same, because the events may have been off between two proofs
 *   consumer groups              the Copier copies streams regularly
 *   Bloom filters                the same. Only the class `n` reports a new one; without it, a write ends the feed
 *   eviction                     if `evicted_keys` grows, such events must have come
 *   expiry                       the copy expires by itself
 */
import type { InfoFields } from '../servers/server-client';
import type { ChangeFeed, FeedSite } from './change-feed';
import { Markers, MARKERS_FOR_ALL_SHARDS, TYPED_WRITES } from './markers';
import { FLUSHES, SilentChanges } from './silent-changes';
import { Subscriber } from './subscriber';

const BY_EVENT = '__keyevent@*__:*';
const BY_KEY = '__keyspace@*__:*';
const CHANNEL = /^__key(event|space)@(\d{1,5})__:/;
const CHANNEL_BYTES_READ = 64;
const NEEDED_CLASSES = ['g', ...TYPED_WRITES.map(({ letter }) => letter), 'x', 'e'];
const FILTER_WRITES = /^bf\.(?:add|madd|insert|reserve|loadchunk)$/;

export class NotificationFeed implements ChangeFeed {
  readonly name = 'notifications';
  private subscriber: Subscriber | null = null;
  private isProven = false;
  private hasEventChannels = false;
  private readonly markers: Markers;
  private readonly silent: SilentChanges;
  /** Whether the last markers were reported as new keys. */
  private hasNewKeyEvents = false;
  private filterWrites: number | null = null;
  private evictedKeys = NaN;
  private checksSinceEviction = Infinity;

  constructor(private readonly site: FeedSite) {
    this.markers = new Markers(site);
    this.silent = new SilentChanges(site, [...FLUSHES, 'config|set'], this.markers);
  }

  get isConnected(): boolean {
    return this.isProven && this.subscriber?.isClosed === false;
  }

  async open(info: InfoFields): Promise<void> {
    await this.catchUp(TYPED_WRITES.length);
    const evictedKeys = Number(info.get('evicted_keys'));
    // The event of a key that this INFO is the first to count may have come during the previous check.
    const isUnreported = evictedKeys > this.evictedKeys && this.checksSinceEviction > 1;
    this.checksSinceEviction++;
    this.evictedKeys = evictedKeys;
    if (!isUnreported) return;
    this.isProven = false;
    throw this.site.client.failure('it evicts keys without events; add e to its notify-keyspace-events');
  }

  sync(): Promise<void> {
    return this.catchUp(MARKERS_FOR_ALL_SHARDS);
  }

  close(): void {
    this.subscriber?.close();
    this.silent.close();
  }

  private async catchUp(markerCount: number): Promise<void> {
    try {
      await (this.isConnected ? this.prove(markerCount) : this.connect());
    } catch (error) {
      // A gap in the lease says nothing against the events, and must not cost a comparison of all keys.
      if (this.site.client.host.hasLease()) this.subscriber?.close();
      throw error;
    }
  }

  private async connect(): Promise<void> {
    const { client } = this.site;
    this.isProven = this.hasEventChannels = false;
    this.evictedKeys = NaN;
    this.subscriber?.close();
    await this.checkSetting();
    const subscriber = new Subscriber(client, (channel, message) => this.published(channel, message));
    this.subscriber = subscriber;
    await client.unlessIgnored('PSUBSCRIBE', subscriber.subscribe([BY_EVENT, BY_KEY]));
    await this.prove(MARKERS_FOR_ALL_SHARDS);
    // Either kind of channel tells everything.
    if (this.hasEventChannels) await subscriber.ask(['PUNSUBSCRIBE', BY_KEY]);
    this.site.missed('its notifications have begun anew');
    this.isProven = true;
  }

  private async checkSetting(): Promise<void> {
    const { client } = this.site;
    const [setting] = await client.send([['CONFIG', 'GET', 'notify-keyspace-events']]);
    if (!Array.isArray(setting) || setting.length !== 2) return;
    const letters = String(setting[1]);
    const lacking = letters.includes('A') ? [] : NEEDED_CLASSES.filter((letter) => !letters.includes(letter));
    if (!/[KE]/.test(letters)) lacking.unshift('E');
    if (lacking.length > 0) throw client.failure(`its notify-keyspace-events lacks ${lacking.join('')}`);
  }

  private async prove(markerCount: number): Promise<void> {
    await this.silent.check();
    this.markers.includesJson ||= this.site.hasMet?.('ReJSON-RL') === true || Boolean(this.silent.callsOf(/^json\./));
    this.hasNewKeyEvents = false;
    const refusal = await this.markers.prove(markerCount, () => this.subscriber!.ask(['PING']), true);
    if (refusal !== null) throw this.site.client.failure(`it refuses a test write: ${refusal.message}`);
    this.checkFilters();
  }

  private checkFilters(): void {
    const { site } = this;
    const writes = this.silent.callsOf(FILTER_WRITES);
    const mayBeNew = writes === null ? site.hasMet?.('MBbloom--') === true : writes !== (this.filterWrites ?? writes);
    this.filterWrites = writes;
    if (!mayBeNew || this.hasNewKeyEvents || !site.wantsChanges) return;
    this.isProven = false;
    throw site.client.failure('its Bloom filters send no events; add n to its notify-keyspace-events');
  }

  private published(channel: Buffer, message: Buffer): void {
    const { markers, site } = this;
    const text = channel.toString('latin1', 0, CHANNEL_BYTES_READ);
    const match = CHANNEL.exec(text);
    if (match === null) return;
    const isByEvent = match[1] === 'event';
    const event = isByEvent ? text.slice(match[0].length) : message.toString('latin1', 0, CHANNEL_BYTES_READ);
    const key = isByEvent ? message : channel.subarray(match[0].length);
    this.hasEventChannels ||= isByEvent;
    this.hasNewKeyEvents ||= event === 'new';
    if (event === 'evicted') this.checksSinceEviction = 0;
    // The mirror's own read of a deleted key is a miss, and would queue the key for ever.
    if (event === 'keymiss' || markers.take(key, 0, key.length, event)) return;
    if (site.wantsChanges) site.changed(Number(match[2]), key, 0, key.length);
  }
}
