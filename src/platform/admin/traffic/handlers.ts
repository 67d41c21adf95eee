/**
 * The handlers that show what a cluster does right now. Those that show keys, clients or INFO need the role operator.
 *
 * Nothing is stored, and nothing runs while nobody asks. A handler asks the nodes with short time limits (nodes.ts),
 * and the file of its subject merges their replies into a type of answers.ts. Rates and progress need the previous
 * replies, which Watches keeps for each cluster. SharedAnswers limits how often the nodes are asked.
 */
import { DAY_MS, type Clock, type World } from '../../../base';
import { notFound, Problem } from '../../../operations';
import type { Call, Handlers } from '../api/routes';
import { keyHandlers } from '../keys/handlers';
import type { Platform } from '../platform';
import type { Failover, SlotOfKey } from './answers';
import { closeMatching, readClients, readShownLoad } from './clients';
import { CommandWatch } from './commands';
import { failoverOf } from './failovers';
import { readHotKeys } from './hot-keys';
import { movingTaskOf, readMoveFacts } from './migration';
import { LONG_REPLY_MS_MAX, managedNodes, type Nodes, type NodesOf } from './nodes';
import { Progress, type MoveFacts } from './progress';
import { shownInfo } from './shown-text';
import { SlotWatch } from './slots';
import { readSlowCommands } from './slow-commands';
import { timelineOf } from './timeline';

/** A config server keeps this many reports. */
const FAILOVERS_MAX = 100;
/** This counts from the end of the work. A console asks a little less often, so it gets a new answer each time. */
const SHARED_MS = 900;

/** What is kept about a cluster from one answer to the next. */
class Watches {
  usedMs = 0;
  readonly commands = new CommandWatch();
  readonly slots = new SlotWatch();
  readonly progress = new Progress();
}

/** @param taskOf returns the id of the open task of a cluster */
export function managedTrafficHandlers({ agents, store, world }: Platform, taskOf: (cluster: string) => string | null) {
  const nodesFor: NodesOf = (call) => managedNodes(world.timers, call.cluster(call.params.cluster));
  const traffic = trafficHandlers(world, nodesFor, (cluster) => movingTaskOf(store, taskOf(cluster)));
  return {
    ...traffic,
    ...keyHandlers(world, nodesFor),
    async 'GET /clusters/{cluster}/timeline'(call) {
      const failovers = await traffic['GET /clusters/{cluster}/failovers'](call).catch(() => null);
      return timelineOf({ agents, store }, call.cluster(call.params.cluster), failovers, call.input);
    },
  } satisfies Partial<Handlers>;
}

export function trafficHandlers({ clock }: World, nodesFor: NodesOf, taskOf: (cluster: string) => MoveFacts['task']) {
  const answers = new SharedAnswers(clock);
  const watched = new Map<string, Watches>();

  function shared<Answer>(
    call: Call<'GET /clusters/{cluster}'>,
    question: string,
    make: (nodes: Nodes, watches: Watches) => Promise<Answer>,
  ): Promise<Answer> {
    const nodes = nodesFor(call);
    // A new cluster may have the name of a deleted one.
    const identity = `${nodes.cluster.spec.name} ${nodes.cluster.createdAtMs}`;
    const watches = watched.getOrInsertComputed(identity, () => new Watches());
    watches.usedMs = clock.monotonicMs();
    for (const [each, { usedMs }] of watched) if (watches.usedMs - usedMs > DAY_MS) watched.delete(each);
    return answers.get(`${identity} ${question}`, () => make(nodes, watches));
  }

  return {
    'GET /clusters/{cluster}/hot-keys': (call) => shared(call, 'hot-keys', readHotKeys),
    'GET /clusters/{cluster}/load': (call) => shared(call, 'load', readShownLoad),
    'GET /clusters/{cluster}/slow-commands': (call) => shared(call, 'slow-commands', readSlowCommands),
    'GET /clusters/{cluster}/commands': (call) =>
      shared(call, 'commands', (nodes, { commands }) => commands.read(nodes, clock)),
    'GET /clusters/{cluster}/clients': (call) => shared(call, 'clients', readClients),
    'POST /clusters/{cluster}/clients/close'(call) {
      const { address, name = '', user } = call.input;
      if ((user ?? address ?? name) === '') throw new Problem('invalid', 'name a user, a client name or an address');
      return closeMatching(nodesFor(call), call.input);
    },
    'GET /clusters/{cluster}/slots': (call) => shared(call, 'slots', (nodes, { slots }) => slots.read(nodes, clock)),
    async 'GET /clusters/{cluster}/slot-of'(call): Promise<SlotOfKey> {
      const view = await shared(call, 'view', (nodes) => nodes.view());
      const key = Buffer.from(call.input.key);
      const slot = view.slotOf(call.input.database, key, 0, key.length);
      return { slot, group: view.ownerOf(slot)?.id ?? 0 };
    },
    'GET /clusters/{cluster}/migration': (call) =>
      shared(call, 'migration', async (nodes, { progress }) => {
        const facts = await readMoveFacts(nodes, taskOf(call.params.cluster));
        return facts && progress.describe(facts, clock.monotonicMs());
      }),
    'GET /clusters/{cluster}/failovers': (call) => shared(call, 'failovers', readFailovers),
    'GET /clusters/{cluster}/nodes/{node}/info'(call) {
      const node =
        nodesFor(call).cluster.nodes.find(({ id }) => id === call.params.node) ?? notFound('node', call.params.node);
      if (node.kind !== 'server' && node.kind !== 'proxy')
        throw new Problem('refused', 'only data nodes and proxies have INFO');
      return shared(call, `info ${node.id}`, async (nodes) =>
        shownInfo(String(await nodes.ask(node, ['INFO', 'everything'], LONG_REPLY_MS_MAX)), nodes.reach.secrets),
      );
    },
  } satisfies Partial<Handlers>;
}

async function readFailovers(nodes: Nodes): Promise<Failover[]> {
  const reports = await nodes.read('FAILOVER REPORTS', FAILOVERS_MAX);
  return reports.map((report) => failoverOf(report, nodes));
}

/**
 * Lets all who ask the same question within a second have one answer, so the load on a cluster does not
 * grow with the number of open consoles. It has no timer: while nobody asks, nothing runs.
 */
export class SharedAnswers {
  private readonly answers = new Map<string, { readonly promise: Promise<unknown>; untilMs: number }>();

  constructor(private readonly clock: Clock) {}

  /** A failure is shared too. */
  get<Answer>(question: string, make: () => Promise<Answer>): Promise<Answer> {
    const nowMs = this.clock.monotonicMs();
    for (const [name, { untilMs }] of this.answers) if (untilMs <= nowMs) this.answers.delete(name);
    if (!this.answers.has(question)) {
      const promise = make().finally(() => (answer.untilMs = this.clock.monotonicMs() + SHARED_MS));
      const answer: { promise: Promise<unknown>; untilMs: number } = { promise, untilMs: Infinity };
      this.answers.set(question, answer);
    }
    return this.answers.get(question)!.promise as Promise<Answer>;
  }
}
