/**
 * The operations on analyses. A result has the names of keys, so only an operator may read it.
 */
import * as v from 'valibot';
import { analysisDocument, analysisOptions, compare, comparisonDocument, DEPTH_MAX, TOP_MAX } from '../../analysis';
import { CacheError } from '../../base';
import { GROUP_ID_MAX, GROUPS_MAX } from '../../slots';
import { exported, FORMAT } from '../api/answers';
import { fields, wholeNumber } from '../api/inputs';
import { operation, type AnyOperation, type Call } from '../api/operation';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import type { Analyses } from './analyses';
import { Reading } from './reading';
import type { AnalysisDescription, AnalysisRecord, SlotSizes } from './records';

const GROUPS_MESSAGE = 'must be a list of one or more groups';
const REQUEST = fields({
  depth: v.optional(wholeNumber(1, DEPTH_MAX)),
  delimiters: v.optional(v.string('must be text')),
  top: v.optional(wholeNumber(1, TOP_MAX)),
  prefix: v.optional(v.string('must be text')),
  groups: v.optional(
    v.pipe(
      v.array(wholeNumber(0, GROUP_ID_MAX), GROUPS_MESSAGE),
      v.nonEmpty(GROUPS_MESSAGE),
      v.maxLength(GROUPS_MAX, GROUPS_MESSAGE),
    ),
  ),
  allowMaster: v.optional(v.boolean('must be true or false'), false),
});

export function analysisOperations({ world }: Platform, analyses: Analyses): AnyOperation[] {
  const find = (call: Call<unknown>, id = call.params.id): AnalysisRecord => {
    const record = analyses.get(id);
    return record !== undefined && call.sees(record.business) ? record : notFound('analysis', id);
  };
  return [
    operation({
      route: 'POST /clusters/{cluster}/analyses',
      role: 'operator',
      input: REQUEST,
      async run(call) {
        const { allowMaster, groups } = call.input;
        const { business, name } = call.cluster(call.params.cluster).spec;
        const options = withProblem('invalid', () => analysisOptions(call.input));
        const reading = new Reading(world, () => call.cluster(name), options, allowMaster);
        return analyses.add({ cluster: name, business, ...(await reading.plan(groups)), createdBy: call.by }, reading);
      },
    }),
    operation({
      route: 'GET /analyses',
      role: 'viewer',
      run: (call) => analyses.records().filter(({ business }) => call.sees(business)),
    }),
    operation({
      route: 'GET /analyses/{id}',
      role: 'operator',
      input: fields({ format: FORMAT }),
      run(call) {
        const { format } = call.input;
        const record = find(call);
        const result = format === 'json' && record.state !== 'done' ? null : analyses.resultOf(record);
        const description: AnalysisDescription = { ...record, result };
        return exported(format, `analysis-${record.id}`, description, () =>
          analysisDocument(result!, subjectOf(record)),
        );
      },
    }),
    operation({
      route: 'GET /analyses/{id}/compare/{older}',
      role: 'operator',
      input: fields({ format: FORMAT }),
      run(call) {
        const [newer, older] = [find(call), find(call, call.params.older)];
        const subject = subjectOf(newer);
        if (subject !== subjectOf(older))
          throw new Problem('refused', `one analysis is of ${subject}, and the other of ${subjectOf(older)}`);
        const comparison = withProblem('refused', () => compare(analyses.resultOf(newer), analyses.resultOf(older)));
        return exported(call.input.format, `growth-${newer.id}`, comparison, (data) =>
          comparisonDocument(data, subject),
        );
      },
    }),
    operation({ route: 'POST /analyses/{id}/cancel', role: 'operator', run: (call) => analyses.cancel(find(call).id) }),
    operation({
      route: 'DELETE /analyses/{id}',
      role: 'operator',
      run(call) {
        const record = find(call);
        analyses.delete(record.id);
        return record;
      },
    }),
    operation({
      route: 'GET /clusters/{cluster}/slot-sizes',
      role: 'viewer',
      run(call): SlotSizes | null {
        const { createdAtMs, spec } = call.cluster(call.params.cluster);
        // A deleted cluster may have had the same name.
        const records = analyses
          .records()
          .filter((each) => each.cluster === spec.name && each.createdAtMs >= createdAtMs);
        const newest = records.find(({ isPartial, state }) => state === 'done' && !isPartial);
        return newest === undefined
          ? null
          : { analysis: newest.id, atMs: newest.endedAtMs, ...analyses.resultOf(newest).slots };
      },
    }),
  ];
}

function subjectOf({ cluster, groups, isPartial }: AnalysisRecord): string {
  return isPartial ? `${cluster}, group${groups.length === 1 ? '' : 's'} ${groups.join(', ')}` : cluster;
}

/** Otherwise the API would take a CacheError for the failure of a node. */
function withProblem<Value>(code: 'invalid' | 'refused', work: () => Value): Value {
  try {
    return work();
  } catch (error) {
    throw error instanceof CacheError ? new Problem(code, error.message) : error;
  }
}
