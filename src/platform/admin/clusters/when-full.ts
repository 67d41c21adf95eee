/**
 * What a cluster does when its memory is full. The field `when-full` chooses the directive `maxmemory-policy`, so that
 * nobody needs to know the policies. A user who names a policy has also answered the question.
 */
import { Problem } from '../../../operations';
import { evicts, type ClusterSpec } from './records';

const POLICY = 'maxmemory-policy';
const POLICIES = { evict: 'allkeys-s3fifo', refuse: 'noeviction' } as const;

/**
 * Makes the field and the directive agree.
 * @param spec `given` with the values that it leaves out
 * @throws Problem invalid
 */
export function withPolicy(spec: ClusterSpec, given: Partial<ClusterSpec>): ClusterSpec {
  const wanted = spec['when-full'];
  const actual = evicts(spec) ? 'evict' : 'refuse';
  if (wanted === undefined || wanted === actual) return spec;
  if (given.settings?.[POLICY] === undefined)
    return { ...spec, settings: { ...spec.settings, [POLICY]: POLICIES[wanted] } };
  if (given['when-full'] === undefined) return { ...spec, 'when-full': actual };
  throw new Problem('invalid', `when-full: '${wanted}' contradicts the ${POLICY} ${given.settings[POLICY]}`);
}

/** Completes "When it is full, it …". */
export function whenFullText(spec: ClusterSpec): string {
  if (!evicts(spec)) return 'refuses writes';
  const policy = spec.settings[POLICY];
  return /^volatile/i.test(policy)
    ? `evicts keys that expire (${policy}), and then refuses writes`
    : `evicts keys (${policy})`;
}
