/**
 * Which slot rules cover keys with braces (slots/rules.ts). A rule that may have placed keys keeps its meaning, so that
 * they are still found. Any other one covers braces, unless a node of an older version would place them differently.
 */
import {
  CLUSTER_CLIENTS_RULE,
  clusterCan,
  coveringBraces,
  JOB_QUEUE_RULES,
  NEW_CLUSTER_RULES,
  plainRule,
  type ClusterView,
} from '../../../slots';
import { oldServerBlocker } from '../databases/old-nodes';
import { whyRulesStay } from './cluster-clients';
import type { ConfigCommand } from './records';
import { refuse, type StateParts } from './state-parts';

const NOT_A_RULE = 'a slot rule is a prefix, a star and one more character, such as bull:*:';

/** @throws CacheError BAD_VIEW */
export function rulesSetBy(
  { level = 0, view }: StateParts,
  { added, rules }: Extract<ConfigCommand, { does: 'set-slot-rules' }>,
): readonly string[] {
  // The request may have come before the cluster had its name. An older leader puts any rule into the log.
  if (view.rules.hasClusterClients) refuse(whyRulesStay(view, rules)!);
  if (rules.includes(CLUSTER_CLIENTS_RULE)) refuse(NOT_A_RULE);
  // Before slots are assigned, the servers may have been added too recently to be identified.
  const oldServer = view.ranges().length === 0 ? '' : oldServerBlocker(view.groups);
  const mayCover = added === 'covering' && clusterCan({ level }, 'homes') && oldServer === '';
  return rules.map((rule) => {
    if (rule !== plainRule(rule)) {
      // An older leader puts any rule into the log, and then refuses it with these words.
      if (!clusterCan({ level }, 'homes')) refuse(NOT_A_RULE);
      return oldServer === '' || view.rules.texts.includes(rule) ? rule : refuse(oldServer);
    }
    if (added === undefined) return rule;
    return view.rules.texts.find((each) => plainRule(each) === rule) ?? (mayCover ? coveringBraces(rule) : rule);
  });
}

/** The view of a new cluster that gets its level. Its rules stay if they have placed keys, or an operator has set them. */
export function withNewClusterRules({ events, view }: StateParts): ClusterView {
  const isUntouched =
    String(view.rules.texts) === String(JOB_QUEUE_RULES) && !events.some(({ text }) => text.startsWith('SLOTS '));
  return isUntouched && view.ranges().length === 0 ? view.with({ rules: NEW_CLUSTER_RULES }) : view;
}
