/**
 * TenantList: the tenants that one `keyPrefix` has seen. It refuses a prefix that begins with another one, or the reverse,
 * because the tenant with the shorter one would see the keys of both.
 */
import { SENTINEL_CHANNELS, Tenant } from '../../../../parts/tenants';
import { ReplyError } from '../../../../resp';
import type { Owner } from '../tenants/limits';

/** Prefixes that never recur must not fill the memory, so the list starts anew at this length. */
const TENANTS_MAX = 100_000;

export class TenantList {
  private readonly byText = new Map<string, Tenant & Owner>();
  /** No text here begins with another. So only the neighbours of a new one can overlap with it. */
  private readonly sorted: string[] = [];

  constructor(
    private readonly isTransparent: boolean,
    private readonly limitsOf: Owner['limitsOf'],
  ) {}

  /** @throws ReplyError, TypeError */
  tenantOf(text: string, user: string): Tenant & Owner {
    return this.byText.get(text) ?? this.add(text, user);
  }

  private add(text: string, user: string): Tenant & Owner {
    const { byText, isTransparent, sorted } = this;
    if (typeof text !== 'string' || text === '')
      throw new TypeError(
        'the function of keyPrefix() has returned no prefix; it must return a text or null, and no promise',
      );
    if (sorted.length === TENANTS_MAX) {
      sorted.length = 0;
      byText.clear();
    }
    const at = this.placeOf(text);
    const overlaps = sorted[at]?.startsWith(text) || (at > 0 && text.startsWith(sorted[at - 1]));
    if (
      overlaps ||
      SENTINEL_CHANNELS.some((each) => each.startsWith(text)) ||
      (isTransparent && mayOverlap(text, user))
    )
      throw new ReplyError(
        `NOPERM the prefix of this tenant ${overlaps ? 'overlaps' : 'could overlap'} with that of another; each prefix must end with a mark that no name contains`,
      );
    sorted.splice(at, 0, text);
    byText.set(text, Object.assign(new Tenant(text, isTransparent), { limitsOf: this.limitsOf }));
    return byText.get(text)!;
  }

  private placeOf(text: string): number {
    let low = 0;
    for (let high = this.sorted.length; low < high;) {
      const middle = (low + high) >>> 1;
      if (this.sorted[middle] < text) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/**
 * Other gateways and earlier runs are not in the list. So a name is also refused if it contains what follows it in its prefix,
 * as `acme:eu` does in `acme:eu:`. Such a tenant then never stores a key that `acme` could see.
 */
function mayOverlap(text: string, user: string): boolean {
  const at = text.lastIndexOf(user);
  return text.startsWith('__') || (at >= 0 && user.includes(text.slice(at + user.length)));
}
