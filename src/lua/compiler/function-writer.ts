/**
 * FunctionWriter: collects the JavaScript of one Lua function. `function(t) return t.x + n end` becomes, shortened:
 *
 *   const body1 = function* (u0, v0) {
 *     if ((t0 = getField(v0, "x", sites[0])) === PENDING) t0 = yield;
 *     if (typeof t0 === "number") t0 = t0 + u0; else …
 *     return t0;
 *   };
 *   const closure1 = (u0) => (v0) => enter(body1(u0, v0));
 *
 * `v` are locals, `u` upvalues, `t` temporaries. Upvalues are passed in, because making a generator function for each
 * closure would cost 2 µs. A variable that is both captured and assigned is in a box, `{ value }`.
 *
 * A short function without calls, loops and effects, such as a comparator, is also written as a *plain* function, which
 * needs no generator. If that meets a metamethod, it cancels the call and starts again as a generator.
 */
import { Site, type Origin } from '../runtime/site';
import { SHORT_STRING_MAX } from '../runtime/strings';
import type { FunctionBody, NodeOf, Variable } from '../syntax/tree';

/** Code without loops can pause after so many operations, because one on a long string can take milliseconds. */
const OPERATIONS_PER_PAUSE = 32;

export const NIL = 'void 0';

/** What the functions of a chunk share. */
export interface Chunk {
  readonly name: string;
  /** Whether its code reads the literals from an array: see templates.ts. */
  readonly isTemplate: boolean;
  readonly sites: Site[];
  readonly longStrings: string[];
  readonly functions: string[];
}

export class FunctionWriter {
  /** The number of temporaries in use. To release some, set it back. */
  temporaries = 0;
  private temporariesMax = 0;
  private labels = 0;
  private operations = 0;
  private readonly lines: string[] = [];
  /** Null if the function cannot be plain. */
  private plainLines: string[] | null = [];

  constructor(
    readonly chunk: Chunk,
    private readonly body: FunctionBody,
  ) {
    if (body.parameters.some(({ isAssigned }) => isAssigned)) this.needGenerator();
  }

  write(line: string): void {
    this.lines.push(line);
    this.plainLines?.push(line);
  }

  /** Writes an operation that may return PENDING. `shortcut` is an `if … else` for the cases that do not need it. */
  operation(target: string, code: string, shortcut = ''): void {
    const test = `${shortcut}if ((${target} = ${code}) === PENDING)`;
    this.lines.push(`${test} ${target} = yield;`);
    this.plainLines?.push(`${test} break plain;`);
    if (++this.operations % OPERATIONS_PER_PAUSE !== 0) return;
    this.needGenerator();
    this.write(`if (VM.steps < 0 && checkLimits(sites[${this.chunk.sites.length - 1}])) yield;`);
  }

  /** Writes an endless loop with a label for `break`. The pause is in an outer loop: see inference.ts. */
  loop(line: number, writeBody: (label: string) => void): void {
    const label = this.label();
    const head = this.lines.push('') - 1;
    this.needGenerator();
    writeBody(label);
    const steps = this.lines.length - head;
    this.lines[head] = `${label}: for (;;) { do {`;
    this.write(`} while ((VM.steps -= ${steps}) >= 0); if (checkLimits(${this.site(line)})) yield; }`);
  }

  /** The function has an effect that must not be repeated, or may take long. */
  needGenerator(): void {
    this.plainLines = null;
  }

  temporary(): string {
    this.temporariesMax = Math.max(this.temporariesMax, this.temporaries + 1);
    return `t${this.temporaries++}`;
  }

  label(): string {
    return `label${this.labels++}`;
  }

  site(
    line: number,
    first: Origin | null = null,
    second: Origin | null = null,
    kind: Site['kind'] = 'operator',
  ): string {
    return `sites[${this.chunk.sites.push(new Site(this.chunk.name, line, kind, first, second)) - 1}]`;
  }

  literal({ literal, value }: NodeOf<'constant'>): string {
    return this.chunk.isTemplate && literal !== undefined ? `literals[${literal}]` : this.constant(value);
  }

  /** The only way by which text of a script gets into the JavaScript. */
  constant(value: NodeOf<'constant'>['value']): string {
    if (value === undefined) return NIL;
    if (value === Infinity) return '1e999';
    if (typeof value !== 'string' || value.length <= SHORT_STRING_MAX) return JSON.stringify(value);
    return `longStrings[${this.chunk.longStrings.push(value) - 1}]`;
  }

  isUpvalue(variable: Variable): boolean {
    return this.body.upvalues.includes(variable);
  }

  /** The variable of JavaScript, which holds the value or its box. */
  storageOf(variable: Variable): string {
    return this.isUpvalue(variable) ? `u${this.body.upvalues.indexOf(variable)}` : `v${variable.slot}`;
  }

  valueOf(variable: Variable): string {
    return this.storageOf(variable) + (isBoxed(variable) ? '.value' : '');
  }

  initialize(variable: Variable, value: string): void {
    this.write(`${this.storageOf(variable)} = ${isBoxed(variable) ? `{ value: ${value} }` : value};`);
  }

  /** Adds the function to the chunk. Returns the name of the function that makes its closures from the upvalues. */
  finish(): string {
    const { body, chunk, lines, plainLines } = this;
    const id = chunk.functions.length;
    const upvalues = names('u', 0, body.upvalues.length);
    const fixed = names('v', 0, body.parameters.length);
    const takesVarargs = body.usesVarargs || body.legacyArguments !== null;
    const passed = [...upvalues, ...fixed, ...(takesVarargs ? ['varargs'] : [])].join();
    const parameters = [...fixed, ...(takesVarargs ? ['...varargs'] : [])].join();
    const locals = [...names('v', fixed.length, body.slots), ...names('t', 0, this.temporariesMax)];
    const declaration = locals.length === 0 ? '' : `var ${locals.join()};`;
    const codeOf = (statements: string[]): string => `{ ${declaration}\n${statements.join('\n')}\nreturn NO_RESULTS; }`;
    const isPlain = plainLines !== null && lines.length <= 2 * OPERATIONS_PER_PAUSE;
    const plain = isPlain ? `plain: ${codeOf(plainLines)} VM.unwound.pop();` : '';
    chunk.functions.push(
      `const body${id} = function* (${passed}) ${codeOf(lines)};\n` +
        `const closure${id} = (${upvalues.join()}) => (${parameters}) => ` +
        `{ ${plain} return enter(body${id}(${passed}), ${lines.length + 1}); };`,
    );
    return `closure${id}`;
  }
}

export function isBoxed({ isAssigned, isCaptured }: Variable): boolean {
  return isAssigned && isCaptured;
}

function names(prefix: string, start: number, end: number): string[] {
  return Array.from({ length: end - start }, (_, i) => `${prefix}${start + i}`);
}
