/**
 * The handlers on analyses. A result has the names of keys, so only an operator may read it.
 */
import { notFound, Problem } from '../../../operations';
import { analysisDocument, analysisOptions, compare, comparisonDocument } from '../../analysis';
import { CacheError } from '../../../base';
import { exported } from '../api/answers';
import type { Call, Handlers } from '../api/routes';
import type { Platform } from '../platform';
import type { Analyses } from './analyses';
import { Reading } from './reading';
import type { AnalysisDescription, AnalysisRecord, SlotSizes } from './records';

export function analysisHandlers({ world }: Platform, analyses: Analyses) {
  const find = (call: Call<'DELETE /analyses/{id}'>, id = call.params.id): AnalysisRecord => {
    const record = analyses.get(id);
    return record !== undefined && call.sees(record.business) ? record : notFound('analysis', id);
  };
  return {
    async 'POST /clusters/{cluster}/analyses'(call) {
      const { allowMaster, groups } = call.input;
      const { business, name } = call.cluster(call.params.cluster).spec;
      const options = withProblem('invalid', () => analysisOptions(call.input));
      const reading = new Reading(world, () => call.cluster(name), options, allowMaster);
      return analyses.add({ cluster: name, business, ...(await reading.plan(groups)), createdBy: call.by }, reading);
    },
    'GET /analyses': (call) => analyses.records().filter(({ business }) => call.sees(business)),
    'GET /analyses/{id}'(call) {
      const { format } = call.input;
      const record = find(call);
      const result = format === 'json' && record.state !== 'done' ? null : analyses.resultOf(record);
      const description: AnalysisDescription = { ...record, result };
      return exported(format, `analysis-${record.id}`, description, () => analysisDocument(result!, subjectOf(record)));
    },
    'GET /analyses/{id}/compare/{older}'(call) {
      const [newer, older] = [find(call), find(call, call.params.older)];
      const subject = subjectOf(newer);
      if (subject !== subjectOf(older))
        throw new Problem('refused', `one analysis is of ${subject}, and the other of ${subjectOf(older)}`);
      const comparison = withProblem('refused', () => compare(analyses.resultOf(newer), analyses.resultOf(older)));
      return exported(call.input.format, `growth-${newer.id}`, comparison, (data) => comparisonDocument(data, subject));
    },
    'POST /analyses/{id}/cancel': (call) => analyses.cancel(find(call).id),
    'DELETE /analyses/{id}'(call) {
      const record = find(call);
      analyses.delete(record.id);
      return record;
    },
    'GET /clusters/{cluster}/slot-sizes'(call): SlotSizes | null {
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
  } satisfies Partial<Handlers>;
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
