/**
 * FeedChoice: uses the first of some feeds that works at a server.
 *
 * A feed is given up when it fails although the server answers other commands. One that has worked gets a second try
 * first. When all are given up, a NoFeed stands in; that is enough for a secondary. Where changes are wanted, all are
 * tried again from time to time, so a remedy at the server needs no restart.
 */
import { backOffMs } from '../../../base';
import { FEEDS, type FeedName } from '../../../slots';
import type { InfoFields } from '../servers/server-client';
import type { ChangeFeed, FeedSite } from './change-feed';
import { NoFeed } from './no-feed';
import { NotificationFeed } from './notification-feed';
import { ReplicationFeed } from './replication-feed';
import { TrackingFeed } from './tracking-feed';

const KINDS = {
  replication: { Feed: ReplicationFeed, remedy: 'allow PSYNC and REPLCONF' },
  tracking: { Feed: TrackingFeed, remedy: 'allow HELLO 3 and CLIENT TRACKING' },
  notifications: {
    Feed: NotificationFeed,
    remedy: 'set notify-keyspace-events to AKE, and allow PSUBSCRIBE and writes to the keys __slotcache:*',
  },
  none: { Feed: NoFeed, remedy: '' },
} satisfies Record<FeedName, { Feed: new (site: FeedSite) => ChangeFeed; remedy: string }>;

export const AUTOMATIC_FEEDS = FEEDS.filter((name) => name !== 'none');
const RETRY_FIRST_MS = 1000;
const RETRY_MS_MAX = 30_000;
const REASON_CHARS_MAX = 160;
const PASSING_ERROR = /\b(?:BUSY|LOADING|CLUSTERDOWN|MASTERDOWN|READONLY|no lease)\b/;

/** The result of trying a feed. Both texts are empty if it works. */
export interface FeedProbe {
  readonly feed: FeedName;
  readonly works: boolean;
  readonly reason: string;
  readonly remedy: string;
}

export function failedProbe(feed: FeedName, { message }: Error): FeedProbe {
  const reason = message.replace(/, with args beginning.*/s, '').slice(0, REASON_CHARS_MAX);
  return { feed, works: false, reason: reason.replaceAll(/[^ -~]/g, '?'), remedy: KINDS[feed].remedy };
}

/** Says in one line why these feeds do not work, and what to do. */
export function noFeedText(probes: readonly FeedProbe[]): string {
  const remedies = probes.map(({ remedy }) => remedy).reverse();
  const reasons = probes.map(({ feed, reason }) => `${feed}: ${reason}`);
  return `no feed of changes works. At the server, ${remedies.join('; or ')}; or stop all writes and use --feed none (${reasons.join('; ')})`;
}

export class FeedChoice {
  feed: ChangeFeed;
  /** Why each feed was given up. It is null unless all were, and none has worked since. */
  refusals: readonly FeedProbe[] | null = null;
  private givenUp: FeedProbe[] = [];
  private hasWorked = false;
  private retries = 0;
  private retryMs = Infinity;
  private isClosed = false;

  constructor(
    private readonly site: FeedSite,
    private readonly candidates: readonly FeedName[],
  ) {
    this.feed = new KINDS[candidates[0]].Feed(site);
  }

  /** Whether the server has accepted a feed, or refused all. */
  get isDecided(): boolean {
    return this.feed.isConnected || this.feed.isPromised === true;
  }

  async open(info: InfoFields): Promise<void> {
    if ((this.site.wantsChanges || this.site.isOwn) && this.nowMs >= this.retryMs) this.restart();
    while (!this.isClosed) {
      try {
        await this.feed.open(info);
        break;
      } catch (error) {
        await this.giveUp(error as Error);
      }
    }
    if (!this.feed.isConnected || this.givenUp.length === this.candidates.length) return;
    this.hasWorked = true;
    this.refusals = null;
    this.retries = 0;
  }

  /** Begins again with the best feed. */
  restart(): void {
    this.givenUp = [];
    this.retryMs = Infinity;
    this.use(this.candidates[0]);
  }

  close(): void {
    this.isClosed = true;
    this.feed.close();
  }

  private get nowMs(): number {
    return this.site.client.host.world.clock.monotonicMs();
  }

  /** Goes on to the next feed, or rejects with the error if it may pass. */
  private async giveUp(error: Error): Promise<void> {
    const { candidates, feed, givenUp, hasWorked } = this;
    const { client, isOwn } = this.site;
    this.hasWorked = false;
    if (hasWorked || feed.name === 'none' || PASSING_ERROR.test(error.message)) throw error;
    const refusesInWords = (isOwn || client.isSlotcache) && feed.name !== 'notifications';
    if (refusesInWords && !/\b(?:ERR|NOPERM)\b/.test(error.message)) throw error;
    await client.ask('PING');
    const probe = failedProbe(feed.name, error);
    client.host.world.log(this.retries === 0 ? 'notice' : 'verbose', `No feed by ${feed.name}: ${probe.reason}`);
    givenUp.push(probe);
    this.use(candidates.at(givenUp.length) ?? 'none');
    if (givenUp.length < candidates.length) return;
    this.refusals = givenUp;
    this.retryMs = this.nowMs + backOffMs(RETRY_FIRST_MS, RETRY_MS_MAX, this.retries++);
  }

  private use(name: FeedName): void {
    this.feed.close();
    this.feed = new KINDS[name].Feed(this.site);
    this.hasWorked = false;
  }
}
