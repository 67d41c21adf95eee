/**
 * The search for a valid plan: greedy passes, then passes with noise on the scores, then backtracking.
 *
 * Work is counted in steps, one for each test of a node on a host. No clock is read, so a request always has the same
 * result. A plan that a search finds is also found by one with higher limits.
 */
import { groupBy, Random } from '../../../base';
import { familyOf, Layout, type PlacementRequest, type Site, type WantedNode } from './layout';
import { violatedRule, scoreOf } from './rules';

const NOISE_MIN = 20;
const NOISE_MAX = 60;
const SERVERS_LAST = ['proxy', 'balancer', 'server', 'config', 'mirror'];
const SERVERS_FIRST = ['server', 'proxy', 'balancer', 'config', 'mirror'];

/** A bonus that is added to the score of a host. */
type Bias = (node: WantedNode, site: Site) => number;
const noBias: Bias = () => 0;
/** A load balancer beside a proxy leaves one more host to the data nodes. */
const compactness: Bias = ({ kind }, { nodes: { kinds } }) =>
  (kind === 'balancer' && kinds.proxy > 0) || (kind === 'proxy' && kinds.balancer > 0) ? 100 : 0;

interface Choice {
  readonly site: Site;
  readonly score: number;
}

/** A node that had no host left, and how many hosts each rule excluded. */
export interface DeadEnd {
  readonly node: string;
  readonly filtered: Record<string, number>;
}

export class Search {
  readonly layout: Layout;
  readonly plan = new Map<WantedNode, Site>();
  /** Where the pass that came furthest had to give up. */
  deadEnd: DeadEnd = { node: '', filtered: {} };
  steps = 0;
  private deadEndDepth = -1;
  private readonly wanted: readonly WantedNode[];

  constructor(request: PlacementRequest) {
    this.layout = new Layout(request);
    this.wanted = request.wanted;
  }

  /** Fills `plan`, or returns false. @param stepsMax for the restarts, and again for backtracking */
  run(restartsMax: number, stepsMax: number): boolean {
    const orders = [SERVERS_LAST, SERVERS_FIRST].map((kinds) => inOrder(this.wanted, kinds));
    const hopeless = orders[0].find((node) => !this.layout.sites.some((site) => this.allows(node, site)));
    if (hopeless !== undefined) return this.giveUp(hopeless);
    if (this.pass(orders[0], noBias) || orders.some((order) => this.pass(order, compactness))) return true;

    const random = new Random(1);
    const lastStep = this.steps + stepsMax;
    for (let restart = 0; restart < restartsMax && this.steps < lastStep; restart++) {
      const noise = NOISE_MIN + random.below(NOISE_MAX - NOISE_MIN);
      if (this.pass(orders[restart % 2], (node, site) => compactness(node, site) + noise * random.fraction()))
        return true;
    }
    return this.backtrack(batchesOf(orders[0], this.layout.sites), this.steps + stepsMax);
  }

  /** The hosts that may take the node now, the best first. */
  choices(node: WantedNode, sites = this.layout.sites, bias = noBias): Choice[] {
    return sites
      .filter((site) => this.allows(node, site))
      .map((site) => ({ site, score: scoreOf(node, site) + bias(node, site) }))
      .sort((a, b) => b.score - a.score);
  }

  put(node: WantedNode, site: Site): void {
    site.add(node);
    this.plan.set(node, site);
  }

  unassign(node: WantedNode): void {
    this.plan.get(node)!.remove(node);
    this.plan.delete(node);
  }

  private allows(node: WantedNode, site: Site): boolean {
    this.steps++;
    return violatedRule(node, site, this.layout) === null;
  }

  private pass(order: readonly WantedNode[], bias: Bias): boolean {
    for (const node of order) {
      const best = this.choices(node, this.layout.sites, bias).at(0);
      if (best === undefined) return this.giveUp(node);
      this.put(node, best.site);
    }
    return true;
  }

  /** Notes why the node has no host, and empties the plan. */
  private giveUp(node: WantedNode): false {
    if (this.plan.size > this.deadEndDepth) {
      const filtered: Record<string, number> = {};
      for (const site of this.layout.sites) {
        const code = violatedRule(node, site, this.layout)!;
        filtered[code] = (filtered[code] ?? 0) + 1;
      }
      this.deadEnd = { node: node.id, filtered };
      this.deadEndDepth = this.plan.size;
    }
    for (const placed of this.plan.keys()) this.unassign(placed);
    return false;
  }

  /** Always continues with the batch that has the fewest hosts to spare. Each node of a batch needs a host of its own. */
  private backtrack(batches: readonly Batch[], lastStep: number): boolean {
    if (batches.length === 0) return true;
    const narrowed = batches
      .map(({ nodes, sites }) => ({ nodes, sites: sites.filter((site) => this.allows(nodes[0], site)) }))
      .sort((a, b) => a.sites.length - a.nodes.length - (b.sites.length - b.nodes.length));
    const [{ nodes, sites }, ...others] = narrowed;
    const [node, ...twins] = nodes;
    const ranked = this.choices(node, sites).map(({ site }) => site);
    for (let i = 0; i + twins.length < ranked.length && this.steps < lastStep; i++) {
      this.put(node, ranked[i]);
      // A host that failed for this node would fail for its twins too.
      const rest = twins.length === 0 ? others : [{ nodes: twins, sites: ranked.slice(i + 1) }, ...others];
      if (this.backtrack(rest, lastStep)) return true;
      this.unassign(node);
    }
    return false;
  }
}

/** Nodes that the rules cannot tell apart, and the hosts that are left for them. */
interface Batch {
  readonly nodes: readonly WantedNode[];
  readonly sites: readonly Site[];
}

function batchesOf(nodes: readonly WantedNode[], sites: readonly Site[]): Batch[] {
  const twins = groupBy(nodes, (node) => `${familyOf(node)} ${node.chargeBytes} ${node.pin ?? ''}`);
  return [...twins.values()].map((each) => ({ nodes: each, sites }));
}

/** Pinned nodes, then by kind, then large before small. */
function inOrder(nodes: readonly WantedNode[], kinds: readonly string[]): WantedNode[] {
  const rank = ({ pin, kind }: WantedNode): number => (pin === undefined ? kinds.indexOf(kind) : -1);
  return [...nodes].sort((a, b) => rank(a) - rank(b) || b.chargeBytes - a.chargeBytes);
}
