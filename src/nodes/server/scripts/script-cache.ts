/**
 * ScriptCache: the compiled scripts of EVAL and SCRIPT LOAD.
 *
 * Those of SCRIPT LOAD stay until SCRIPT FLUSH. Of the others, the 500 that were used last stay, as in Redis 7.4:
 * a client that writes its data into the source would otherwise fill the heap. If they are long, fewer stay.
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
const RECENT_SLOTS = 1024;

interface Entry {
  readonly script: Script;
  readonly source: string;
  /** Null until the script is called by its SHA-1. */
  sha: Uint8Array | null;
  /** Its neighbours among the evictable entries, in the order of their last use. */
  older: Entry | null;
  newer: Entry | null;
  isEvictable: boolean;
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
  private readonly evictable = new UseOrder();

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
    this.evictable.touch(entry);
    return entry.script;
  }

  /** The script whose source is argument i. It is compiled if it is new. */
  load(args: CommandArguments, i: number, isKept: boolean): Script | string {
    if (args.ends[i] - args.starts[i] > SOURCE_BYTES_MAX) return SOURCE_TOO_LONG;
    const source = argumentString(args, i);
    const known = this.bySource.get(source);
    const entry = known ?? this.add(source);
    if (typeof entry === 'string') return entry;
    this.evictable.touch(entry);
    if (isKept) this.evictable.delete(entry);
    else if (known === undefined) while (this.hasTooMany) this.evictOldest();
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
    const entry = { script, source, sha: null, older: null, newer: null, isEvictable: false };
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

  private evictOldest(): void {
    this.evictions++;
    this.remove(this.evictable.oldest!);
  }

  private remove(entry: Entry): void {
    this.bySha.delete(entry.script.name);
    this.bySource.delete(entry.source);
    this.evictable.delete(entry);
    if (entry.sha !== null) this.recent[slotOf(entry.sha, 0)] = undefined;
    this.sourceBytes -= entry.source.length;
  }
}

/** The evictable entries. They are linked, because reordering a Set would allocate at each call of a script. */
class UseOrder {
  size = 0;
  sourceBytes = 0;
  oldest: Entry | null = null;
  private newest: Entry | null = null;

  add(entry: Entry): void {
    entry.isEvictable = true;
    this.link(this.newest, entry);
    this.link(entry, null);
    this.size++;
    this.sourceBytes += entry.source.length;
  }

  delete(entry: Entry): void {
    if (!entry.isEvictable) return;
    this.link(entry.older, entry.newer);
    entry.isEvictable = false;
    entry.older = entry.newer = null;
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
