/**
 * Formation: a whole cluster of real processes. Each of three zones has a data node and a proxy. The config
 * servers are in the same zones, or in five more if only the links between config servers are to break.
 *
 *   zone 1   config 1   server 1   proxy 1          zones 1–3   a server and a proxy each
 *   zone 2   config 2   server 2   proxy 2    or    zones 4–8   a config server each
 *   zone 3   config 3   server 3   proxy 3
 *
 * One group owns all slots, and server 1 is its first master. The data nodes are ours, which follow the config
 * servers, or stock redis-servers. The drill itself runs outside of the zones and can reach all processes.
 */
import { CLUSTER_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import { Cluster, type EngineName, type Fields } from '../../harness/cluster';
import { askOf, type Node } from '../../harness/node';
import { insist } from '../../harness/until';
import { Zones, type Zone } from '../../harness/zones';

/** A fault must last longer than this to be taken for the loss of a node. */
export const DOWN_AFTER_MS = CLUSTER_SETTINGS['down-after-ms'].initial;
export const APPEND_ONLY = ['--appendonly', 'yes', '--save', ''];

/** Whether the config servers are in the zones of the data nodes, or in zones of their own. */
export type Layout = 'together' | 'apart';

const DATA_ZONES = 3;
const GROUP = 1;

export class Formation extends Cluster<Zone> {
  readonly zones: Zones;

  constructor(programs: string, directory: string, engine: EngineName, layout: Layout) {
    const configs = layout === 'apart' ? 5 : DATA_ZONES;
    const firstConfig = layout === 'apart' ? DATA_ZONES : 0;
    const zones = Zones.make(firstConfig + configs);
    super(programs, directory, {
      configs,
      groups: [DATA_ZONES],
      proxies: DATA_ZONES,
      engine,
      serverFlags: APPEND_ONLY,
      placeOf: (kind, index) => zones.all[index + (kind === 'config' ? firstConfig : 0)],
      askMs: 1000,
    });
    this.zones = zones;
  }

  get dataZones(): readonly Zone[] {
    return this.servers.map(({ zone }) => zone);
  }

  get configZones(): readonly Zone[] {
    return this.configs.map(({ zone }) => zone);
  }

  proxyIn(zone: Zone): Node<Zone> {
    return this.proxies.find((proxy) => proxy.zone === zone)!;
  }

  master(): Promise<Node<Zone>> {
    return this.masterOf(GROUP);
  }

  /** Returns the leader's term, which grows with each election. */
  async term(): Promise<number> {
    return Number(((await this.ask('STATUS')) as Fields).get('term'));
  }

  /**
   * Counts the leaders of later terms in the logs of the config servers. That is the number of changes of
   * leader since `term`.
   */
  leadersSince(term: number): number {
    const terms = this.configs.flatMap(({ log }) => [...log.matchAll(/This config server leads, in term (\d+)/g)]);
    return new Set(terms.map(([, text]) => Number(text)).filter((each) => each > term)).size;
  }

  /** Returns the groups, their members and the slot assignment as text. */
  async configuration(): Promise<string> {
    const answers = [await this.ask('GROUP', 'LIST'), await this.ask('SLOTS', 'LIST')];
    return JSON.stringify(answers, (_key, part: unknown) => (part instanceof Map ? [...part] : part));
  }

  /** Returns the epoch of the group, which grows with each change of master. */
  async epoch(): Promise<number> {
    return (await this.view()).group(GROUP)!.epoch;
  }

  override async untilHealthy(): Promise<void> {
    await super.untilHealthy();
    for (const proxy of this.proxies)
      await insist(`${proxy.name} takes writes`, () => askOf(proxy, ['SET', 'whole', '1']));
  }
}
