/**
 * Planner: collects the facts for a plan, makes it, and keeps it for a while so that it can be run by its id.
 *
 * A plan is not made again when it is run, because load and memory change all the time, and so would the hosts. It is
 * only checked: if it no longer fits, it is refused.
 *
 * shape.ts finds the nodes that must come and go, checks.ts refuses what would not fit, host-assignment.ts gives new
 * nodes their hosts and ports, and sequence.ts orders the steps. The result is a value (plan.ts) that a task runs.
 */
import { MINUTE_MS, sum } from '../../../base';
import { Problem, refuseStrays, refuseUnfinishedRestore, whyNotRestorable } from '../../../operations';
import { printable, timeText } from '../../../parts/documents';
import {
  batchesOf,
  ClusterView,
  groupId,
  planAroundHomes,
  planByCount,
  SLOT_COUNT,
  slotCounts,
  slotsText,
} from '../../../slots';
import { hashOf, newSecret } from '../access/secrets';
import { changedPort, requireFreeName, requireOnePort } from '../addresses/dns-name';
import { loadInProcess, requireRoom, scratchOf } from '../backups/loader';
import type { Backup } from '../backups/records';
import { droppedNames, requireSameTls } from '../certificates/spec';
import { Control, type SlotMeasures } from '../clusters/control';
import {
  activeNodesOf,
  CLUSTERS,
  endpointOf,
  nodesOf,
  type ClusterRecord,
  type ClusterSpec,
  type NodeRecord,
} from '../clusters/records';
import { differencesOf } from '../clusters/spec';
import { inventoryOf } from '../hosts/inventory';
import { requireNoImport } from '../imports/conflicts';
import type { Platform } from '../platform';
import { requireNoOrphan } from '../recovery/orphans';
import {
  checkRoom,
  mayEvictFor,
  outgrown,
  requireChangeable,
  requireRoomForBackup,
  warningsOf,
  whyUnfit,
} from './checks';
import {
  fullestBytes,
  fullestShare,
  modeChangesOf,
  requireRestorable,
  requireUndivided,
  restoredWholes,
} from './databases';
import { shapeWithRoom } from './making-room';
import type { Plan, SlotTransfer, Step, Undo } from './plan';
import { BACK_UP, stepsOfChange, stepsOfCreation, stepsOfDeletion, stepsOfRestart } from './sequence';
import { requireRoomForSettings } from './settings-room';
import { shapeOf, type Shape } from './shape';
import {
  auditPlacement,
  chooseHosts,
  entrancePortOf,
  fitsHosts,
  probePorts,
  type HostRequest,
} from './host-assignment';

const KEEP_MS = 15 * MINUTE_MS;
const KEPT_MAX = 200;
const ROOM_CHECK_MS_MAX = 10_000;
/** Reverse proxies often give up after a minute. */
const PREVIEW_MS_MAX = 50_000;
const DEFAULT_WEIGHT = 100;
export const NO_NODES = { nodes: [], lastNumbers: { config: 0, server: 0, proxy: 0, balancer: 0 } } as const;

export interface ChangeOptions {
  /** Ids of nodes to replace, the host for their successors ('' for any), and hosts that get no node. */
  readonly moving?: readonly string[];
  readonly to?: string;
  readonly avoid?: readonly string[];
  /** Shrinks `maxmemory` even if keys are evicted, or writes refused, afterwards. */
  readonly isForced?: boolean;
  /** The modes that the request names. Other databases keep theirs, whatever the spec says. */
  readonly databases?: ClusterSpec['databases'];
}

export class Planner {
  /** Fields that the record of the cluster gets when a plan runs, and that the plan must not show. */
  readonly secrets = new WeakMap<Plan, Pick<ClusterRecord, 'importAccess'>>();
  private readonly kept = new Map<string, { readonly plan: Plan; readonly madeMs: number }>();

  constructor(private readonly platform: Platform) {}

  find(id: string): Plan | undefined {
    return this.fresh().find((plan) => plan.id === id);
  }

  create(spec: ClusterSpec, backup: Backup | null): Promise<Plan> {
    if (this.platform.store.get(CLUSTERS, spec.name) !== undefined) {
      const advice = backup === null ? '' : '. Choose another name, or load the backup into that cluster';
      const hints = backup && {
        hints: [`slotcache clusters restore ${spec.name} ${backup.id}`],
      };
      throw new Problem('conflict', `there is a cluster '${spec.name}' already${advice}`, { ...hints });
    }
    requireNoOrphan(this.platform, { spec, added: [] });
    const wholes = backup === null ? [] : restoredWholes(backup, spec);
    if (backup !== null) {
      requireRestorable(backup, spec);
      requireRoomForBackup(backup.spec, spec, fullestBytes(backup.usedBytes, spec.groups, wholes));
    }
    const modes = modeChangesOf(ClusterView.empty, spec.databases).map((change) => {
      const whole = wholes.find(({ database }) => database === change.database);
      return { ...change, ...(whole && { group: whole.group }) };
    });
    const shape = shapeOf(NO_NODES, spec, { masters: [], moving: [], down: [] });
    const request = { spec, nodes: [], masters: [], avoid: [], ...shape };
    return this.complete('create', null, request, stepsOfCreation(shape, backup, modes));
  }

  async change(cluster: ClusterRecord, spec: ClusterSpec, options: ChangeOptions = {}): Promise<Plan> {
    const { avoid = [], isForced = false, to = '' } = options;
    const { nodes, spec: before } = cluster;
    requireChangeable(before, spec);
    requireSameTls(before, spec);
    const control = new Control(this.platform.world.timers, cluster);
    const view = await control.view();
    const masterNodes = mastersOf(cluster, view);
    const masters = masterNodes.map(({ id }) => id);
    const hosts = inventoryOf(this.platform);
    const moving = options.moving ?? outgrown(hosts, nodes, before, spec);
    const requestOf = ({ leaving, makingRoom, wanted: unpinned }: Shape): HostRequest => {
      const wanted = unpinned.map((node) =>
        to !== '' && moving.includes(node.replaces) ? { ...node, pin: to } : node,
      );
      return { spec, nodes, masters, avoid, wanted, leaving, makingRoom };
    };
    const states = { masters, moving, down: this.downOf(cluster) };
    const shape =
      options.moving === undefined
        ? shapeOf(cluster, spec, states)
        : shapeWithRoom(cluster, states, (each) => fitsHosts(this.platform, requestOf(each)));
    if (shape.goneGroups.length > 0) await refuseStrays(control, spec.groups + 1);
    const measures = shape.newGroups.length + shape.goneGroups.length > 0 ? await control.measureSlots(view) : null;
    const transfers = await transfersOf(control, view, shape, measures);
    const modes = modeChangesOf(view, options.databases);
    if (modes.length + transfers.length > 0) requireNoImport(spec.name, view);
    requireUndivided(spec, view, transfers, modes);
    const isShrinking = spec.maxmemory < before.maxmemory;
    const isMoving = transfers.length > 0;
    const mayEvict = mayEvictFor(isMoving ? [before, spec] : [spec], isForced);
    const warnings = [];
    if (shape.goneGroups.length > 0 || (isMoving ? isShrinking || mayEvict : isShrinking && (mayEvict || !isForced))) {
      const used = await Promise.all(masterNodes.map((node) => control.usedBytes(node)));
      const share = measures === null ? 1 / spec.groups : fullestShare(view, measures, transfers);
      warnings.push(...checkRoom(spec, isMoving ? share * sum(used) : Math.max(...used), mayEvict));
    }
    await requireRoomForSettings(control, before, spec, isForced);
    const allowsEviction = isMoving && warnings.length > 0 && (await control.read('SETTINGS'))['move-may-evict'] === 0;
    const steps = stepsOfChange({ before, spec, nodes, masters, shape, transfers, modes, allowsEviction });
    if (steps.some(({ does }) => does === 'restart')) this.requireRestartable(cluster, spec, shape.leaving);
    const request = requestOf(shape);
    return this.complete(options.moving === undefined ? 'change' : 'move', cluster, request, steps, warnings);
  }

  async restart(cluster: ClusterRecord, nodes: readonly NodeRecord[]): Promise<Plan> {
    this.requireRestartable(cluster, cluster.spec, nodes.length === 1 ? nodes : []);
    const view = await new Control(this.platform.world.timers, cluster).view();
    const masters = mastersOf(cluster, view).map(({ id }) => id);
    return this.complete('restart', cluster, unchanged(cluster), stepsOfRestart(nodes, masters));
  }

  rotate(cluster: ClusterRecord, { kind, steps, warnings }: Pick<Plan, 'kind' | 'steps' | 'warnings'>): Promise<Plan> {
    return this.complete(kind, cluster, unchanged(cluster), [...steps], warnings);
  }

  backUp(cluster: ClusterRecord, isScheduled = false): Promise<Plan> {
    return this.complete('backup', cluster, unchanged(cluster), [{ ...BACK_UP, isScheduled }]);
  }

  async restore(
    cluster: ClusterRecord,
    backup: Backup,
    options: Record<'flush' | 'force' | 'backup', boolean>,
  ): Promise<Plan> {
    const { spec } = cluster;
    const { id } = backup;
    const control = new Control(this.platform.world.timers, cluster);
    const view = await control.view();
    if (options.backup) await refuseUnfinishedRestore(control, spec.name);
    refuseDualWrite(view);
    const obstacle = options.force ? null : whyNotRestorable(backup, view);
    if (obstacle !== null)
      throw new Problem('refused', obstacle, { hints: [`that with --cluster ${spec.name}`, '--force'] });
    const shortage = await this.briefly(ROOM_CHECK_MS_MAX, (scratch, signal) =>
      requireRoom(this.platform.world, { settings: this.platform.settings, backup, cluster, scratch }, options, signal),
    );
    const fields = { backup: id, flushes: options.flush, isForced: options.force };
    const steps: Step[] = [
      { does: 'check-backup', ...fields, text: `check the files of backup ${id}, and that they fit` },
      ...(options.backup ? [BACK_UP] : []),
      { does: 'restore-data', ...fields, text: `load backup ${id} of ${backup.spec.name}` },
    ];
    const warnings = [
      options.flush ? 'all keys are deleted first' : 'keys that the backup has too are replaced; the others stay',
      ...(shortage === null ? [] : [`${shortage.text}, so keys will be ${shortage.evicts ? 'evicted' : 'refused'}`]),
    ];
    return this.complete('restore', cluster, unchanged(cluster), steps, warnings);
  }

  async undo(cluster: ClusterRecord, undo: Undo): Promise<Plan> {
    if (undo.onlyMissing && (undo.flushes || undo.ofRestore))
      throw new Problem('invalid', '--only-missing does not go with --flush or --of-restore');
    const { world } = this.platform;
    refuseDualWrite(await new Control(world.timers, cluster).view());
    const id = newSecret();
    const preview = await this.briefly(PREVIEW_MS_MAX, (_, signal) =>
      loadInProcess(
        world,
        { cluster, scratch: scratchOf(this.platform, id), undo, isPreview: true },
        signal,
        () => undefined,
      ),
    );
    const which = undo.onlyMissing ? 'missing keys' : 'keys';
    const keys = undo.pattern === null ? `all ${which}` : `the ${which} that match ${printable(undo.pattern)}`;
    const scope = [
      undo.databases && ` in database ${undo.databases.join(', ')}`,
      undo.ofRestore && ' that a restore has changed',
    ];
    const text = `bring ${keys}${scope.filter(Boolean).join('')} back to ${timeText(undo.atMs)}`;
    const steps: Step[] = [{ does: 'go-back', ...undo, ...(preview && { preview: id }), text }];
    const warnings = preview?.lines ?? ['there is no preview, because the history could not be read in time'];
    return this.complete('undo', cluster, unchanged(cluster), steps, warnings);
  }

  /** Much data take longer than a request may, which gives null. The task checks again, and without a limit. */
  private briefly<Result>(limitMs: number, check: (scratch: string, signal: AbortSignal) => Promise<Result>) {
    const { platform } = this;
    const control = new AbortController();
    const cancel = platform.world.timers.after(limitMs, () => control.abort());
    return check(scratchOf(platform, newSecret()), control.signal)
      .catch((error: unknown) => {
        if (error instanceof Problem) throw error;
        return null;
      })
      .finally(cancel);
  }

  delete(cluster: ClusterRecord, backsUp: boolean): Promise<Plan> {
    const steps = [...(backsUp ? [BACK_UP] : []), ...stepsOfDeletion(cluster.nodes)];
    return this.complete('delete', cluster, { ...unchanged(cluster), leaving: cluster.nodes }, steps);
  }

  /** @throws Problem plan-changed */
  requireValid({ added, before, generation, leaving: leavingIds, makingRoom, spec }: Plan): void {
    const refuse = (reason: string): never => {
      throw new Problem('plan-changed', `the plan no longer fits: ${reason}`, { hints: ['plan again'] });
    };
    const cluster = this.platform.store.get(CLUSTERS, spec.name);
    if ((cluster?.generation ?? 0) !== generation) refuse(`${spec.name} was changed meanwhile`);
    requireNoOrphan(this.platform, { spec, added });
    const nodes = cluster?.nodes ?? [];
    const leaving = nodes.filter(({ id }) => leavingIds.includes(id));
    const hosts = inventoryOf(this.platform);
    const cramped = outgrown(hosts, nodes, before ?? spec, spec).find((id) => !leavingIds.includes(id));
    if (cramped !== undefined) refuse(`the host of ${cramped} lacks memory now`);
    for (const { node } of added) {
      const host = hosts.find(({ name }) => name === node.host);
      if (host?.record.address !== node.address || host.zone !== node.zone) refuse(`${node.host} was changed`);
      else if (host.usedPorts.has(node.port)) refuse(`port ${node.port} of ${node.host} is taken now`);
    }
    const wanted = added.map(({ isMaster, node }) => ({ ...node, isMaster, pin: node.host }));
    try {
      requireFreeName(this.platform.store, spec);
      chooseHosts(this.platform, { spec, nodes, leaving, masters: [], wanted, avoid: [], makingRoom });
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      refuse(error.message);
    }
  }

  async complete(
    kind: Plan['kind'],
    cluster: ClusterRecord | null,
    request: HostRequest,
    steps: Step[],
    warnings: readonly string[] = [],
  ): Promise<Plan> {
    const { leaving, makingRoom, spec } = request;
    requireFreeName(this.platform.store, spec);
    const reserved = (): NodeRecord[] =>
      this.fresh().flatMap((plan) => (plan.spec.name === spec.name ? [] : plan.added.map(({ node }) => node)));
    const added = (await probePorts(this.platform, request, reserved))();
    const after = [...request.nodes.filter((node) => !leaving.includes(node)), ...added.map(({ node }) => node)];
    requireOnePort(spec, after, entrancePortOf(request));
    const risksOf = (nodes: readonly NodeRecord[]) =>
      nodes.length > 0 ? auditPlacement(this.platform, spec, nodes).risks : [];
    // A risk that the cluster has already is not a consequence of the plan.
    const known = risksOf(request.nodes);
    const risks = risksOf(after).filter((risk) => !known.includes(risk));
    const modes = steps.flatMap((step) =>
      step.does === 'set-mode' ? `database ${step.database}: ${step.from} -> ${step.to}` : [],
    );
    const contents = {
      kind,
      plannedAtMs: this.platform.world.clock.wallMs(),
      generation: cluster?.generation ?? 0,
      before: cluster?.spec ?? null,
      spec,
      changes: cluster === null ? [] : [...differencesOf(cluster.spec, spec), ...modes],
      added,
      leaving: leaving.map(({ id }) => id),
      ...(makingRoom && { makingRoom }),
      steps,
      warnings: [
        ...warnings,
        ...warningsOf({ before: cluster?.spec ?? null, spec, steps }, leaving),
        ...droppedNames(cluster?.spec ?? spec, spec),
        ...leaving.flatMap(({ host, id }) =>
          makingRoom?.includes(id) ? `${id} moves too, to make room on ${host}` : [],
        ),
        ...changedPort(request.nodes, spec, after),
        ...risks,
      ],
    };
    const plan = { id: hashOf(JSON.stringify(contents)).slice(0, 12), ...contents };
    this.kept.set(plan.id, { plan, madeMs: this.platform.world.clock.monotonicMs() });
    return plan;
  }

  private fresh(): Plan[] {
    for (const [id, { madeMs }] of this.kept)
      if (this.kept.size > KEPT_MAX || this.platform.world.clock.monotonicMs() - madeMs > KEEP_MS) this.kept.delete(id);
    return Array.from(this.kept.values(), ({ plan }) => plan);
  }

  private downOf(cluster: ClusterRecord): string[] {
    return activeNodesOf(cluster)
      .filter((node) => this.platform.agents.stateOf(node) !== 'running')
      .map(({ id }) => id);
  }

  /** @param exempt nodes that may be down */
  private requireRestartable(cluster: ClusterRecord, spec: ClusterSpec, exempt: readonly NodeRecord[]): void {
    const dispensable = [...exempt, ...nodesOf(cluster, 'mirror')];
    const down = this.downOf(cluster).find((id) => !dispensable.some((node) => node.id === id));
    if (down !== undefined) {
      const hints = [`restart or move ${down} first`];
      throw new Problem('refused', `${down} is down, so no other node may restart`, { hints });
    }
    const hosts = inventoryOf(this.platform).filter(({ name }) =>
      activeNodesOf(cluster).some(({ host }) => host === name),
    );
    const lacks = hosts.flatMap((host) => whyUnfit(host, spec, 'server') ?? []);
    if (lacks.length > 0) throw new Problem('refused', lacks.join('; '));
  }
}

function mastersOf(cluster: ClusterRecord, view: ClusterView): NodeRecord[] {
  const ids = view.groups.map(({ master }) => master?.id);
  return nodesOf(cluster, 'server').filter((node) => ids.includes(endpointOf(node)));
}

export function unchanged({ nodes, spec }: ClusterRecord): HostRequest {
  return { spec, nodes, leaving: [], masters: [], wanted: [], avoid: [] };
}

/** The fewest slots that must move so that each group that stays has its share. */
async function transfersOf(
  control: Control,
  view: ClusterView,
  shape: Shape,
  measures: SlotMeasures | null,
): Promise<SlotTransfer[]> {
  const { goneGroups, newGroups } = shape;
  if (newGroups.length + goneGroups.length === 0) return [];
  if ((await control.read('MOVE LIST')).left > 0)
    throw new Problem('conflict', 'slots are moving; wait for the end, or cancel the moves');
  const present = await control.read('GROUP LIST');
  const shares = [...present, ...newGroups.map((id) => ({ id, weight: DEFAULT_WEIGHT }))].map(({ id, weight }) => ({
    id: groupId(id),
    weight: goneGroups.includes(id) ? 0 : weight,
    slots: view.slotsOf(id),
  }));
  if (shares.every(({ weight }) => weight === 0)) throw new Problem('refused', 'all groups that stay have weight 0');
  const homes = new Set(view.databases.entries.flatMap(({ home }) => home ?? []));
  const sizes = measures === null ? [] : slotCounts(homes, measures.bytes, measures.load);
  const moves = planAroundHomes(shares, homes, sizes, planByCount);
  return batchesOf(moves, Array<number>(SLOT_COUNT).fill(0), SLOT_COUNT, Infinity).map(({ slots, source, target }) => ({
    slots: slotsText(slots),
    from: source,
    to: target,
  }));
}

function refuseDualWrite({ dualWrite }: ClusterView): void {
  if (dualWrite !== null)
    throw new Problem(
      'conflict',
      'a restore would change the other server of the import too; finish or cancel that first',
    );
}
