/**
 * Which slot rules cover keys with braces (slots/rules.ts). A rule that may have placed keys keeps its meaning, so that
 * they are still found. Any other one covers braces, unless a cache-server has not answered yet.
 */
import {
  CLUSTER_CLIENTS_RULE,
  clusterCan,
  coveringBraces,
  isCacheServer,
  JOB_QUEUE_RULES,
  NEW_CLUSTER_RULES,
  plainRule,
  type ClusterView,
  type Group,
} from '../../../slots';
import { whyRulesStay } from './cluster-clients';
import type { ConfigCommand } from './records';
import { refuse, type StateParts } from './state-parts';

const NOT_A_RULE = 'a slot rule is a prefix, a star and one more character, such as bull:*:';

/**
 * Names a cache-server of these groups that has no node id yet; else ''. The nodes of 0.1.0 had none and placed keys in
 * another way, so stored logs have commands that were refused for this reason.
 */
export function unidentifiedBlocker(groups: readonly Group[]): string {
  const members = groups.flatMap((group) => (group.engine === 'slotcache' ? group.members : []));
  const unknown = members.find((member) => !isCacheServer(member));
  return unknown ? `the cache-server ${unknown.id} has not answered yet; start or remove it` : '';
}

/** @throws CacheError BAD_VIEW */
export function rulesSetBy(
  { level = 0, view }: StateParts,
  { added, rules }: Extract<ConfigCommand, { does: 'set-slot-rules' }>,
): readonly string[] {
  // The request may have come before the cluster had its name. A leader of 0.1.0 put any rule into the log.
  if (view.rules.hasClusterClients) refuse(whyRulesStay(view, rules)!);
  if (rules.includes(CLUSTER_CLIENTS_RULE)) refuse(NOT_A_RULE);
  // Before slots are assigned, the servers may have been added too recently to be identified.
  const unidentified = view.ranges().length === 0 ? '' : unidentifiedBlocker(view.groups);
  const mayCover = added === 'covering' && clusterCan({ level }, 'homes') && unidentified === '';
  return rules.map((rule) => {
    if (rule !== plainRule(rule)) {
      // A leader of 0.1.0 put any rule into the log, and then refused it with these words.
      if (!clusterCan({ level }, 'homes')) refuse(NOT_A_RULE);
      return unidentified === '' || view.rules.texts.includes(rule) ? rule : refuse(unidentified);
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
