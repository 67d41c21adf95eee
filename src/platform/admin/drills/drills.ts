/**
 * Drills: the part of cache-admin that rehearses failures. It starts drills, one at a time on each cluster, keeps their
 * records, and shows them in the API and as metrics.
 *
 * A request reads the state of the cluster (cluster-state.ts), and kinds.ts chooses targets that the cluster can lose.
 * A dry run ends there. Otherwise run.ts starts a Prober, which writes like an application, has the agents begin and
 * end the fault, and gives a verdict. document.ts presents the record.
 */
import { notFound, Problem } from '../../../operations';
import type { Sample } from '../../../parts/prometheus';
import { exported } from '../api/answers';
import type { Requester } from '../api/route';
import type { Call, Handlers } from '../api/routes';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { Platform } from '../platform';
import { readClusterState } from './cluster-state';
import { drillDocument } from './document';
import { idsOf, KINDS, planDrill } from './kinds';
import { DRILLS, type BlastRadius, type DrillRecord, type DrillSummary } from './records';
import { DrillRun, endFaults, type Outcome } from './run';

const RECORDS_MAX = 2000;
/** Each cluster and kind has this limit, so that a frequent drill does not displace the scores of others. */
const RECORDS_OF_A_KIND_MAX = 20;

export class Drills {
  private readonly runs = new Map<string, DrillRun>();

  constructor(
    private readonly platform: Platform,
    private readonly locks: { taskOf(cluster: string): string | null },
  ) {}

  /** Ends the drills that were running when the admin stopped. */
  start(): void {
    const outcome: Outcome = { verdict: 'interrupted', reason: 'cache-admin stopped during the drill', report: null };
    for (const record of this.records.filter(({ verdict }) => verdict === 'running'))
      this.follow(
        record,
        endFaults(this.platform, record).then(() => outcome),
      );
  }

  /** The id of the drill that runs on the cluster, or null. */
  runningOn(cluster: string): string | null {
    return this.records.find((record) => record.cluster === cluster && record.verdict === 'running')?.id ?? null;
  }

  *samples(): Iterable<Sample> {
    const labelsOf = ({ kind, cluster }: DrillRecord): Record<string, string> => ({ drill: kind, cluster });
    const latest = this.latest(() => true);
    for (const each of latest) yield ['slotcache_admin_drill_active', each.verdict === 'running', labelsOf(each)];
    for (const each of latest)
      yield ['slotcache_admin_drill_started_timestamp_seconds', each.startedAtMs / 1000, labelsOf(each)];
    for (const each of this.latest(({ verdict }) => verdict === 'passed' || verdict === 'failed'))
      yield ['slotcache_admin_drill_recovery_seconds', each.report!.recoveryMs / 1000, labelsOf(each)];
  }

  handlers() {
    const rowsOf = (call: Requester, records: readonly DrillRecord[]): DrillSummary[] =>
      records.filter(({ business }) => call.sees(business)).map(rowOf);
    return {
      'POST /clusters/{cluster}/drills': (call) => this.begin(call),
      'GET /drills': (call) => rowsOf(call, this.records.reverse()),
      'GET /drills/{id}': (call) => {
        const record = this.find(call);
        return exported(call.input.format, `drill-${record.id}`, record, drillDocument);
      },
      'POST /drills/{id}/abort': (call) => this.abort(this.find(call)),
      'GET /drill-scores': (call) =>
        rowsOf(
          call,
          this.latest(({ verdict }) => verdict !== 'running'),
        ),
    } satisfies Partial<Handlers>;
  }

  private async begin(call: Call<'POST /clusters/{cluster}/drills'>): Promise<BlastRadius | DrillRecord> {
    const { platform } = this;
    const { kind, seconds, dryRun, nodes } = call.input;
    const cluster = this.requireFree(call.cluster(call.params.cluster));
    const { name, business } = cluster.spec;
    if (!dryRun && nodes === undefined)
      throw new Problem('invalid', 'a drill must name the nodes that a dry run shows');
    const state = await readClusterState(platform, cluster).catch((error: Error) => {
      throw new Problem('unavailable', error.message);
    });
    // A task or another drill may have begun meanwhile.
    if (this.requireFree(call.cluster(name)).generation !== cluster.generation)
      throw new Problem('plan-changed', `the cluster ${name} has just changed`);
    const plan = planDrill(state, call.input);
    const radius: BlastRadius = {
      cluster: name,
      kind,
      targetMs: KINDS[kind].targetMs,
      nodes: idsOf(plan.targets),
      hosts: plan.orders.map(({ host }) => host),
      warnings: plan.warnings,
    };
    if (dryRun) return radius;
    const id = platform.world.random.identifier().slice(0, 12);
    const times = { seconds, startedAtMs: platform.world.clock.wallMs(), endedAtMs: 0 };
    const record: DrillRecord = {
      id,
      ...radius,
      business,
      by: call.by,
      ...times,
      verdict: 'running',
      reason: '',
      report: null,
    };
    platform.store.commit(
      ...outdatedBy(record, this.records).map((old) => DRILLS.delete(old.id)),
      DRILLS.put(id, record),
    );
    platform.world.log('notice', `Drill ${id} begins: ${kind} of ${radius.nodes.join(', ')}`);
    const run = new DrillRun(platform, cluster, state, plan, record);
    this.runs.set(id, run);
    this.follow(record, run.run());
    return record;
  }

  private requireFree(cluster: ClusterRecord): ClusterRecord {
    const { name, drills } = cluster.spec;
    if (!drills) throw new Problem('refused', `the cluster ${name} does not have 'drills: true'`);
    const [task, drill] = [this.locks.taskOf(name), this.runningOn(name)];
    if (task !== null) throw new Problem('conflict', `the task ${task} is running on ${name}`);
    if (drill !== null) throw new Problem('conflict', `the drill ${drill} is running on ${name}`);
    return cluster;
  }

  /** Stores the outcome. If the admin stops first, the record stays `running` for its next start. */
  private follow(record: DrillRecord, ending: Promise<Outcome>): void {
    const { store, stopping, world } = this.platform;
    ending
      .catch((error: Error): Outcome => ({ verdict: 'inconclusive', reason: error.message, report: null }))
      .then((outcome) => {
        this.runs.delete(record.id);
        if (stopping.aborted) return;
        store.commit(DRILLS.put(record.id, { ...record, ...outcome, endedAtMs: world.clock.wallMs() }));
        world.log('notice', `Drill ${record.id} ends: ${outcome.verdict} ${outcome.reason}`.trimEnd());
      })
      .catch((error: Error) => world.log('warning', `Drill ${record.id} cannot be stored: ${error.message}`));
  }

  private abort(record: DrillRecord): DrillRecord {
    if (record.verdict !== 'running') throw new Problem('conflict', `the drill ${record.id} has ended`);
    this.runs.get(record.id)?.abort();
    return record;
  }

  private find(call: Call<'POST /drills/{id}/abort'>): DrillRecord {
    const record = this.platform.store.get(DRILLS, call.params.id);
    return record !== undefined && call.sees(record.business) ? record : notFound('drill', call.params.id);
  }

  /** The last wanted record of each kind, for the clusters that exist. */
  private latest(isWanted: (record: DrillRecord) => boolean): DrillRecord[] {
    const isOfPresentCluster = ({ cluster, startedAtMs }: DrillRecord): boolean =>
      startedAtMs >= (this.platform.store.get(CLUSTERS, cluster)?.createdAtMs ?? Infinity);
    const records = this.records.filter((record) => isWanted(record) && isOfPresentCluster(record));
    const byName = new Map(records.map((record) => [`${record.cluster} ${record.kind}`, record]));
    return [...byName.keys()].sort().map((name) => byName.get(name)!);
  }

  /** Returns all records, oldest first. */
  private get records(): DrillRecord[] {
    return this.platform.store.all(DRILLS);
  }
}

function rowOf({ id, cluster, kind, verdict, report, targetMs, startedAtMs }: DrillRecord): DrillSummary {
  return { id, cluster, kind, verdict, recoveryMs: report?.recoveryMs ?? null, targetMs, startedAtMs };
}

/** The records that must make room for a new one. */
export function outdatedBy({ cluster, kind }: DrillRecord, records: readonly DrillRecord[]): DrillRecord[] {
  const ended = records.filter(({ verdict }) => verdict !== 'running');
  const alike = ended.filter((each) => each.cluster === cluster && each.kind === kind);
  return [...alike.slice(0, 1 - RECORDS_OF_A_KIND_MAX), ...ended.slice(0, 1 - RECORDS_MAX)];
}
