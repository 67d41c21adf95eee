/**
 * Tenant: adds a prefix to names and patterns, and takes it out of what a client gets back.
 */
import { escapeGlob } from '../../base';
import type { Reply } from '../../resp';

const CALLER_NAME = /^prefix:((?:[\da-f]{2})+)$/;
/** Keyspace events and invalidations have channels that no tenant can publish to. */
const OF_SERVER = /^__(?:key|subkey|redis__)/;
const KEYSPACE_HEAD = /^__keyspace@[^:]*:/;
const HEAD_BYTES_MAX = 64;

/** Proxies tell Sentinel clients of changes here. All tenants hear them, and no prefix may lead to them. */
export const SENTINEL_CHANNELS = ['+switch-master', '+slave', '+sentinel', '+sdown', '-sdown', '+odown'] as const;
/** node-redis subscribes to this pattern, which matches only two of those channels. */
export const NODE_REDIS_PATTERN = '[-+]sdown';

export class Tenant {
  readonly prefix: Buffer;
  /** The prefix with one character per byte, as the strings of Lua have. */
  readonly byteString: string;
  /** The pattern that matches the prefix and nothing else. */
  readonly pattern: Buffer;

  /** @param isTransparent see the option of `keyPrefix` */
  constructor(
    readonly text: string,
    readonly isTransparent: boolean,
  ) {
    this.prefix = Buffer.from(text);
    this.byteString = this.prefix.toString('latin1');
    this.pattern = Buffer.from(escapeGlob(text));
  }

  /** Returns null if this is not the name of a user in a `callerLine`. */
  static ofCaller(name: string): Tenant | null {
    const hex = CALLER_NAME.exec(name)?.[1];
    return hex === undefined ? null : new Tenant(Buffer.from(hex, 'hex').toString(), true);
  }

  /** Tells a data node the prefix in SLOTCACHE CALLER. To an older one this is a user without rights, so its scripts fail. */
  get callerLine(): string {
    return `\nuser prefix:${this.prefix.toString('hex')}`;
  }

  /** If the prefix has a hash tag, this key takes a script without keys to the group of the tenant. Else it is null. */
  get routingKey(): Buffer | null {
    return /^[^{]*\{[^}]+\}/.test(this.text) ? this.add(Buffer.from('\0slotcache-route')) : null;
  }

  readonly add = (name: Buffer): Buffer => Buffer.concat([this.prefix, name]);
  readonly addToPattern = (pattern: Buffer = Buffer.from('*')): Buffer => Buffer.concat([this.pattern, pattern]);
  readonly strip = (name: Reply): Reply => without(this.prefix, name);
  readonly stripAll = (names: Reply): Reply => (Array.isArray(names) ? names.map(this.strip) : names);
  readonly stripFirst = (reply: Reply): Reply =>
    Array.isArray(reply) ? reply.map((each, i) => (i === 0 ? this.strip(each) : each)) : reply;

  /** Some errors quote a key. */
  stripError(error: string): string {
    return error.replaceAll(`'${this.text}`, "'");
  }

  /** The name under which a channel or pattern is subscribed; null if this tenant would wait there in vain. */
  topicOf(name: Buffer, isPattern: boolean): Buffer | null {
    const prefix = isPattern ? this.pattern : this.prefix;
    const head = headOf(name);
    if (SENTINEL_CHANNELS.some((each) => each === head) || (isPattern && head === NODE_REDIS_PATTERN)) return name;
    if (!OF_SERVER.test(head)) return Buffer.concat([prefix, name]);
    if (!this.isTransparent || head.startsWith('__subkey')) return null;
    const at = KEYSPACE_HEAD.exec(head)?.[0].length;
    return at === undefined ? name : Buffer.concat([name.subarray(0, at), prefix, name.subarray(at)]);
  }

  /** Returns null for an event about the key of another tenant. */
  stripPush([type, first, ...rest]: readonly Reply[]): Reply[] | null {
    const kind = (type as Buffer).toString();
    if (kind === 'invalidate') return [type, this.stripAll(first)];
    const topic = this.stripTopic(first, kind.startsWith('p') ? this.pattern : this.prefix);
    if (!kind.endsWith('message')) return [type, topic, ...rest];
    const channel = (kind === 'pmessage' ? rest[0] : first) as Buffer;
    const message = this.stripMessage(channel, rest.at(-1)!);
    return message && (kind === 'pmessage' ? [type, topic, ...message] : [type, ...message]);
  }

  private stripMessage(channel: Buffer, content: Reply): Reply[] | null {
    const own = this.stripTopic(channel, this.prefix);
    const head = headOf(channel);
    if (own !== channel || !OF_SERVER.test(head)) return [own, content];
    if (head === '__redis__:invalidate') return [channel, this.stripAll(content)];
    const key = head.startsWith('__keyevent@') ? this.strip(content) : content;
    return key === content ? null : [channel, key];
  }

  private stripTopic(name: Reply, prefix: Buffer): Reply {
    const at = Buffer.isBuffer(name) ? KEYSPACE_HEAD.exec(headOf(name))?.[0].length : undefined;
    if (at === undefined) return without(prefix, name);
    const key = (name as Buffer).subarray(at);
    const own = without(prefix, key) as Buffer;
    return own === key ? name : Buffer.concat([(name as Buffer).subarray(0, at), own]);
  }
}

function headOf(channel: Buffer): string {
  return channel.toString('latin1', 0, HEAD_BYTES_MAX);
}

/** Returns the same object if the name does not have the prefix. */
function without(prefix: Buffer, name: Reply): Reply {
  return Buffer.isBuffer(name) && prefix.equals(name.subarray(0, prefix.length)) ? name.subarray(prefix.length) : name;
}
