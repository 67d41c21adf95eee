/**
 * The handlers that show an import, and plan its beginning and its end (plans.ts).
 *
 * The login for the other server is in no plan. It stays in memory until the plan runs, and then sealed in the record of
 * the cluster until that task ends. From then on only the view has it, from which each proxy and mirror gets it at its start.
 */
import type { DualWriteReply } from '../../../nodes/config';
import { Endpoint, openAccess, sealAccess, type ExternalAccess } from '../../../parts/external';
import {
  accessFinding,
  asRunning,
  isObstacle,
  leftToMirror,
  Problem,
  replacesAccess,
  survey,
  tryAccess,
  type GivenServer,
  type Running,
} from '../../../operations';
import { findingText, type Finding } from '../../../nodes/mirror';
import type { Handlers } from '../api/routes';
import { Control } from '../clusters/control';
import { nodesOf, type ClusterRecord } from '../clusters/records';
import { preview, type PreviewedPlan } from '../plans/handlers';
import { unchanged, type Planner } from '../plans/planner';
import { removing, starting } from '../plans/sequence';
import type { NewNode } from '../plans/shape';
import type { Platform } from '../platform';
import { PLANS } from '../tasks/engine';
import { auditedImport, serverOf, type ImportInput } from './input';
import { beginning, ending, type Ending } from './plans';
import { statusOf } from './status';

export interface ImportPlan extends PreviewedPlan {
  readonly findings: readonly Finding[];
}

/** A firewall may let the hosts through, but not the admin. */
const NO_ROUTE = /no answer within|unreach|timed ?out/i;

/** @param taskOf returns the id of the open task of a cluster */
export function importHandlers(platform: Platform, planner: Planner, taskOf: (cluster: string) => string | null) {
  const planEnd = async (cluster: ClusterRecord, how: Ending): Promise<PreviewedPlan> => {
    const leaving = nodesOf(cluster, 'mirror');
    const { steps, warnings } = ending(await dualWriteOf(platform, cluster), how);
    if (steps.length === 0 && (leaving.length === 0 || how.keeps === 'target'))
      throw new Problem('conflict', `no import is running on ${cluster.spec.name}`);
    const plan = await planner.complete('end-import', cluster, { ...unchanged(cluster), leaving }, [
      ...steps,
      ...removing(leaving),
    ]);
    return { ...(await preview(platform, plan)), warnings };
  };
  return {
    async 'GET /clusters/{cluster}/import'(call) {
      const cluster = call.cluster(call.params.cluster);
      const kind = platform.store.get(PLANS, taskOf(cluster.spec.name) ?? '')?.kind;
      const mirror = nodesOf(cluster, 'mirror').at(-1)?.id ?? null;
      return statusOf(await dualWriteOf(platform, cluster), mirror, kind === 'import' || kind === 'end-import');
    },
    'POST /plans/import': {
      audited: auditedImport,
      run: (call) => planImport(platform, planner, call.cluster(call.input.name), call.input),
    },
    'POST /plans/finish-import': (call) =>
      planEnd(call.cluster(call.input.name), {
        keeps: 'target',
        verifies: call.input.verify,
        ignoresWriters: call.input.force,
      }),
    'POST /plans/cancel-import': (call) =>
      planEnd(call.cluster(call.input.name), { keeps: call.input.force ? null : 'source', verifies: false }),
  } satisfies Partial<Handlers>;
}

function dualWriteOf({ world }: Platform, cluster: ClusterRecord): Promise<DualWriteReply> {
  return new Control(world.timers, cluster).read('DUALWRITE SHOW');
}

async function planImport(
  platform: Platform,
  planner: Planner,
  cluster: ClusterRecord,
  input: ImportInput,
): Promise<ImportPlan> {
  const { world } = platform;
  const given = serverOf(input);
  const control = new Control(world.timers, cluster);
  const facts = await control.read('DUALWRITE FACTS');
  const shown = await dualWriteOf(platform, cluster);
  const wanted = input.check || nodesOf(cluster, 'mirror').length > 0 ? [] : [newMirror(cluster)];
  const steps = starting(wanted);
  let findings: Finding[] = [];
  let { access } = given;
  if (shown.mode === 'off') {
    const endpoint = Endpoint.with(world, given.target, access);
    findings = await survey({ world, endpoint, facts, control }, given, input);
    findings = findings.flatMap((each) => forManaged(each, given));
    if (!input.check) {
      findings = findings.map((each) => (NO_ROUTE.test(each.text) ? leftToMirror(each, given) : each));
      refuseObstacles(findings);
      steps.push(beginning(given, input, false));
    }
  } else {
    access = await renewedAccess(platform, cluster, given, shown, input);
    if (access !== null || given.feed !== undefined || input.skipUnknownKeys) steps.push(beginning(given, input, true));
  }
  const plan = await planner.complete('import', cluster, { ...unchanged(cluster), wanted }, steps);
  if (access !== null) planner.secrets.set(plan, { importAccess: sealAccess(access, cluster.secret) });
  const warnings = findings.filter(({ level }) => level !== 'ok').map(findingText);
  return { ...(await preview(platform, plan)), warnings, findings };
}

/** The proxies serve clients with the stored login, so a new one must have worked before it replaces that. */
async function renewedAccess(
  { world }: Platform,
  cluster: ClusterRecord,
  given: GivenServer,
  shown: Running,
  { check, from, name, to }: ImportInput,
): Promise<ExternalAccess | null> {
  const running = asRunning(given, shown);
  if (running === null || check) {
    const hints = [`slotcache imports show ${name}`];
    throw new Problem('conflict', `a dual write is running already, from ${shown.source} to ${shown.target}`, {
      hints,
    });
  }
  const url = from ?? to!;
  const { dualWrite } = await new Control(world.timers, cluster).view();
  const stored = openAccess(dualWrite?.access ?? '', cluster.secret);
  if (!replacesAccess(given, url, stored === null)) return null;
  // With an address alone, only the passwords change, and the user and TLS stay.
  const passwords = Object.entries(given.access!).filter(([, value]) => value);
  const access = url.includes('://') ? given.access : { ...stored!, ...Object.fromEntries(passwords) };
  await tryAccess(world.timers, Endpoint.with(world, running.target, access)).catch((error: Error) => {
    const hints = NO_ROUTE.test(error.message)
      ? [`without a test: slotcache --cluster ${name} raw DUALWRITE UPDATE <url>`]
      : [];
    throw new Problem('refused', `the former login stays: ${findingText(accessFinding(given, error))}`, { hints });
  });
  return access;
}

/** All nodes of a managed cluster have the same number of databases, which a field of its spec gives. */
function forManaged(finding: Finding, { external }: GivenServer): Finding[] {
  const needed = /the setting 'databases (\d+)'/.exec(finding.remedy ?? '')?.[1];
  if (needed === undefined) return [finding];
  const other = external === 'source' ? `import into a new cluster with --database-count ${needed}, or ` : '';
  return isObstacle(finding) ? [{ ...finding, remedy: `${other}move or delete those keys` }] : [];
}

function refuseObstacles(findings: readonly Finding[]): void {
  const obstacles = findings.filter(isObstacle);
  if (obstacles.length === 0) return;
  const hints = obstacles.flatMap(({ remedy }) => remedy ?? []);
  throw new Problem('refused', obstacles.map(({ text }) => text).join('; '), { hints, findings });
}

function newMirror({ lastNumbers, spec }: ClusterRecord): NewNode {
  const number = (lastNumbers.mirror ?? 0) + 1;
  return { id: `${spec.name}-mirror-${number}`, kind: 'mirror', number, group: 0, isMaster: false, replaces: '' };
}
