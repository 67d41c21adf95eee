/**
 * Reviews: what an action would do, and the request that does exactly that.
 */
import type { ComponentChildren } from 'preact';
import type {
  AdoptionDescription,
  BlastRadius,
  DrillRecord,
  PreviewedPlan,
  RebalancePlanReply,
} from '../../src/platform/admin';
import { api, drillStart, rebalanceStart, type ApiRequest } from '../../src/platform/api';
import { bytesText, countText, durationText } from '../../src/parts/documents';
import type { Action, Values } from '../actions/action';
import { runPlan } from '../actions/clusters';
import { DRILL_KINDS } from '../actions/insight';
import { path } from '../core/paths';
import { slotCount } from '../core/slots';
import { withChosenZone } from '../core/time';
import { capitalized, counted, distinct, sentence, sum } from '../core/words';
import { Advice } from '../parts/advice';
import { Facts } from '../parts/layout';
import { Notice } from '../parts/states';
import { Table } from '../parts/table';
import { PlanView } from './plan-view';

export interface Review {
  readonly view: ComponentChildren;
  /** Null if there is nothing to do. */
  readonly request: ApiRequest | null;
  readonly button: string;
  readonly isWide?: boolean;
  readonly next?: Action['next'];
}

type ReviewOf = (answer: never, sent: ApiRequest, values: Values) => Review;

export const REVIEWS: Readonly<Record<NonNullable<Action['review']>, ReviewOf>> = {
  plan: (plan: PreviewedPlan) => ({
    view: <PlanView plan={plan} />,
    request: plan.steps.length === 0 ? null : runPlan.request({ plan: plan.id }),
    button: planButton(plan),
    isWide: plan.steps.length > 0,
    next: runPlan.next,
  }),
  change: (texts: string[], dryRun, { at }) => ({
    // The preview of an undo quotes keys, so nothing in it becomes a button.
    view: texts
      .flatMap((text) => text.split('\n'))
      .map((line) => (
        <p>{at === undefined ? <Advice of={sentence(line)} /> : capitalized(withChosenZone(line.trim()))}</p>
      )),
    request: { ...dryRun, body: { ...dryRun.body, dryRun: false } },
    button: 'Do it',
  }),
  drill: (radius: BlastRadius, dryRun) => ({
    view: <RadiusView of={radius} />,
    request: drillStart(dryRun, radius.nodes),
    next: ({ id }: DrillRecord) => path`#/drills/${id}`,
    button: `Hit ${counted(radius.nodes.length, 'node')}`,
  }),
  adoption: (found: AdoptionDescription, _, { cluster }) => ({
    view: <AdoptionView of={found} />,
    request: api('POST /orphans/{cluster}/adopt', { cluster, force: found.objections.length > 0 }),
    next: () => path`#/clusters/${cluster}`,
    button: found.objections.length > 0 ? 'Adopt despite the objections' : `Adopt ${cluster}`,
  }),
  rebalance: ({ reply: plan }: { reply: RebalancePlanReply }, _, { cluster }) => ({
    view: plan.moves.length === 0 ? <p>Each group has its share already.</p> : <RebalanceView of={plan} />,
    request:
      plan.moves.length === 0
        ? null
        : api('POST /clusters/{cluster}/control', { cluster, words: rebalanceStart([plan.basis, plan.plan], {}) }),
    button: `Move ${counted(
      sum(plan.moves, ({ slots }) => slotCount(slots)),
      'slot',
    )} with ${bytesText(sum(plan.moves, ({ bytes }) => bytes))}`,
  }),
};

export function planButton({ added, kind, spec, steps }: PreviewedPlan): string {
  if (kind === 'delete') return `Delete ${spec.name}`;
  if (kind !== 'create') return `Run ${counted(steps.length, 'step')}`;
  return `Create ${counted(added.length, 'node')} on ${counted(distinct(added.map(({ node }) => node.host)).length, 'host')}`;
}

function RadiusView({ of: { hosts, kind, nodes, targetMs, warnings } }: { of: BlastRadius }) {
  return (
    <>
      <Facts
        of={{
          Failure: DRILL_KINDS[kind],
          Nodes: nodes.join(', '),
          Hosts: hosts.join(', '),
          Target: `service within ${durationText(targetMs)}`,
        }}
      />
      {warnings.map((warning) => (
        <Notice tone="warning" title="Warning">
          {sentence(warning)}
        </Notice>
      ))}
    </>
  );
}

function AdoptionView({ of: { nodes, objections, source, spec, warnings } }: { of: AdoptionDescription }) {
  return (
    <>
      <Facts
        of={{
          Size: `${spec.groups} × ${bytesText(spec.maxmemory)}`,
          Business: spec.business,
          Nodes: `${nodes.length}, none of which restarts`,
          Hosts: distinct(nodes.map(({ host }) => host))
            .sort()
            .join(', '),
          Record: source === 'copy' ? 'as its hosts have kept it' : 'rebuilt from its nodes',
        }}
      />
      {objections.map((text) => (
        <Notice tone="critical" title="Objection">
          {sentence(text)}
        </Notice>
      ))}
      {warnings.map((text) => (
        <Notice tone="warning" title="Warning">
          <Advice of={sentence(text)} />
        </Notice>
      ))}
    </>
  );
}

function RebalanceView({ of: { groups } }: { of: RebalancePlanReply }) {
  const change = (title: string, name: 'slots' | 'bytes' | 'load', textOf: (value: number) => string) => ({
    title,
    unit: 'count' as const,
    value: (group: (typeof groups)[number]) => group[name],
    show: (group: (typeof groups)[number]) => (
      <>
        {textOf(group[name])} → <b>{textOf(group[`${name}-after`])}</b>
      </>
    ),
  });
  const columns = [
    change('Slots', 'slots', countText),
    change('Memory', 'bytes', bytesText),
    change('Load', 'load', countText),
  ];
  return (
    <Table
      name="groups after the rebalance"
      isPlain
      rows={groups}
      columns={[{ title: 'Group', value: ({ id }) => id }, ...columns]}
    />
  );
}
