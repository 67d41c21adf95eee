/**
 * The verbs for hosts.
 */
import type { HostDescription, InputOf } from '../../admin';
import { api } from '../../api';
import { human } from '../../metrics';
import { textOf } from '../present';
import { valuesOf } from '../verb';
import { planAndRun, PLANNING } from './tasks';
import { listing, type AdminDialogue, type PlatformVerb } from './verb';

export const HOST_VERBS: readonly PlatformVerb[] = [
  {
    name: 'hosts list',
    description: 'all hosts',
    run: (dialogue) => listing(dialogue, api('GET /hosts'), rowOf),
  },
  {
    name: 'hosts show',
    syntax: '<host>',
    description: 'a host with its nodes and ports',
    async run(dialogue, [name]) {
      const host = await dialogue.call('GET /hosts/{host}', { host: name });
      const { nodes, releases, strangers } = host;
      dialogue.show(host, textOf({ ...rowOf(host), releases, 'nodes of no cluster': strangers, nodes }));
    },
  },
  {
    name: 'hosts add',
    syntax: '<host> <zone>',
    description: 'print the join-token for its cache-agent, valid once and for a day',
    options: [['--business <label>', 'only clusters of this business may use it (shared)']],
    async run(dialogue, [name, zone], options) {
      const answer = await dialogue.call('POST /hosts', { name, zone, business: valuesOf(options).business });
      dialogue.show(answer, answer.token);
    },
  },
  {
    name: 'hosts label',
    syntax: '<host> <business>',
    description: 'give an empty host to another business',
    run: (dialogue, [name, business]) => patch(dialogue, name, { business }),
  },
  {
    name: 'hosts cordon',
    syntax: '<host>',
    description: 'place no more nodes on a host',
    run: (dialogue, [name]) => patch(dialogue, name, { isCordoned: true }),
  },
  {
    name: 'hosts uncordon',
    syntax: '<host>',
    description: 'place nodes on it again',
    run: (dialogue, [name]) => patch(dialogue, name, { isCordoned: false }),
  },
  {
    name: 'hosts drain',
    syntax: '<host>',
    description: 'cordon a host and move its nodes away, one cluster after the other; also if it is lost',
    options: PLANNING,
    async run(dialogue, [what], options) {
      const host = await (options.dryRun === true
        ? dialogue.call('GET /hosts/{host}', { host: what })
        : dialogue.call('PATCH /hosts/{host}', { host: what, isCordoned: true }));
      if (host.nodes.length === 0) dialogue.show(null, `${what} has no nodes`);
      for (const name of new Set(host.nodes.map(({ cluster }) => cluster)))
        await planAndRun(dialogue, api('POST /plans/move', { name, what }), options);
    },
  },
  {
    name: 'hosts remove',
    syntax: '<host>',
    description: 'forget an empty host, and refuse its agent',
    run: async (dialogue, [name]) => dialogue.show(await dialogue.call('DELETE /hosts/{host}', { host: name }), 'done'),
  },
];

async function patch(dialogue: AdminDialogue, name: string, change: InputOf<'PATCH /hosts/{host}'>): Promise<void> {
  dialogue.show(await dialogue.call('PATCH /hosts/{host}', { host: name, ...change }), 'done');
}

function rowOf(host: HostDescription) {
  const { address, business, chargedBytes, cpuBusy, memoryBytes, name, nodes, state, usedBytes, version, zone } = host;
  const percent = (share: number): string | null => (memoryBytes === 0 ? null : `${Math.round(100 * share)} %`);
  const [reserved, used, cpu] = [chargedBytes / memoryBytes, usedBytes / memoryBytes, cpuBusy].map(percent);
  const memory = memoryBytes === 0 ? null : human(memoryBytes);
  return { name, zone, business, address, state, memory, reserved, used, cpu, version, nodes: nodes.length };
}
