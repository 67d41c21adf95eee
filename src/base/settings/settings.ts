/**
 * Settings: the options of a server program, defined by a table that declares each of them once.
 *
 * Values come from the defaults, then a configuration file, then the command line, then clients (CONFIG SET). Code
 * reads `settings.values['timeout']`, whose type comes from the table, and registers with `onChange` to react to
 * changes. Code that needs a value for every command should keep its own copy, because this lookup is by name.
 *
 * A change by a client applies completely or not at all: all words are checked before the first value
 * changes, and listeners are called after all values have changed. Replies, and which of several
 * errors is reported, are as in Redis 7.
 */
import { CacheError } from '../errors';
import { globMatch, isGlob } from '../glob';
import { Refusal, type Scope, type Setting } from './kinds';
import { readSecretFile, secretFilesOf } from './secrets';
import { inRedisUnits } from './typed';

export type SettingsTable = Readonly<Record<string, Setting<unknown>>>;

export type SettingsValues<Table extends SettingsTable> = {
  readonly [Name in keyof Table]: Table[Name] extends Setting<infer Value> ? Value : never;
};

/**
 * Values that a program sets: typed, or as text in the format of the configuration file ("64mb"). A list of texts means
 * several lines of the file (`save: ['900 1', '60 10000']`).
 */
export type SettingsInput<Table extends SettingsTable> = {
  readonly [Name in keyof Table]?: SettingsValues<Table>[Name] | string | readonly string[];
};

/** The origin of a value. A value from 'default' replaces the table's default. */
export type SettingSource = 'default' | 'file' | 'line' | 'client';

/** Error text for an unknown name in CONFIG SET, and for an invalid line of a configuration file. */
export const BAD_DIRECTIVE = 'Bad directive or wrong number of arguments';

/** A name that a table lacks may be misspelt, or be meant for another daemon. Its value is a secret all the same. */
const LIKE_A_SECRET = /pass|secret|token|^(?:master|primary)(?:auth|user)$|^(?:user|rename-command)$/i;

interface Entry {
  readonly name: string;
  readonly setting: Setting<unknown>;
  readonly listeners: Set<(value: unknown, before: unknown) => void>;
  guard: ((value: unknown) => string | null) | null;
  plan: Plan | null;
  initial: unknown;
  source: SettingSource;
  /** The value as it was set. The one in use differs if the program has derived it, as for `maxmemory auto`. */
  given: unknown;
}

/** Checks values before they are set. Returns the reason to refuse them, or a function to call after they are set. */
type Plan = (proposed: Readonly<Record<string, unknown>>) => string | (() => void);

interface Change {
  readonly entry: Entry;
  readonly shownName: string;
  readonly text: string;
}

/** @publicMembers assign values names getText onChange table */
export class Settings<Table extends SettingsTable = SettingsTable> {
  /** The current values. This is always the same object. */
  readonly values: SettingsValues<Table>;
  private readonly store: Record<string, unknown> = {};
  /** Entries by lower-case name and alias, in the order of the table. */
  private readonly entries = new Map<string, Entry>();
  /** The same entries by further names, which are not listed. */
  private readonly unlisted = new Map<string, Entry>();
  /** For each secret that has been read from a file, the value of its `-file` setting. */
  private readonly readFiles = new Map<string, unknown>();

  constructor(readonly table: Table) {
    for (const [name, setting] of Object.entries(table)) {
      const entry: Entry = {
        name,
        setting,
        listeners: new Set(),
        guard: null,
        plan: null,
        initial: setting.initial,
        source: 'default',
        given: setting.initial,
      };
      this.entries.set(name, entry);
      if (setting.traits.alias !== undefined) this.entries.set(setting.traits.alias, entry);
      for (const newer of setting.traits.newerNames ?? []) this.unlisted.set(newer, entry);
      this.store[name] = setting.initial;
    }
    this.values = this.store as SettingsValues<Table>;
  }

  /** All names of settings, including aliases. */
  get names(): readonly string[] {
    return [...this.entries.keys()];
  }

  /** The name in the table for a name or alias in upper or lower case; null if there is no such setting. */
  canonicalName(name: string): string | null {
    return this.find(name)?.name ?? null;
  }

  /** The value as CONFIG GET shows it; null if there is no such setting. */
  getText(name: string): string | null {
    const entry = this.find(name);
    return entry === undefined ? null : entry.setting.format(this.store[entry.name]);
  }

  /** To whom a setting belongs; null if there is no such setting, or if it does not say. */
  scopeOf(name: string): Scope | null {
    return this.find(name)?.setting.scope ?? null;
  }

  /** The origin of the current value. */
  sourceOf(name: keyof Table & string): SettingSource {
    return this.entry(name).source;
  }

  /** The default value. */
  initialOf(name: keyof Table & string): unknown {
    return this.entry(name).initial;
  }

  /** Whether the value of this setting must not be shown in logs. An unknown setting is judged by its name. */
  isSensitive(name: string): boolean {
    const entry = this.find(name);
    return entry === undefined ? LIKE_A_SECRET.test(name) : entry.setting.traits.sensitive === true;
  }

  /** Names of settings that were changed although they have no effect. They deserve a warning at start. */
  inertInUse(): string[] {
    const names: string[] = [];
    for (const name of Object.keys(this.table)) {
      const { setting, initial, source } = this.entry(name);
      if (setting.traits.inert !== true || source === 'default') continue;
      if (setting.format(this.store[name]) !== setting.format(initial)) names.push(name);
    }
    return names;
  }

  /**
   * Sets one value from words, even if the setting is immutable or protected. Returns null, or the
   * reason in Redis' words, without "ERR".
   */
  set(name: string, words: readonly string[], source: SettingSource): string | null {
    const reason = this.setLine(name, words, source);
    if (reason !== null) return reason;
    try {
      this.readSecrets();
      return null;
    } catch (error) {
      return (error as CacheError).message;
    }
  }

  /** Like `set`, but reads no file of a secret, because a later line may still change `dir`. */
  setLine(name: string, words: readonly string[], source: SettingSource): string | null {
    const entry = this.find(name);
    if (entry === undefined) return BAD_DIRECTIVE;
    if (!entry.setting.takesWords && words.length !== 1) return 'wrong number of arguments';
    const repeated = entry.source === 'file' || entry.source === 'line';
    // One quoted word may contain several: `save "900 1"`.
    const given = entry.setting.takesWords && words.length === 1 && words[0] !== '' ? words[0].split(' ') : words;
    const value = parseTyped(entry.setting, given, this.store[entry.name], repeated);
    if (value instanceof Refusal) return value.reason;
    if (source === 'default') entry.initial = value;
    this.place(entry, value, source);
    return null;
  }

  /** Reads the files of secrets that were named since the last call. @throws CacheError BAD_SETTING */
  readSecrets(): void {
    for (const [name, path] of secretFilesOf(this.table, this.store)) {
      const option = `${name}-file`;
      if (this.readFiles.get(name) === this.store[option]) continue;
      const { given, setting } = this.entry(name);
      if (given !== '') throw new CacheError('BAD_SETTING', `${name} and ${option} are both set: use only one of them`);
      const value = setting.parse([readSecretFile(path, option)], '', false);
      if (value instanceof Refusal) throw new CacheError('BAD_SETTING', `${option} '${path}': ${value.reason}`);
      this.derive(name, value as SettingsValues<Table>[string]);
      this.readFiles.set(name, this.store[option]);
    }
  }

  /**
   * Sets values given by a program.
   * @throws CacheError BAD_SETTING if a setting does not exist or a value is invalid
   */
  assign(input: SettingsInput<Table>): void {
    for (const [name, value] of Object.entries(input)) {
      if (value === undefined) continue;
      const entry = this.entry(name);
      const isText = typeof (Array.isArray(value) ? value[0] : value) === 'string';
      const shown = isText ? [value].flat().join(' ') : entry.setting.format(value);
      let parsed = parseTyped(entry.setting, wordsOf(entry, shown), this.store[entry.name], false);
      // A list has the words of one line, or else several lines of a setting that a file may repeat, such as `user`.
      if (parsed instanceof Refusal && areLines(value))
        parsed = value.reduce<unknown>(
          (before, line, i) =>
            before instanceof Refusal ? before : parseTyped(entry.setting, wordsOf(entry, line), before, i > 0),
          this.store[entry.name],
        );
      if (parsed instanceof Refusal) throw new CacheError('BAD_SETTING', `setting '${name}': ${parsed.reason}`);
      this.place(entry, parsed, 'line');
    }
    this.readSecrets();
  }

  /**
   * CONFIG SET, with names and values alternating. Returns null if all were set; otherwise none was, and the
   * result is the error reply, including "ERR". `allowProtected`: this client may change protected settings.
   * `unlocked`: immutable settings whose change the caller applies itself.
   */
  change(pairs: readonly string[], allowProtected: boolean, unlocked: readonly string[] = []): string | null {
    if (pairs.length % 2 !== 0) return 'ERR syntax error';
    const changes: Change[] = [];
    const seen = new Set<string>();
    for (let i = 0; i < pairs.length; i += 2) {
      const shownName = pairs[i].toLowerCase();
      const entry = this.find(shownName);
      if (entry === undefined) {
        return `ERR Unknown option or number of arguments for CONFIG SET - '${pairs[i]}'`;
      }
      const { immutable = false, protected: isProtected = false } = entry.setting.traits;
      if (immutable && !unlocked.includes(entry.name)) return changeFailed(pairs[i], "can't set immutable config");
      if (isProtected && !allowProtected) return changeFailed(pairs[i], "can't set protected config");
      if (seen.has(shownName)) return changeFailed(pairs[i], 'duplicate parameter');
      seen.add(shownName);
      changes.push({ entry, shownName, text: pairs[i + 1] });
    }
    const values: unknown[] = [];
    for (const { entry, shownName, text } of changes) {
      const value = entry.setting.parse(wordsOf(entry, text), this.store[entry.name], false);
      if (value instanceof Refusal) return changeFailed(shownName, value.reason);
      values.push(value);
    }
    for (const [i, { entry, shownName }] of changes.entries()) {
      const reason = entry.guard === null ? null : entry.guard(values[i]);
      if (reason !== null) return changeFailed(shownName, reason);
    }
    const proposed = { ...this.store };
    changes.forEach(({ entry }, i) => (proposed[entry.name] = values[i]));
    const actions = new Map<Plan, () => void>();
    for (const { entry, shownName } of changes) {
      if (entry.plan === null || actions.has(entry.plan)) continue;
      const answer = entry.plan(proposed);
      if (typeof answer === 'string') return changeFailed(shownName, answer);
      actions.set(entry.plan, answer);
    }
    const before = changes.map(({ entry }) => this.store[entry.name]);
    changes.forEach(({ entry }, i) => {
      this.store[entry.name] = values[i];
      entry.given = values[i];
      entry.source = 'client';
    });
    for (const run of actions.values()) run();
    changes.forEach(({ entry }, i) => announce(entry, this.store[entry.name], before[i]));
    return null;
  }

  /**
   * CONFIG GET: the matching names with their values, each once. Patterns ignore case. A setting
   * requested by its exact name is returned under the name as the client wrote it. A secret that is set is left out.
   * @param isOwnPassword whether the client logs in with this password, so that it may see `requirepass`, as in Redis
   */
  match(patterns: readonly string[], isOwnPassword?: (password: string) => boolean): [name: string, text: string][] {
    const found = new Map<string, [string, string]>();
    const take = (name: string, entry: Entry): void => {
      const key = name.toLowerCase();
      if (found.has(key) || entry.setting.traits.hidden === true || this.readFiles.has(entry.name)) return;
      const text = entry.setting.format(this.store[entry.name]);
      const isSecret = 'isSecret' in entry.setting && text !== '';
      if (!isSecret || (key === 'requirepass' && isOwnPassword?.(text) === true)) found.set(key, [name, text]);
    };
    for (const pattern of patterns) {
      const bytes = Buffer.from(pattern);
      const exact = this.find(pattern);
      if (exact !== undefined) take(pattern, exact);
      if (!isGlob(bytes)) continue;
      for (const [name, entry] of this.entries) {
        const text = bytesOfName(name);
        if (globMatch(bytes, 0, bytes.length, text, 0, text.length, true)) take(name, entry);
      }
    }
    return [...found.values()];
  }

  /** Calls `listener` after each change of the value. Returns a function that removes the listener. */
  onChange<Name extends keyof Table & string>(
    name: Name,
    listener: (value: SettingsValues<Table>[Name], before: SettingsValues<Table>[Name]) => void,
  ): () => void {
    const { listeners } = this.entry(name);
    const untyped = listener as (value: unknown, before: unknown) => void;
    listeners.add(untyped);
    return () => void listeners.delete(untyped);
  }

  /**
   * Lets `guard` refuse changes by clients, for conditions outside the value itself (a directory must exist).
   * It runs before anything changes, and returns the reason or null. Each setting can have one guard.
   */
  guard<Name extends keyof Table & string>(
    name: Name,
    guard: (value: SettingsValues<Table>[Name]) => string | null,
  ): void {
    this.entry(name).guard = guard as (value: unknown) => string | null;
  }

  /**
   * Lets `plan` check these settings together whenever a client sets any of them, even to the same
   * value. It receives all values as they would be after the change. It returns the reason to refuse
   * them, or a function to call after they are set. Each setting can have one plan.
   */
  judgeTogether(
    names: readonly (keyof Table & string)[],
    plan: (proposed: SettingsValues<Table>) => string | (() => void),
  ): void {
    for (const name of names) this.entry(name).plan = plan as Plan;
  }

  /** Sets a value that the program has made itself, without a check. */
  replace<Name extends keyof Table & string>(name: Name, value: SettingsValues<Table>[Name]): void {
    this.place(this.entry(name), value, 'client');
  }

  /** Uses a value that follows from the given one. CONFIG REWRITE still writes the given one. */
  derive<Name extends keyof Table & string>(name: Name, value: SettingsValues<Table>[Name]): void {
    const before = this.store[name];
    this.store[name] = value;
    announce(this.entry(name), value, before);
  }

  /** The value as it was set, before any `derive`. */
  given<Name extends keyof Table & string>(name: Name): SettingsValues<Table>[Name] {
    return this.entry(name).given as SettingsValues<Table>[Name];
  }

  private find(name: string): Entry | undefined {
    const key = name.toLowerCase();
    return this.entries.get(key) ?? this.unlisted.get(key);
  }

  private entry(name: string): Entry {
    const entry = this.find(name);
    if (entry === undefined) throw new CacheError('BAD_SETTING', `there is no setting '${name}'`);
    return entry;
  }

  private place(entry: Entry, value: unknown, source: SettingSource): void {
    const before = this.store[entry.name];
    this.store[entry.name] = value;
    entry.given = value;
    entry.source = source;
    announce(entry, value, before);
  }
}

/** Splits one text like CONFIG SET: single blanks separate words, and quotes have no special meaning. */
function wordsOf({ setting }: Entry, text: string): string[] {
  return !setting.takesWords ? [text] : text === '' ? [] : text.split(' ');
}

/** Also accepts sizes such as `1.5gb`. CONFIG SET does not, because it answers as Redis does. */
function parseTyped(setting: Setting<unknown>, words: readonly string[], before: unknown, repeated: boolean): unknown {
  const value = setting.parse(words, before, repeated);
  return value instanceof Refusal ? setting.parse(words.map(inRedisUnits), before, repeated) : value;
}

function announce(entry: Entry, value: unknown, before: unknown): void {
  // Without the first test, each line of a setting whose lines add up would format all lines before it.
  if (entry.listeners.size === 0 || entry.setting.format(value) === entry.setting.format(before)) return;
  for (const listener of entry.listeners) listener(value, before);
}

export function changeFailed(name: string, reason: string): string {
  return `ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`;
}

/** One CONFIG GET may compare each name with a million patterns. */
const NAME_BYTES = new Map<string, Buffer>();

function bytesOfName(name: string): Buffer {
  const known = NAME_BYTES.get(name);
  if (known !== undefined) return known;
  const bytes = Buffer.from(name);
  NAME_BYTES.set(name, bytes);
  return bytes;
}

function areLines(value: unknown): value is string[] {
  return (
    Array.isArray(value) && value.length > 1 && value.every((each) => typeof each === 'string' && each.includes(' '))
  );
}
