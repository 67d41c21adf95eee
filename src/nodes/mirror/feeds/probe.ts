/**
 * Tries the feeds at an external server, without a mirror. It changes no setting there, and leaves no key.
 */
import { ignore, sleep, type World } from '../../../base';
import type { Endpoint, Topology } from '../../../parts/external';
import type { FeedName } from '../../../slots';
import { slotsOfMaster } from '../servers/cluster-node';
import { allEnded, ServerClient, serverAt } from '../servers/server-client';
import type { FeedSite } from './change-feed';
import { AUTOMATIC_FEEDS, failedProbe, FeedChoice, type FeedProbe } from './feed-choice';

const TIMEOUT_MS = 10_000;
const POLL_MS = 50;
const POLLS_MAX = 400;
/** A snapshot that takes longer is not awaited. The mirror tests the stream that follows it. */
const SNAPSHOT_POLLS_MAX = 40;

/** Tries the wanted feed, or else one after the other until one works at all masters. It does not reject. */
export async function probeFeeds(
  world: World,
  endpoint: Endpoint,
  topology: Topology,
  wanted?: FeedName,
): Promise<FeedProbe[]> {
  const host = {
    world: { ...world, log: ignore },
    access: endpoint,
    timeoutMs: TIMEOUT_MS,
    hasLease: () => true,
    isWrittenTo: () => false,
  };
  const name = `slotcache-probe-${world.random.identifier()}`;
  const sites = topology.masters.map((address, i): FeedSite => ({
    client: new ServerClient(host, serverAt(address), [], name),
    isOwn: false,
    wantsChanges: false,
    databases: new Set(),
    clusterSlots: slotsOfMaster(topology, i),
    changed: ignore,
    emptied: ignore,
    missed: ignore,
  }));
  const probes: FeedProbe[] = [];
  for (const feed of wanted === undefined ? AUTOMATIC_FEEDS : [wanted]) {
    const failures = feed === 'none' ? [] : await allEnded(sites.map((site) => failureOf(site, feed)));
    const probe = failures.find(Boolean) ?? { feed, works: true, reason: '', remedy: '' };
    probes.push(probe);
    if (probe.works) break;
  }
  for (const { client } of sites) client.close();
  return probes;
}

async function failureOf(site: FeedSite, feed: FeedName): Promise<FeedProbe | null> {
  const { client } = site;
  const choice = new FeedChoice(site, [feed]);
  try {
    for (let poll = 0; poll < POLLS_MAX; poll++) {
      await choice.open(await client.info());
      if (choice.refusals !== null) return choice.refusals[0];
      if (choice.feed.isConnected || (choice.isDecided && poll >= SNAPSHOT_POLLS_MAX)) return null;
      await sleep(client.host.world.timers, POLL_MS);
    }
    throw client.failure('the feed does not begin');
  } catch (error) {
    return failedProbe(feed, error as Error);
  } finally {
    choice.close();
  }
}
