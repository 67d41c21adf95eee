/**
 * ScriptCache: the compiled scripts of EVAL and SCRIPT LOAD.
 *
 * Those of SCRIPT LOAD stay until SCRIPT FLUSH. Of the others, the 500 that were used last stay, as in Redis 7.4:
 * a client that writes its data into the source would otherwise fill the heap. If they are long, fewer stay.
 *
 * The scripts of tenants have a budget of their own, however they have come. The tenant that has most of it loses its oldest.
 */
import { HEAP, MIB, NameMap, sameBytes, widen } from '../../../base';
import { argumentString, type CommandArguments } from '../../../commands';
import type { Environment } from './environment';
import { sha1Of } from './redis-api';
import { compileScript, Script, SOURCE_BYTES_MAX, SOURCE_TOO_LONG } from './script';
import { scriptFlagsOf } from './shebang';

export const SHA_LENGTH = 40;
const EVICTABLE_MAX = 500;
const EVICTABLE_BYTES_MAX = 8 * MIB;
const TENANT_BYTES_MAX = 8 * MIB;
/** Even a short script takes about as much of the heap as so many bytes of source do. */
const TENANT_BYTES_PER_SCRIPT = 256;
/** In place of an owner, for scripts that several tenants have loaded. */
const SHARED = '';
const RECENT_SLOTS = 1024;

interface Entry {
  readonly script: Script;
  readonly source: string;
  /** Null until the script is called by its SHA-1. */
  sha: Uint8Array | null;
  /** Null if it stays. */
  order: UseOrder | null;
  /** Its neighbours in that order. */
  older: Entry | null;
  newer: Entry | null;
}

export class ScriptCache {
  sourceBytes = 0;
  evictions = 0;
  private environment: Environment | null = null;
  private readonly bySha = new Map<string, Entry>();
  /** Saves EVAL the SHA-1. */
  private readonly bySource = new NameMap<string, Entry>();
  /** By the first digits of the SHA-1. Saves EVALSHA making a string. */
  private readonly recent = Array.from({ length: RECENT_SLOTS }, (): Entry | undefined => undefined);
  private readonly evictable = new UseOrder(null);
  private readonly byOwner = new Map<string, UseOrder>();
  private tenantBytes = 0;

  constructor(private readonly newEnvironment: () => Environment) {}

  get size(): number {
    return this.bySha.size;
  }

  /** The script whose SHA-1 is argument i, in either case. */
  find(args: CommandArguments, i: number): Script | null {
    const start = args.starts[i];
    if (args.ends[i] - start !== SHA_LENGTH) return null;
    let entry = this.recent[slotOf(args.buffer, start)];
    if (entry === undefined || !sameBytes(entry.sha!, 0, args.buffer, start, SHA_LENGTH)) {
      entry = this.bySha.get(argumentString(args, i).toLowerCase());
      if (entry === undefined) return null;
      entry.sha ??= widen(Buffer.alloc(SHA_LENGTH, entry.script.name));
      this.recent[slotOf(entry.sha, 0)] = entry;
    }
    entry.order?.touch(entry);
    return entry.script;
  }

  /** The script whose source is argument i. It is compiled if it is new. @param owner a tenant */
  load(args: CommandArguments, i: number, isKept: boolean, owner?: string): Script | string {
    if (args.ends[i] - args.starts[i] > SOURCE_BYTES_MAX) return SOURCE_TOO_LONG;
    const source = argumentString(args, i);
    const known = this.bySource.get(source);
    const entry = known ?? this.add(source);
    if (typeof entry === 'string') return entry;
    entry.order?.touch(entry);
    if (owner !== undefined) this.giveTo(owner, entry);
    else if (isKept) this.release(entry);
    else if (known === undefined) while (this.hasTooMany) this.evictOldest(this.evictable);
    return entry.script;
  }

  /** The script must be in the cache. */
  sourceOf({ name }: Script): string {
    return this.bySha.get(name)!.source;
  }

  flush(): void {
    for (const entry of this.bySource.values()) this.remove(entry);
    this.environment = null;
    HEAP.released();
  }

  private add(source: string): Entry | string {
    const flags = scriptFlagsOf(source);
    if (typeof flags === 'string') return flags;
    const environment = (this.environment ??= this.newEnvironment());
    const main = compileScript(environment, source, '@user_script', 'ERR Error compiling script (new function): ');
    if (typeof main === 'string') return main;
    const script = new Script(sha1Of(source), environment, main, flags);
    const entry = { script, source, sha: null, order: null, older: null, newer: null };
    this.bySha.set(script.name, entry);
    this.bySource.set(source, entry);
    this.evictable.add(entry);
    this.sourceBytes += source.length;
    return entry;
  }

  private get hasTooMany(): boolean {
    const { size, sourceBytes } = this.evictable;
    return size > EVICTABLE_MAX || (size > 1 && sourceBytes > EVICTABLE_BYTES_MAX);
  }

  private giveTo(tenant: string, entry: Entry): void {
    const former = entry.order?.owner;
    if (former === undefined || former === tenant || former === SHARED) return;
    const owner = former === null ? tenant : SHARED;
    this.release(entry);
    if (!this.byOwner.has(owner)) this.byOwner.set(owner, new UseOrder(owner));
    this.byOwner.get(owner)!.add(entry);
    this.tenantBytes += entry.source.length + TENANT_BYTES_PER_SCRIPT;
    while (this.tenantBytes > TENANT_BYTES_MAX) {
      const largest = [...this.byOwner.values()].reduce((a, b) => (b.tenantBytes > a.tenantBytes ? b : a));
      if (largest.oldest === entry) return;
      this.evictOldest(largest);
    }
  }

  /** Takes an entry out of its order. */
  private release(entry: Entry): void {
    const { order } = entry;
    order?.delete(entry);
    if (order === null || order.owner === null) return;
    this.tenantBytes -= entry.source.length + TENANT_BYTES_PER_SCRIPT;
    if (order.size === 0) this.byOwner.delete(order.owner);
  }

  private evictOldest({ oldest }: UseOrder): void {
    this.evictions++;
    this.remove(oldest!);
  }

  private remove(entry: Entry): void {
    this.bySha.delete(entry.script.name);
    this.bySource.delete(entry.source);
    this.release(entry);
    if (entry.sha !== null) this.recent[slotOf(entry.sha, 0)] = undefined;
    this.sourceBytes -= entry.source.length;
  }
}

/** Evictable entries, in the order of their last use. They are linked, because reordering a Set would allocate at each call of a script. */
class UseOrder {
  size = 0;
  sourceBytes = 0;
  oldest: Entry | null = null;
  private newest: Entry | null = null;

  /** @param owner null for the scripts that are no tenant's */
  constructor(readonly owner: string | null) {}

  get tenantBytes(): number {
    return this.sourceBytes + this.size * TENANT_BYTES_PER_SCRIPT;
  }

  add(entry: Entry): void {
    entry.order = this;
    this.link(this.newest, entry);
    this.link(entry, null);
    this.size++;
    this.sourceBytes += entry.source.length;
  }

  delete(entry: Entry): void {
    this.link(entry.older, entry.newer);
    entry.order = entry.older = entry.newer = null;
    this.size--;
    this.sourceBytes -= entry.source.length;
  }

  touch(entry: Entry): void {
    if (entry.newer === null) return;
    this.delete(entry);
    this.add(entry);
  }

  private link(older: Entry | null, newer: Entry | null): void {
    if (older === null) this.oldest = newer;
    else older.newer = newer;
    if (newer === null) this.newest = older;
    else newer.older = older;
  }
}

function slotOf(sha: Uint8Array, start: number): number {
  return (((sha[start] * 31 + sha[start + 1]) * 31 + sha[start + 2]) * 31 + sha[start + 3]) % RECENT_SLOTS;
}
