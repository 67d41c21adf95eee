import type { HostDescription, InputOf } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { human } from '../../../parts/metrics';
import { textOf } from '../present';
import { valuesOf, type VerbOptions } from '../verb';
import { planAndRun, PLANNING } from './tasks';
import { listing, perform, type AdminContext, type PlatformVerb } from './verb';

export const HOST_VERBS: readonly PlatformVerb[] = [
  {
    name: 'hosts list',
    description: 'all hosts',
    run: (context) => listing(context, api('GET /hosts'), rowOf),
  },
  {
    name: 'hosts show',
    syntax: '<host>',
    description: 'a host with its nodes and ports',
    async run(context, [name]) {
      const host = await context.call('GET /hosts/{host}', { host: name });
      const { isDraining, releases, strangers } = host;
      const nodes = host.nodes.map(({ isRetiring, ...node }) => ({
        ...node,
        state: isRetiring ? 'retiring' : node.state,
      }));
      context.show(
        host,
        textOf({ ...rowOf(host), draining: isDraining, releases, 'nodes of no cluster': strangers, nodes }),
      );
    },
  },
  {
    name: 'hosts add',
    syntax: '<host> <zone>',
    description: 'print the join-token for its cache-agent, valid once and for a day',
    options: [['--business <label>', 'only clusters of this business may use it (shared)']],
    async run(context, [name, zone], options) {
      const answer = await context.call('POST /hosts', { name, zone, business: valuesOf(options).business });
      context.show(answer, answer.token);
    },
  },
  {
    name: 'hosts label',
    syntax: '<host> <business>',
    description: 'give an empty host to another business',
    run: (context, [name, business]) => patch(context, name, { business }),
  },
  {
    name: 'hosts cordon',
    syntax: '<host>',
    description: 'place no more nodes on a host',
    run: (context, [name]) => patch(context, name, { isCordoned: true }),
  },
  {
    name: 'hosts uncordon',
    syntax: '<host>',
    description: 'place nodes on it again',
    run: (context, [name]) => patch(context, name, { isCordoned: false }),
  },
  {
    name: 'hosts drain',
    syntax: '<host>',
    description: 'cordon a host and move its nodes away, one cluster after the other; also if it is lost',
    options: [['--background', 'let the admin do it, without showing the plans; uncordon stops it'], ...PLANNING],
    run: (context, [name], options) => drain(context, name, options),
  },
  {
    name: 'hosts remove',
    syntax: '<host>',
    description: 'forget an empty host, and refuse its agent',
    run: (context, [name]) => perform(context, api('DELETE /hosts/{host}', { host: name })),
  },
];

async function drain(context: AdminContext, what: string, options: VerbOptions): Promise<void> {
  const isDryRun = options.dryRun === true;
  if (options.background === true && !isDryRun) {
    const answer = await context.call('POST /hosts/{host}/drain', { host: what });
    return context.show(answer, `${what} is being drained; for the progress: slotcache hosts show ${what}`);
  }
  const read = () => context.call('GET /hosts/{host}', { host: what });
  const { nodes } = await (isDryRun ? read() : context.call('PATCH /hosts/{host}', { host: what, isCordoned: true }));
  const clusters = new Set(nodes.flatMap(({ cluster, isRetiring }) => (isRetiring ? [] : cluster)));
  if (clusters.size === 0) context.show(null, `${what} has no nodes${nodes.length > 0 ? ' to move' : ''}`);
  for (const name of clusters) await planAndRun(context, api('POST /plans/move', { name, what }), options);
  for (const { cluster, id } of (await read()).nodes.filter(({ isRetiring }) => isRetiring))
    context.say(`${id} stays until its clients have left, or: slotcache clusters release ${cluster} ${id}`);
}

async function patch(context: AdminContext, name: string, change: InputOf<'PATCH /hosts/{host}'>): Promise<void> {
  context.show(await context.call('PATCH /hosts/{host}', { host: name, ...change }), 'done');
}

function rowOf(host: HostDescription) {
  const { address, business, chargedBytes, cpuBusy, memoryBytes, name, nodes, state, usedBytes, version, zone } = host;
  const percent = (share: number): string | null => (memoryBytes === 0 ? null : `${Math.round(100 * share)} %`);
  const [reserved, used, cpu] = [chargedBytes / memoryBytes, usedBytes / memoryBytes, cpuBusy].map(percent);
  const memory = memoryBytes === 0 ? null : human(memoryBytes);
  return { name, zone, business, address, state, memory, reserved, used, cpu, version, nodes: nodes.length };
}
