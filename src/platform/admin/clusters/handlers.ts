/**
 * The handlers that show clusters, and those that pass commands on to their config servers.
 */
import { checkedRules, notFound, Problem, refuseOtherWriters, retrySwitch } from '../../../operations';
import { endText, setAsideNote } from '../../agent';
import { CLUSTER_SETTINGS, treatmentOf, type MachineListRow, type NodeListRow } from '../../../nodes/config';
import { parseExternalUrl } from '../../../parts/external';
import { addressText } from '../../../net';
import type { Handlers } from '../api/routes';
import { lockOutContextOf, requireDeletable, setUser } from '../credentials/users';
import { HOSTS } from '../hosts/records';
import { auditPlacement } from '../plans/host-assignment';
import type { Platform } from '../platform';
import { urlOf } from './access';
import { Control } from './control';
import { configRowOf } from './readiness';
import { clientEndpointsOf, CLUSTERS, endpointOf, entrancesOf, type ClusterRecord } from './records';

/** Commands that would make the config servers differ from the records, or that are not for operators. */
const WITHHELD =
  /^(GROUP (CREATE|DELETE|ADD|REMOVE)|CONFIG (ADD|REMOVE|SET)|DATABASES (NOTE|KEEP)|COMMON SET|MACHINE SET|LEASE|PROXY REGISTER|NODE (ENDED|BUSY|REPORT)|ONCE|\w+ (SUBSCRIBE|ACK))\b/;
/** What an operator may need to let a task or a drill end. */
const DURING_TASKS =
  /^(MOVE|SET|FAILOVER|GROUP FAILOVER|NODE ACCEPT|CLUSTER RECOVER|DUALWRITE (SET-MODE|VERIFY|UPDATE)|DATABASES (SET|DIVIDE|FORGET)|USER)\b/;

const DUAL_WRITE_WORD =
  /^(DUALWRITE|START|UPDATE|STOP|SHOW|FACTS|VERIFY|SET-MODE|\w+-first|FROM|TO|FORCE|FEED|replication|tracking|notifications|none|SKIPUNKNOWNKEYS|MASTERNAME|ACCESS)$/i;
/** Shorter than callers wait for an answer, so that no switch happens after they have given up. */
const WRITERS_WAIT_MS_MAX = 30_000;

/** `taskOf` and `drillOf` return the id of what blocks a cluster. */
export function clusterHandlers(
  platform: Platform,
  taskOf: (cluster: string) => string | null,
  drillOf: (cluster: string) => string | null,
) {
  const { agents, store, world } = platform;
  return {
    'GET /cluster-settings': () => CLUSTER_SETTINGS,
    'GET /clusters': (call) =>
      store
        .all(CLUSTERS)
        .filter(({ spec }) => call.sees(spec.business))
        .map((cluster) => summarize(platform, cluster, taskOf(cluster.spec.name))),
    'GET /clusters/{cluster}': (call) =>
      describeCluster(platform, call.cluster(call.params.cluster), taskOf(call.params.cluster)),
    'GET /clusters/{cluster}/urls': {
      audited: () => null,
      run(call) {
        const cluster = call.cluster(call.params.cluster);
        return clientEndpointsOf(cluster).map((endpoint) => urlOf(cluster, endpoint));
      },
    },
    'GET /clusters/{cluster}/nodes/{node}/log'({ input: { lines }, params, ...call }) {
      const node = call.cluster(params.cluster).nodes.find(({ id }) => id === params.node);
      return agents.send((node ?? notFound('node', params.node)).host, { does: 'log', node: params.node, lines });
    },
    async 'GET /clusters/{cluster}/control'({ input: { words }, params, ...call }) {
      requirePublicRead(words);
      return { reply: await new Control(world.timers, call.cluster(params.cluster)).send(words, 'always') };
    },
    'POST /clusters/{cluster}/control': {
      audited: ({ words }) => ({ words: auditedWords(words) }),
      async run({ input: { words }, params, ...call }) {
        const cluster = call.cluster(params.cluster);
        const control = new Control(world.timers, cluster);
        const name = passable(words);
        if (treatmentOf(words).isRead) return { reply: await control.send(words, 'always') };
        if (name === 'USER SET' && words.length > 2) {
          const rules = await checkedRules(lockOutContextOf(platform, cluster), words[2], words.slice(3));
          return { reply: await setUser(platform, cluster, words[2], rules) };
        }
        const operation = { world, control, signal: platform.stopping, patienceMs: 0, report: () => undefined };
        if (/^DUALWRITE SET-MODE target-first$/i.test(words.join(' ')))
          await refuseOtherWriters(operation, WRITERS_WAIT_MS_MAX);
        if (name === 'USER DELETE') requireDeletable(cluster, words[2]);
        const [task, drill] = [taskOf(params.cluster), drillOf(params.cluster)];
        if ((task ?? drill) !== null && !DURING_TASKS.test(name))
          throw new Problem('conflict', `${task === null ? `drill ${drill}` : `task ${task}`} has not ended`);
        const current = call.cluster(params.cluster);
        store.commit(CLUSTERS.put(params.cluster, { ...current, generation: current.generation + 1 }));
        const send = () => control.send(words, 'with-id');
        return { reply: await (name === 'DUALWRITE SET-MODE' ? retrySwitch(operation, send) : send()) };
      },
    },
  } satisfies Partial<Handlers>;
}

/** A mistyped URL can put a password into any word. So of a dual write, only known words and addresses are kept. */
function auditedWords(words: readonly string[]): readonly string[] {
  if (['USER', 'CLUSTER'].includes(words[0].toUpperCase())) return words.slice(0, 3);
  if (!words.some((word) => /^DUALWRITE|^ACCESS$|:\/\/|^[^:]*:.*@/is.test(word))) return words;
  return words.map((word, i) => {
    if (DUAL_WRITE_WORD.test(word)) return word;
    const isAddress = /^(FROM|TO|UPDATE)$/i.test(words[i - 1] ?? '') && DUAL_WRITE_WORD.test(words[i + 1] ?? 'FORCE');
    try {
      return isAddress ? addressText(parseExternalUrl(word).address) : '***';
    } catch {
      return '***';
    }
  });
}

/** @throws Problem forbidden, refused */
export function requirePublicRead(words: readonly string[]): void {
  // These show the hashes of passwords, or the names of keys.
  if (!treatmentOf(words).isRead || /^(USER|VIEW|LOAD)\b/.test(passable(words)))
    throw new Problem('forbidden', 'this command needs POST and the role operator');
}

/** Returns the name of the command. @throws Problem refused */
function passable(words: readonly string[]): string {
  const name = words.slice(0, 2).join(' ').toUpperCase();
  if (!WITHHELD.test(name)) return name;
  const hints = ["'slotcache clusters set' and 'slotcache clusters move' change the nodes of a cluster"];
  throw new Problem('refused', `${name.slice(0, 40)} is not passed on to a managed cluster`, { hints });
}

export type ClusterSummary = ReturnType<typeof summarize>;
export interface ClusterDescription extends Awaited<ReturnType<typeof describeCluster>> {
  /** Only `cachectl console` has them. The platform has hosts. */
  machines?: readonly MachineListRow[];
}

export function healthOf(member: NodeListRow | undefined): string {
  return member?.health === 'up' && member.link === 'down' ? 'not in sync' : (member?.health ?? '');
}

function summarize(platform: Platform, cluster: ClusterRecord, task: string | null) {
  const { createdAtMs, createdBy, nodes, spec } = cluster;
  const running = nodes.filter((node) => platform.agents.stateOf(node) === 'running').length;
  const entrances = entrancesOf(cluster).map(endpointOf);
  return { spec, createdAtMs, createdBy, task, entrances, nodeCount: nodes.length, runningCount: running };
}

async function describeCluster(platform: Platform, cluster: ClusterRecord, task: string | null) {
  const control = new Control(platform.world.timers, cluster);
  const { risks, violations } = auditPlacement(platform, cluster.spec, cluster.nodes);
  const problems = violations.map(({ detail, rule }) => `${rule}: ${detail}`);
  const [members, configs, groups, proxies, judged] = await Promise.all([
    control.read('NODE LIST'),
    control.read('CONFIG LIST'),
    control.read('GROUP LIST'),
    control.read('PROXY LIST'),
    control.read('STATUS'),
  ]).catch((error: Error) => {
    problems.push(error.message);
    return [[], [], [], [], null] as const;
  });
  for (const { id, problem } of [...members, ...proxies]) if (problem) problems.push(`${id}: ${problem}`);
  for (const { id } of members.filter((member) => !cluster.nodes.some((node) => endpointOf(node) === member.id)))
    problems.push(`the config servers have a member ${id} that the platform does not know`);
  const nodes = cluster.nodes.map((node) => {
    const member = members.find(({ id }) => id === endpointOf(node));
    const status = platform.agents.statusOf(node);
    const end = status?.ends?.at(-1);
    const config = configRowOf(configs, node);
    return {
      ...node,
      // Only `cachectl console`, which has no agents, says 'down'.
      state: platform.agents.stateOf(node) as ReturnType<Platform['agents']['stateOf']> | 'down',
      role: (member ?? config)?.role ?? '',
      health: healthOf(member),
      slots: member?.role === 'master' ? (groups.find(({ id }) => id === node.group)?.slots ?? 0) : 0,
      pid: status?.pid ?? 0,
      restarts: status?.restarts ?? 0,
      lastEnd: end === undefined ? null : { ...end, text: endText(end) },
      residentBytes: status?.residentBytes ?? 0,
    };
  });
  const { notes = [], problems: findings = [], verdict = null } = judged ?? {};
  return {
    ...summarize(platform, cluster, task),
    nodes,
    problems,
    risks,
    verdict,
    findings,
    notes: [...notes, ...setAsideNotes(platform, cluster)].map((note) => forHost(cluster, note)) as typeof notes,
  };
}

/** A host has no login of its own, so a restore there goes to a proxy like an application. */
function forHost({ nodes, spec }: ClusterRecord, note: string): string {
  const proxy = nodes.find(({ kind }) => kind === 'proxy');
  const verb = 'slotcache backups restore --replace';
  if (proxy === undefined || !note.includes(verb)) return note;
  const tls = spec.tls ? ", and the cluster's authority in --cacert" : '';
  const command = `${verb} --standalone ${endpointOf(proxy)}${spec.tls ? ' --tls' : ''}`;
  return `${note.replace(verb, command)} It needs the password of the cluster's URL in CACHECTL_PASSWORD${tls}.`;
}

function setAsideNotes({ agents, store }: Platform, { spec }: ClusterRecord): string[] {
  return store
    .all(HOSTS)
    .flatMap(({ name: host }) =>
      (agents.reportOf(host)?.former ?? [])
        .filter(({ node }) => node.replace(/-server-\d+$/, '') === spec.name)
        .map((folder) => setAsideNote(host, folder)),
    );
}
