/**
 * UserQuotas: gives a quota to each user that has keys of its own, whether it is a user of this node or of its cluster.
 *
 * A user's keys are those that it may write. If the patterns of several users match a key, it counts for:
 *
 *   1. users with a rule for their keys (`memory` or `when-full`) before others, so that a narrower login for a part of a team
 *      does not take keys out of the team's limit;
 *   2. of those, the users whose pattern has the longest text before its first wildcard.
 *
 * Users that are equal in both share the key. The pattern `*` has only the keys that no other pattern matches, so that its limit
 * cannot evict those of a small team. That reason is gone if its user refuses writes, and then its protection must cover them.
 */
import { sum } from '../../../base';
import { limitsKeys, User, type UserLimits } from '../../../parts/acl';
import { RANKS, type KeyPattern } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Quota } from './quota';

/** Beyond this, only the users with a rule for their keys are counted. */
const PATTERNS_MAX = 10_000;
/** It is above the length of any rule. */
const RANK_OF_RULES = 2 ** 21;

interface Entry {
  readonly quota: Quota;
  readonly patterns: readonly KeyPattern[];
}

export class UserQuotas {
  private entries = new Map<string, Entry>();
  private lines: readonly string[] = [];
  private clusterUsers: readonly User[] = [];
  private revision = -1;
  private isStarted = false;
  private isPlanned = false;

  constructor(private readonly node: DataNode) {}

  get all(): Quota[] {
    return Array.from(this.entries.values(), ({ quota }) => quota);
  }

  /** Must be called when the data are loaded. */
  start(): void {
    const { tasks, users, world } = this.node;
    const review = (): void => {
      this.isPlanned = false;
      this.review();
    };
    this.isStarted = true;
    // A file of commands may define thousands of users, one at a time.
    users.onChange = () => {
      if (!this.isPlanned) world.timers.endOfTurn(() => tasks.outsideScripts(review));
      this.isPlanned = true;
    };
    this.review();
  }

  /** Must be called after each new view. */
  review(): void {
    const { controlPlane, users } = this.node;
    const lines = controlPlane?.lastView?.users ?? [];
    const isSame = lines.length === this.lines.length && lines.every((line, i) => line === this.lines[i]);
    if (!this.isStarted || (isSame && users.revision === this.revision)) return;
    if (!isSame) this.clusterUsers = lines.map((line) => User.parse(line));
    this.lines = lines;
    this.revision = users.revision;
    const all = [...new Map([...users.all, ...this.clusterUsers].map((user) => [user.name, user])).values()];
    const isTooMany = sum(all, ({ ownPatterns }) => ownPatterns.length) > PATTERNS_MAX;
    const hasOwnKeys = ({ ownPatterns }: User): boolean => ownPatterns.length > 0 && !ownPatterns.includes('*');
    const owners = all.filter((user) => limitsKeys(user.limits) || (!isTooMany && hasOwnKeys(user)));
    if (owners.length + this.entries.size > 0) this.follow(owners);
  }

  private follow(owners: readonly User[]): void {
    const quotas = this.node.ensureQuotas();
    const { ledger } = quotas;
    const before = this.entries;
    const changed: KeyPattern[] = [];
    ledger.settle();
    this.entries = new Map();
    for (const { limits, name, ownPatterns } of owners) {
      const patterns = ownPatterns.map((text) => patternOf(text, limits));
      const former = before.get(name);
      const quota = former?.quota ?? quotas.open('user', name, patterns);
      before.delete(name);
      this.entries.set(name, { quota, patterns });
      quota.whenFull = limits.whenFull;
      quotas.setLimit(quota, limits.memory);
      if (JSON.stringify(patterns) === JSON.stringify(former?.patterns)) continue;
      changed.push(...patterns, ...(former?.patterns ?? []));
      if (former === undefined) continue;
      ledger.accounts.set(quota, patterns);
      ledger.countAnew(quota);
    }
    for (const { patterns, quota } of before.values()) {
      quotas.close(quota);
      changed.push(...patterns);
    }
    // A pattern that has come or gone may have taken keys from another user, or left it some.
    for (const { patterns, quota } of this.entries.values())
      if (quota.hasKeys || quota.isComplete || quota.recount !== null)
        if (patterns.some((own) => changed.some((other) => mayOverlap(own, other)))) ledger.countAnew(quota);
    if (changed.length > 0) ledger.countAnew(quotas.rest);
    quotas.nestCaches();
    this.node.periodicWork.hurry();
  }
}

function patternOf(text: string, limits: UserLimits): KeyPattern {
  const stem = /^[^*?[\\]*/.exec(text)![0];
  const rest = /^\*+$/.test(text.slice(stem.length)) ? null : text.slice(stem.length);
  const isFallback = stem === '' && rest === null && limits.whenFull !== 'refuse';
  return {
    stem,
    rest,
    rank: isFallback ? RANKS.FALLBACK : RANKS.FALLBACK + 1 + stem.length + (limitsKeys(limits) ? RANK_OF_RULES : 0),
  };
}

/** The other pattern matters only if it can win a key. */
function mayOverlap(own: KeyPattern, other: KeyPattern): boolean {
  return other.rank > own.rank && (own.stem.startsWith(other.stem) || other.stem.startsWith(own.stem));
}
