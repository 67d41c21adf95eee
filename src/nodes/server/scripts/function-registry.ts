/**
 * FunctionRegistry: the compiled libraries, and their functions by name.
 *
 * `persistence.functions` says which libraries exist. Files and the master change only that list, and the registry
 * follows it at its next use. A change by a client is checked first, and has no effect if it fails.
 */
import { decodeUtf8, HEAP, NameMap, NameSet } from '../../../base';
import type { ScriptHost } from './host';
import { libraryName, type Libraries } from './library-codes';
import type { Library, LibraryLoader } from './library-loader';
import type { Script } from './script';

/** How long the top level of a library may run. One that a server has accepted may need longer on this machine. */
const LOAD_MS_MAX = 500;
const RELOAD_MS_MAX = 5000;

export type RestorePolicy = 'append' | 'replace' | 'flush';

export class FunctionRegistry {
  private codes: Libraries = [];
  private compiled: readonly Library[] = [];
  private functions = new NameMap<string, Script>();
  private loader: LibraryLoader | null = null;

  constructor(
    private readonly node: Pick<ScriptHost, 'persistence' | 'world'>,
    private readonly newLoader: () => LibraryLoader,
  ) {}

  get libraries(): readonly Library[] {
    this.update();
    return this.compiled;
  }

  get functionCount(): number {
    this.update();
    return this.functions.size;
  }

  /** Names of functions ignore case. */
  find(name: string): Script | null {
    this.update();
    return this.functions.get(name) ?? this.functions.get(name.toLowerCase()) ?? null;
  }

  load(code: Uint8Array, replaces: boolean): Library | string {
    const library = this.compile(code, LOAD_MS_MAX, namesOf(replaces ? [] : this.libraries));
    return typeof library === 'string' ? library : (this.merge(this.libraries, [library]) ?? library);
  }

  /** Returns an error reply, or null. */
  restore(codes: Libraries, policy: RestorePolicy): string | null {
    const added: Library[] = [];
    const names = new NameSet();
    for (const code of codes) {
      const library = this.compile(code, LOAD_MS_MAX, names);
      if (typeof library === 'string') return library;
      added.push(library);
      names.add(library.name);
    }
    const present = namesOf(this.libraries);
    const existing = policy === 'append' ? added.find(({ name }) => present.has(name)) : undefined;
    if (existing !== undefined) return `ERR Library ${existing.name} already exists`;
    return this.merge(policy === 'flush' ? [] : this.libraries, added);
  }

  /** Returns whether the library existed. */
  delete(name: string): boolean {
    if (!namesOf(this.libraries).has(name)) return false;
    this.adopt(this.libraries.filter((library) => library.name !== name));
    return true;
  }

  flush(): void {
    this.adopt([]);
  }

  private compile(code: Uint8Array, timeoutMs: number, taken: NameSet): Library | string {
    return (this.loader ??= this.newLoader()).load(code, timeoutMs, (name) => taken.has(name));
  }

  /** Adds libraries in place of those with the same names. Returns an error reply, or null. */
  private merge(present: readonly Library[], added: readonly Library[]): string | null {
    const replaced = namesOf(added);
    const libraries = [...present.filter(({ name }) => !replaced.has(name)), ...added];
    const names = new NameSet();
    for (const [key, { name }] of functionsOf(libraries)) {
      if (names.has(key)) return `ERR Function ${name} already exists`;
      names.add(key);
    }
    this.adopt(libraries);
    return null;
  }

  private adopt(libraries: readonly Library[]): void {
    this.compiled = libraries;
    this.functions = new NameMap(functionsOf(libraries));
    this.codes = this.node.persistence.functions = libraries.map(({ code }) => code);
    HEAP.released();
  }

  private update(): void {
    const { functions: codes } = this.node.persistence;
    if (codes === this.codes) return;
    const known = new Map(this.compiled.map((library) => [library.code, library]));
    this.adopt(codes.map((code) => known.get(code) ?? this.compileStored(code)));
  }

  /** A library that fails here is kept without functions. */
  private compileStored(code: Uint8Array): Library {
    const library = this.compile(code, RELOAD_MS_MAX, new NameSet());
    if (typeof library !== 'string') return library;
    const name = libraryName(code) ?? '';
    const [shownName, reason] = [name, library].map((text) => JSON.stringify(decodeUtf8(text.slice(0, 200))));
    this.node.world.log('warning', `The library ${shownName} is kept, but its functions cannot be called: ${reason}`);
    return { name, code, functions: new Map() };
  }
}

function namesOf(libraries: readonly Library[]): NameSet {
  return new NameSet(libraries.map(({ name }) => name));
}

function functionsOf(libraries: readonly Library[]): [string, Script][] {
  return libraries.flatMap(({ functions }) => [...functions]);
}
