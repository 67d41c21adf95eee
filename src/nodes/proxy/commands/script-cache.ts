/**
 * ScriptCache: the scripts that clients have sent, so that the proxy can load them into a server that lacks them.
 * The one that was used longest ago is dropped first.
 */
import { createHash } from 'node:crypto';
import { stringOfBytes, ZERO } from '../../../base';
import type { CommandArguments, CommandSpec } from '../../../commands';
import type { Pipeline } from '../servers/pipeline';
import { isError } from '../servers/replies';
import { withGuard } from '../servers/script-guard';

const BYTES_MAX = 16 * 1024 * 1024;
const BYTES_PER_SCRIPT = 1024;
const DIGEST_LENGTH = 40;
const LOADED_MAX = 10_000;
const FLUSH = /flushall|flushdb|swapdb/i;

export function digestIn({ buffer, starts, ends }: CommandArguments, i: number): string {
  return ends[i] - starts[i] === DIGEST_LENGTH ? stringOfBytes(buffer, starts[i], ends[i]).toLowerCase() : '';
}

export class ScriptCache {
  private readonly bodies = new Map<string, Buffer>();
  /** The digest of each script with the guard that it has got last. */
  private readonly guarded = new WeakMap<Buffer, { readonly guard: Buffer; readonly digest: string }>();
  /** The digests of the scripts whose text names a flush or a swap. */
  private readonly flushing = new Set<string>();
  private bytes = 0;

  /** Learns the script of a command. Returns the script that it names by its digest, if that is known. */
  bodyFor({ name }: CommandSpec, args: CommandArguments): Buffer | undefined {
    const at = name === 'EVAL' || name === 'EVAL_RO' ? 1 : name === 'SCRIPT LOAD' ? 2 : 0;
    if (at > 0) this.add(args.buffer.subarray(args.starts[at], args.ends[at]));
    return name.startsWith('EVALSHA') ? this.use(digestIn(args, 1)) : undefined;
  }

  /**
   * Appends SCRIPT LOAD, once per connection. After a NOSCRIPT it would be too late: the next commands would have run.
   */
  load(digest: string, server: Pipeline): void {
    const body = this.use(digest);
    if (body === undefined || server.scripts.has(digest)) return;
    if (server.scripts.size >= LOADED_MAX) server.scripts.clear();
    server.scripts.add(digest);
    server.request(['SCRIPT', 'LOAD', body], (reply) => isError(reply) && server.scripts.delete(digest));
  }

  /** A guess, which needs `bodyFor` before it. Without the text, only a call that has no keys is suspected. */
  mayFlush({ name }: CommandSpec, args: CommandArguments): boolean {
    const { buffer, ends, starts } = args;
    const hasNoKeys = buffer[starts[2]] === ZERO;
    if (name.startsWith('FCALL')) return hasNoKeys;
    if (!name.startsWith('EVALSHA'))
      return this.flushing.size > 0 && FLUSH.test(stringOfBytes(buffer, starts[1], ends[1]));
    if (!hasNoKeys && this.flushing.size === 0) return false;
    const digest = digestIn(args, 1);
    return this.has(digest) ? this.flushing.has(digest) : hasNoKeys;
  }

  has(digest: string): boolean {
    return this.bodies.has(digest);
  }

  /** Learns a known script with a guard before it, and returns the digest of that. Null if the script is unknown. */
  guardedDigestOf(digest: string, guard: Buffer): string | null {
    const body = this.use(digest);
    if (body === undefined) return null;
    const known = this.guarded.get(body);
    if (known?.guard === guard && this.has(known.digest)) return known.digest;
    const added = this.add(withGuard(body, guard));
    if (added !== null) this.guarded.set(body, { guard, digest: added });
    return added;
  }

  clear(): void {
    this.bodies.clear();
    this.flushing.clear();
    this.bytes = 0;
  }

  private use(digest: string): Buffer | undefined {
    const body = this.bodies.get(digest);
    // The order matters only in a cache that is filling up.
    if (body !== undefined && this.bytes > BYTES_MAX / 2 && this.bodies.delete(digest)) this.bodies.set(digest, body);
    return body;
  }

  /** Returns its digest, or null if the script is too long to be kept. */
  add(body: Uint8Array): string | null {
    if (body.length > BYTES_MAX / 2) return null;
    const digest = createHash('sha1').update(body).digest('hex');
    if (this.use(digest) !== undefined) return digest;
    this.bodies.set(digest, Buffer.from(new Uint8Array(body).buffer));
    if (FLUSH.test(stringOfBytes(body, 0, body.length))) this.flushing.add(digest);
    this.bytes += body.length + BYTES_PER_SCRIPT;
    for (const [oldest, { length }] of this.bodies) {
      if (this.bytes <= BYTES_MAX) break;
      this.bodies.delete(oldest);
      this.flushing.delete(oldest);
      this.bytes -= length + BYTES_PER_SCRIPT;
    }
    return digest;
  }
}
