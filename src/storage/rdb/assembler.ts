/**
 * Builds small WebAssembly modules from instructions, for the loops over bytes that JavaScript runs several times
 * slower (crc64-machine.ts, lzf-machine.ts).
 *
 * The encoding is that of the WebAssembly core specification 1.0, section 5. Code is represented as nested arrays,
 * which show its structure, and is flattened at the end. Operands come before their instruction, because WebAssembly
 * is a stack machine. Blocks and loops have names; the depth of a branch is computed from them.
 */

export type Code = (number | Code | Scope | Label)[];
/** Code that leaves one 32-bit integer on the stack, or such an integer. */
export type Value = Code | number;

interface Scope {
  readonly name: string;
  readonly body: Code;
}

interface Label {
  readonly target: string;
}

/** A function of a module. Its locals are numbered in this order: parameters, 32-bit locals, 64-bit locals. */
export interface Routine {
  /** Number of parameters, all 32-bit integers. */
  readonly parameters: number;
  readonly locals32: number;
  readonly locals64: number;
  /** Whether the function returns a 32-bit integer. */
  readonly hasResult: boolean;
  readonly body: Code;
}

export interface Instance {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly functions: readonly ((...values: number[]) => number)[];
}

/** The used part of the global `WebAssembly`. Its types are only available together with those for browsers. */
interface Loader {
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object) => {
    readonly exports: { m: Instance['memory'] } & Record<number, Instance['functions'][number]>;
  };
}

export const PAGE_BYTES = 65_536;

const INT32 = 0x7f;
const INT64 = 0x7e;
const NO_VALUE = 0x40;
const END = 0x0b;
const ZERO = 48;
const LETTER_M = 109;

export const int32 = (value: number): Code => [0x41, signed(value)];
export const int64 = (value: number): Code => [0x42, signed(value)];
export const get = (local: number): Code => [0x20, local];
/** Assigns to a local, which is given as the result of `get`. */
export const set = (local: Code, value: Value): Code => [operand(value), 0x21, local[1]];

const binary =
  (opcode: number) =>
  (a: Value, b: Value): Code => [operand(a), operand(b), opcode];

/** Operations on 32-bit integers. Comparisons are signed. */
export const [equal, unequal, less, greater, atMost, atLeast] = [0x46, 0x47, 0x48, 0x4a, 0x4c, 0x4e].map(binary);
export const [add, subtract, multiply] = [0x6a, 0x6b, 0x6c].map(binary);
export const [and, or, xor, shiftLeft, shiftRight] = [0x71, 0x72, 0x73, 0x74, 0x76].map(binary);
export const increase = (local: Code, by: Value): Code => set(local, add(local, by));

/** Operations on 64-bit integers. */
export const [xor64, shiftRight64] = [0x85, 0x88].map(binary);
export const trailingZeros64 = (value: Code): Code => [value, 0x7a];
export const low32 = (value: Code): Code => [value, 0xa7];

const load =
  (opcode: number) =>
  (address: Value, offset = 0): Code => [operand(address), opcode, 0, unsigned(offset)];
const store =
  (opcode: number) =>
  (address: Value, value: Value): Code => [operand(address), operand(value), opcode, 0, 0];

/** Memory is little-endian, and addresses need no alignment. */
export const [load8, load32, load64] = [0x2d, 0x28, 0x29].map(load);
export const [store8, store32, store64] = [0x3a, 0x36, 0x37].map(store);

/** A branch to a block leaves it; a branch to a loop repeats it. */
export const block = (name: string, ...body: Code): Code => [0x02, NO_VALUE, { name, body }, END];
export const loop = (name: string, ...body: Code): Code => [0x03, NO_VALUE, { name, body }, END];
export const when = (condition: Code, ...body: Code): Code => [condition, 0x04, NO_VALUE, { name: '', body }, END];
export const branch = (target: string): Code => [0x0c, { target }];
export const branchIf = (condition: Code, target: string): Code => [condition, 0x0d, { target }];
export const result = (value: Value): Code => [operand(value), 0x0f];
export const whileTrue = (condition: Code, ...body: Code): Code =>
  loop('while', when(condition, body, branch('while')));

/** Creates an instance of at most ten functions with its own memory, which is filled with zeros. */
export function instantiate(pages: number, routines: readonly Routine[]): Instance {
  const { length } = routines;
  const module: Code = [
    [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    section(1, [length, routines.map(typeOf)]),
    section(3, [length, routines.map((_, i) => i)]),
    section(5, [1, 0, pages]),
    section(7, [length + 1, [1, LETTER_M, 2, 0], routines.map((_, i) => [1, ZERO + i, 0, i])]),
    section(10, [length, routines.map(codeOf)]),
  ];
  const { Module, Instance } = (globalThis as unknown as { WebAssembly: Loader }).WebAssembly;
  const { exports } = new Instance(new Module(Uint8Array.from(flatten(module))));
  return { memory: exports.m, functions: routines.map((_, i) => exports[i]) };
}

function typeOf({ parameters, hasResult }: Routine): Code {
  return [0x60, parameters, Array<number>(parameters).fill(INT32), hasResult ? [1, INT32] : 0];
}

function codeOf({ locals32, locals64, body }: Routine): Code {
  return sized([2, locals32, INT32, locals64, INT64, body, END]);
}

function operand(value: Value): Code {
  return typeof value === 'number' ? int32(value) : value;
}

function section(id: number, content: Code): Code {
  return [id, sized(content)];
}

function sized(content: Code): Code {
  const bytes = flatten(content);
  return [unsigned(bytes.length), bytes];
}

/** `scopes` has the names of the enclosing blocks, the innermost first. */
function flatten(code: Code, scopes: readonly string[] = [], bytes: number[] = []): number[] {
  for (const part of code) {
    if (typeof part === 'number') bytes.push(part);
    else if (Array.isArray(part)) flatten(part, scopes, bytes);
    else if ('target' in part) bytes.push(scopes.indexOf(part.target));
    else flatten(part.body, [part.name, ...scopes], bytes);
  }
  return bytes;
}

/** Encodes an unsigned integer as LEB128. */
function unsigned(value: number): Code {
  return value < 128 ? [value] : [(value & 127) | 128, unsigned(value >>> 7)];
}

/** Encodes a non-negative integer as signed LEB128, in which the highest bit is the sign. */
function signed(value: number): Code {
  return value < 64 ? [value] : [(value & 127) | 128, signed(value >>> 7)];
}
