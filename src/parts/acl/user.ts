/**
 * User: a name, passwords, selectors and limits. Sessions refer to the object, so a change applies to them at once.
 * Only the SHA-256 of a password is kept.
 *
 * Rules are applied to a copy, which is taken over only if all are valid. So no client ever sees half of a change.
 * Names, passwords and rules have one character per byte, because they need not be UTF-8.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { ascii, EMPTY_BUFFER } from '../../base';
import type { CommandArguments, CommandSpec } from '../../commands';
import { BAD_SYNTAX, isOneWord } from './command-rules';
import { limitsClients, NO_LIMITS, rulesOfLimits, withRule, type UserLimits } from './limits';
import { Selector, type Denial } from './selector';

/** A rule that was refused, and why. Without a reason, it opens a selector that is never closed. */
export interface RuleError {
  readonly rule: string;
  readonly reason: string | null;
}

/** The lists of a user while rules are applied to them. */
interface Lists {
  readonly hashes: Set<string>;
  readonly selectors: Selector[];
}

const BAD_HASH = 'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters';

export class User {
  isEnabled = false;
  acceptsAnyPassword = false;
  /** Whether no command needs a check. */
  isUnrestricted = false;
  /** Whether it may do all that a script can. */
  mayRunAnyScript = false;
  /** Whether `seesKey` is true of all keys. */
  seesAllKeys = false;
  /** Whether ClientLimits must see its commands. */
  limitsClients = false;
  limits: UserLimits = NO_LIMITS;
  /** The patterns of the keys that it may write. */
  ownPatterns: readonly string[] = [];
  passwordHashes: readonly string[] = [];
  /** The first one gets the rules that are not in parentheses. */
  selectors: readonly Selector[];
  /** This rule is only stored: payloads are always checked. */
  private payloadRule = 'sanitize-payload';

  /** @param hasAllChannels whether new selectors allow all channels (`acl-pubsub-default`) */
  constructor(
    readonly name: string,
    hasAllChannels = false,
  ) {
    this.selectors = [Selector.empty(hasAllChannels)];
  }

  static isValidName(name: string): boolean {
    return name !== '' && isOneWord(name);
  }

  /** A user who may do everything, without a password. */
  static unrestricted(name: string): User {
    const user = new User(name);
    user.change(['on', 'nopass', '~*', '&*', '+@all']);
    return user;
  }

  /** Reads the result of `toString`. If it has a rule that this version does not know, the user may do nothing. */
  static parse(line: string): User {
    const [, name = '', ...rules] = line.split(' ');
    const user = new User(name);
    user.change(rules);
    return user;
  }

  accepts(password: string): boolean {
    return this.acceptsHash(hashOf(password));
  }

  acceptsHash(givenHash: string): boolean {
    const given = ascii(givenHash);
    return (
      this.isEnabled &&
      (this.acceptsAnyPassword || this.passwordHashes.some((hash) => timingSafeEqual(ascii(hash), given)))
    );
  }

  allows(spec: CommandSpec, args: CommandArguments): boolean {
    return this.isUnrestricted || this.denialOf(spec, args) === null;
  }

  /**
   * Returns null if the user may run the command, and else the denial of the selector that came closest.
   * @param prefix that of the keys to which the caller confines FLUSHDB and the like
   */
  denialOf(spec: CommandSpec, args: CommandArguments, prefix?: Uint8Array): Denial | null {
    let closest: Denial | null = null;
    for (let i = 0; i < this.selectors.length; i++) {
      const denial = this.selectors[i].denialOf(spec, args, prefix);
      if (denial === null) return null;
      if (closest === null || denial.at > closest.at) closest = denial;
    }
    return closest;
  }

  /** Checks a command whose keys are known only when it runs, such as SORT with BY. */
  mayReadAllKeysWith(spec: CommandSpec, args: CommandArguments): boolean {
    return this.selectors.some((selector) => selector.mayReadAllKeys && selector.denialOf(spec, args) === null);
  }

  /** The patterns of its keys, if it must not read others. */
  get confiningPatterns(): string[] {
    const { isEnabled, selectors } = this;
    const isConfined = isEnabled && !selectors.some((each) => each.mayReadAllKeys);
    return isConfined ? selectors.flatMap((each) => each.keyPatterns) : [];
  }

  /** Whether the user may learn the name of this key, from KEYS, SCAN, an event or an invalidation. */
  seesKey(buffer: Uint8Array, start = 0, end = buffer.length): boolean {
    return this.seesAllKeys || this.selectors.some((selector) => selector.hasKey(buffer, start, end));
  }

  maySubscribe(name: string, isPattern: boolean): boolean {
    return this.selectors.some((selector) => selector.allowsChannel(ascii(name), 0, name.length, isPattern));
  }

  /** Applies all rules, or none. A selector may span several words. */
  change(words: readonly string[], hasAllChannels = false): RuleError | null {
    const draft: User = Object.assign(new User(this.name), this);
    const lists = { hashes: new Set(this.passwordHashes), selectors: this.selectors.map((each) => each.copy()) };
    for (let i = 0; i < words.length; i++) {
      const first = i;
      while (words[first].startsWith('(') && !words[i].endsWith(')')) {
        if (++i === words.length) return { rule: words[first], reason: null };
      }
      const rule = words.slice(first, i + 1).join(' ');
      const reason = rule === '' ? null : draft.apply(rule, lists, hasAllChannels);
      if (reason !== null) return { rule, reason };
    }
    draft.passwordHashes = [...lists.hashes];
    draft.selectors = lists.selectors;
    draft.isUnrestricted = draft.selectors.some(({ allowsAll }) => allowsAll);
    draft.mayRunAnyScript = draft.selectors.some(({ allowsAnyScript }) => allowsAnyScript);
    draft.seesAllKeys = draft.selectors.some((selector) => selector.covers(EMPTY_BUFFER, 0));
    draft.ownPatterns = [...new Set(draft.selectors.flatMap((each) => each.writablePatterns))];
    draft.limitsClients = limitsClients(draft.limits);
    Object.assign(this, draft);
    return null;
  }

  get flags(): string[] {
    return [this.isEnabled ? 'on' : 'off', ...(this.acceptsAnyPassword ? ['nopass'] : []), this.payloadRule];
  }

  /** The line of ACL LIST and of an ACL file. */
  toString(): string {
    const selectors = this.selectors.map((selector, i) => (i === 0 ? String(selector) : `(${selector})`));
    const hashes = this.passwordHashes.map((hash) => `#${hash}`);
    return ['user', this.name, ...this.flags, ...hashes, ...selectors, ...rulesOfLimits(this.limits)].join(' ');
  }

  private apply(rule: string, { hashes, selectors }: Lists, hasAllChannels: boolean): string | null {
    const word = rule.toLowerCase();
    if ('><#!'.includes(rule[0])) return this.changePassword(hashes, rule[0], rule.slice(1));
    if (rule[0] === '(') return this.addSelector(selectors, rule.slice(1, -1), Selector.empty(hasAllChannels));
    if (word === 'on' || word === 'off') {
      this.isEnabled = word === 'on';
    } else if (word === 'nopass' || word === 'resetpass') {
      this.acceptsAnyPassword = word === 'nopass';
      hashes.clear();
    } else if (word === 'sanitize-payload' || word === 'skip-sanitize-payload') {
      this.payloadRule = word;
    } else if (word === 'clearselectors') {
      selectors.length = 1;
    } else if (word === 'reset') {
      Object.assign(this, new User(this.name, hasAllChannels));
      hashes.clear();
      selectors.splice(0, selectors.length, this.selectors[0]);
    } else {
      const limits = withRule(this.limits, rule);
      if (limits === null) return selectors[0].apply(rule);
      if (typeof limits === 'string') return limits;
      this.limits = limits;
    }
    return null;
  }

  private changePassword(hashes: Set<string>, sign: string, text: string): string | null {
    const hash = sign === '>' || sign === '<' ? hashOf(text) : text;
    if (!/^[0-9a-f]{64}$/.test(hash)) return BAD_HASH;
    if (sign === '>' || sign === '#') hashes.add(hash);
    else if (!hashes.delete(hash)) return 'The password you are trying to remove from the user does not exist';
    this.acceptsAnyPassword = false;
    return null;
  }

  private addSelector(selectors: Selector[], rules: string, selector: Selector): string | null {
    for (const rule of rules.split(' ').filter(Boolean)) {
      // In a file, such a rule would close the selector.
      const reason = rule.endsWith(')') ? BAD_SYNTAX : selector.apply(rule);
      if (reason !== null) return reason;
    }
    selectors.push(selector);
    return null;
  }
}

export function hashOf(password: string): string {
  return createHash('sha256').update(password, 'latin1').digest('hex');
}
