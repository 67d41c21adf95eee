/**
 * The widest legal calls of a command, derived from its grammar. A call is large in one of these ways:
 *
 *   wide        A repeatable argument fills `size` words: with missing keys, with existing ones, or with one word.
 *   long names  A repeatable argument has many values of one length, at which V8 hashes a string by its length alone.
 *   long        One argument has 64 bytes for each unit of `size`.
 *   large       Collections and counts have the size. There is one such call for each option.
 *
 * The request and the reply of each call grow in proportion to `size`, so the work should too.
 */
import type { CommandSpec } from '../../../src/commands';
import { parseUsage, type Argument } from '../../../src/commands/grammar';
import { DATA_TYPES, type DataType, type Fixture, type Words } from './fixtures';
import { FREE_WORDS, hintsOf, VALUES, type Hints, type Value } from './vocabulary';

export interface CallOptions {
  /** The port of a server on 127.0.0.1 that the test has started. No call names another address. */
  readonly peerPort: number;
  /** Begins each key. A hash tag in it keeps the keys in one slot. */
  readonly keyPrefix: string;
}

export interface WidestCall {
  readonly spec: CommandSpec;
  readonly shape: Plan['shape'];
  readonly title: string;
  readonly before: readonly Words[];
  readonly after: readonly Words[];
  fixture(size: number): Fixture;
  /** The words have one character per byte. Throws if the usage has a word without a known value. */
  words(size: number): Words;
  /** Whether the call may get this error. Any other shows that it has not run. */
  allows(error: string): boolean;
}

interface Plan {
  readonly shape: 'wide' | 'long names' | 'long' | 'large';
  /** The arguments from the top of the grammar down to the one that the call is about. */
  readonly path: readonly Argument[];
  readonly data: 'missing' | 'existing' | 'same';
  readonly type: DataType;
  readonly values: Readonly<Record<string, Value>>;
}

const LONG_NAME_BYTES = 16_400;
const SIZE_PER_LONG_NAME = 32;
const LONG_BYTES_PER_SIZE = 64;
const ADDRESS_WORDS = /^(host|port|ip:port)$/;
const COUNTING_WORDS = /^num(keys|fields|ids|-vertices)$/;
const NOT_FOUND =
  /no such key|NOGROUP|key to exist|(key|Path) does not exist|key that doesn't exist|at the root|could not decode requested zset member/;

export function widestCalls(spec: CommandSpec, options: CallOptions): WidestCall[] {
  if (spec.container !== null) return [];
  const hints = hintsOf(spec);
  const items = hints.usage === undefined ? spec.items : parseUsage(hints.usage);
  const calls = [...plansOf(spec, items, hints)].map((plan) => new PlannedCall(spec, items, hints, plan, options));
  return [...new Map(calls.map((call) => [call.title, call])).values()];
}

function pathsIn(items: readonly Argument[]): Argument[][] {
  return items.flatMap((item) => [[item], ...pathsIn(item.parts).map((path) => [item, ...path])]);
}

const isFree = ({ kind, name, type }: Argument): boolean =>
  kind === 'value' && (type === 'key' || (type === 'string' && FREE_WORDS.has(name)));

function* plansOf(spec: CommandSpec, items: readonly Argument[], hints: Hints): Generator<Plan> {
  const paths = pathsIn(items).filter((path) => !hints.skipped?.includes(path.at(-1)!.token ?? ''));
  const types = hints.types ?? [DATA_TYPES.find((type) => type === spec.family) ?? 'string'];
  const hasKeys = paths.some((path) => path.at(-1)!.type === 'key');
  for (const values of [{}, ...(hints.otherValues ?? [])]) {
    for (const type of types) yield { shape: 'large', path: [], data: 'existing', type, values };
    for (const path of paths) yield { shape: 'large', path, data: 'existing', type: types[0], values };
    for (const path of paths.filter((each) => each.some(({ repeated }) => repeated))) {
      const plan = { path, type: types[0], values };
      if (hasKeys) yield { ...plan, shape: 'wide', data: 'existing' };
      yield { ...plan, shape: 'wide', data: 'same' };
      yield { ...plan, shape: 'wide', data: 'missing' };
      if (isName(path.at(-1)!)) yield { ...plan, shape: 'long names', data: 'missing' };
    }
  }
  for (const path of paths) {
    const { kind, name } = path.at(-1)!;
    if (kind === 'value' && !ADDRESS_WORDS.test(name) && !COUNTING_WORDS.test(name))
      yield { shape: 'long', path, data: 'existing', type: types[0], values: {} };
  }
}

function isName({ kind, name, type }: Argument): boolean {
  return kind === 'value' && /key|string|pattern/.test(type) && !ADDRESS_WORDS.test(name) && !/^(id|value)$/.test(name);
}

class PlannedCall implements WidestCall {
  readonly shape: Plan['shape'];
  readonly title: string;
  readonly before: readonly Words[];
  readonly after: readonly Words[];
  /** The optional arguments and the alternatives that the call has. */
  private readonly chosen: ReadonlySet<Argument>;
  private readonly tokens: Words;
  private readonly values: Readonly<Record<string, Value | undefined>>;
  private readonly keys: readonly Argument[];

  constructor(
    readonly spec: CommandSpec,
    private readonly items: readonly Argument[],
    private readonly hints: Hints,
    private readonly plan: Plan,
    private readonly options: CallOptions,
  ) {
    const paths = pathsIn(items);
    this.tokens = plan.path.flatMap(({ token }) => token ?? []);
    const needed = [...(hints.always ?? []), ...this.tokens.flatMap((token) => hints.needs?.[token] ?? [])];
    this.chosen = new Set([plan.path, ...paths.filter((path) => needed.includes(path.at(-1)!.token ?? ''))].flat());
    this.keys = paths.map((path) => path.at(-1)!).filter(({ type }) => type === 'key');
    const address = { host: '127.0.0.1', port: String(options.peerPort), 'ip:port': `127.0.0.1:${options.peerPort}` };
    const ofToken = hints.valuesWith?.[this.tokens.at(-1) ?? ''];
    this.values = { ...VALUES, ...hints.values, ...ofToken, ...plan.values, ...address };
    this.shape = plan.shape;
    this.before = hints.before ?? [];
    this.after = hints.after ?? [];
    const sample = this.write(10, plan.shape === 'long' ? 1 : 2).map((word) =>
      word.length > 500 ? '<long>' : word.replace(/[^ -~]/g, '?').slice(0, 24),
    );
    this.title = `${sample.join(' ')} (${plan.shape}, ${plan.data} ${plan.type})`;
  }

  fixture(size: number): Fixture {
    const { data, path, shape, type } = this.plan;
    const of = (keys: number, elements: number) => ({ type, keyPrefix: this.options.keyPrefix, keys, elements });
    if (this.hints.readsKeyspace === true) return of(shape === 'large' ? size : 1, 1);
    if (data === 'missing' || this.keys.length === 0) return of(0, 0);
    const repeatedPaths = pathsIn(this.items).filter((each) => each.some(({ repeated }) => repeated));
    const repeatsKeys = repeatedPaths.some((each) => each.at(-1)!.type === 'key');
    const keys = repeatsKeys || this.keys.some(({ name }) => name === 'key2') ? 2 : 1;
    // Filling a collection takes most of the time, so it is not done for each option of a short command.
    const isShort = this.spec.briefArgcMax > 2 && this.spec.declaration.isTimedByHandler !== true;
    if (shape === 'large' && isShort && this.tokens.length > 0) return of(keys, 2);
    if (shape === 'large') return of(keys, this.hints.elementsMax?.(size) ?? size);
    if (shape === 'long' || data === 'same' || path.at(-1)!.type === 'pattern') return of(keys, 1);
    return repeatsKeys ? of(this.repeatsAt(size), 1) : of(1, this.hints.wideElementsMax ?? size);
  }

  words(size: number): Words {
    return this.write(size, this.repeatsAt(size));
  }

  allows(error: string): boolean {
    const { data, path, shape } = this.plan;
    // Such a word has a form or a limit, so its refusal is right. It must still not end the server.
    if (shape.startsWith('long') && !isFree(path.at(-1)!)) return true;
    return (
      this.hints.refusal?.test(error) === true || ((data === 'missing' || shape === 'long') && NOT_FOUND.test(error))
    );
  }

  private repeatsAt(size: number): number {
    if (this.shape === 'long names') return Math.ceil(size / SIZE_PER_LONG_NAME);
    if (this.shape === 'long' || this.tokens.some((token) => this.hints.single?.includes(token))) return 1;
    if (this.shape === 'large') return 2;
    const once = this.write(size, 1).length;
    return 1 + Math.floor((size - once) / (this.write(size, 2).length - once));
  }

  /** All repeatable arguments are repeated equally often, because keys need as many weights or IDs. */
  private write(size: number, repeats: number): string[] {
    const words = this.spec.name.split(' ');
    const add = (item: Argument, outer: number): void => {
      if (item.optional && !this.chosen.has(item)) return;
      const parts =
        item.kind === 'choice' ? [item.parts.find((part) => this.chosen.has(part)) ?? item.parts[0]] : item.parts;
      const counts = COUNTING_WORDS.test(item.name);
      for (let n = 0; n < (item.repeated ? repeats : 1); n++) {
        const i = item.repeated && this.plan.data !== 'same' ? n : outer;
        if (item.token !== null && (n === 0 || item.repeatsToken)) words.push(item.token);
        if (counts) words.push(this.keys.every((key) => key.optional && !this.chosen.has(key)) ? '0' : String(repeats));
        else if (item.kind === 'value') words.push(this.lengthened(item, this.valueOf(item, i, size), size));
        for (const part of parts) add(part, i);
      }
    };
    for (const item of this.items) add(item, 0);
    return words;
  }

  private valueOf({ name, type, repeated }: Argument, i: number, size: number): string {
    if (type === 'key') {
      // MIGRATE takes either one key or a list.
      if (!repeated && this.tokens.includes('KEYS')) return '';
      return this.options.keyPrefix + (/^(de?st|new|store)/.test(name) ? 'to' : name === 'key2' ? 1 : i);
    }
    const value = this.values[name];
    if (value === undefined) throw new Error(`vocabulary.ts has no value for "${name}" of ${this.spec.name}`);
    return typeof value === 'string' ? value : value(i, size);
  }

  /** Long words differ only at their ends, so that each comparison must read them whole. */
  private lengthened(item: Argument, word: string, size: number): string {
    if (item !== this.plan.path.at(-1) || !this.shape.startsWith('long')) return word;
    const bytes = this.shape === 'long' ? size * LONG_BYTES_PER_SIZE : LONG_NAME_BYTES;
    const head = /^\D*/.exec(word)![0];
    return head + word.slice(head.length).padStart(bytes - head.length, '0');
  }
}
