/**
 * Builds small WebAssembly modules from instructions, for the loops over bytes that JavaScript runs several times
 * slower.
 *
 * The encoding is that of the WebAssembly core specification 2.0, section 5. Code is represented as nested arrays,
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

/** A function of a module. Its locals are numbered in this order: parameters, then locals of 32, 64 and 128 bits. */
export interface Routine {
  /** Number of parameters, all 32-bit integers. */
  readonly parameters: number;
  readonly locals32: number;
  readonly locals64: number;
  readonly locals128?: number;
  /** Whether the function returns a 32-bit integer. */
  readonly hasResult: boolean;
  readonly body: Code;
}

export type Kernel = (...values: number[]) => number;

export interface Memory {
  readonly buffer: ArrayBuffer;
}

/** The used part of the global `WebAssembly`. Its types are only available together with those for browsers. */
interface Runtime {
  validate(code: Uint8Array): boolean;
  readonly Memory: new (limits: { initial: number }) => Memory;
  readonly Module: new (code: Uint8Array) => object;
  readonly Instance: new (module: object, imports: object) => { readonly exports: Record<number, Kernel> };
}

const PAGE_BYTES = 65_536;

const INT32 = 0x7f;
const INT64 = 0x7e;
const VECTOR = 0x7b;
/** The first byte of all vector instructions. */
const VECTOR_PREFIX = 0xfd;
const NO_VALUE = 0x40;
const END = 0x0b;
const ZERO = 48;
const LETTER_M = 109;

const int32 = (value: number): Code => [0x41, signed(BigInt(value | 0))];
export const int64 = (value: number | bigint): Code => [0x42, signed(BigInt.asIntN(64, BigInt(value)))];
/** Code that reads each local of a function, in their order. */
export const locals = (count: number): Code[] => Array.from({ length: count }, (_, i) => [0x20, i]);
/** Assigns to a local, which is an element of `locals`. */
export const set = (local: Code, value: Value): Code => [operand(value), 0x21, local[1]];

const binary =
  (opcode: number) =>
  (a: Value, b: Value): Code => [operand(a), operand(b), opcode];

/** Operations on 32-bit integers. Comparisons are signed. */
export const [equal, unequal, less, greater, atMost, atLeast] = [0x46, 0x47, 0x48, 0x4a, 0x4c, 0x4e].map(binary);
export const belowUnsigned = binary(0x49);
export const [add, subtract, multiply] = [0x6a, 0x6b, 0x6c].map(binary);
export const [and, or, xor, shiftLeft, shiftRight] = [0x71, 0x72, 0x73, 0x74, 0x76].map(binary);
export const increase = (local: Code, by: Value): Code => set(local, add(local, by));

const binary64 =
  (opcode: number) =>
  (a: Code, b: Code | number | bigint): Code => [a, Array.isArray(b) ? b : int64(b), opcode];
const unary =
  (opcode: number) =>
  (value: Code): Code => [value, opcode];

/** Operations on 64-bit integers. Comparisons give 32-bit integers. */
export const [equal64, add64, multiply64] = [0x51, 0x7c, 0x7e].map(binary64);
export const [and64, xor64] = [0x83, 0x85].map(binary64);
export const [shiftLeft64, shiftRightSigned64, shiftRight64] = [0x86, 0x87, 0x88].map(binary64);
export const [trailingZeros64, countOnes64, low32, extend64] = [0x7a, 0x7b, 0xa7, 0xad].map(unary);

const load =
  (opcode: number) =>
  (address: Value, offset = 0): Code => [operand(address), opcode, 0, unsigned(offset)];
const store =
  (opcode: number) =>
  (address: Value, value: Value, offset = 0): Code => [operand(address), operand(value), opcode, 0, unsigned(offset)];

/** Memory is little-endian, and addresses need no alignment. */
export const [load8, load16, load32, load64] = [0x2d, 0x2f, 0x28, 0x29].map(load);
export const [store8, store32, store64] = [0x3a, 0x36, 0x37].map(store);
export const fill = (address: Value, byte: Value, count: Value): Code => [
  [address, byte, count].map(operand),
  0xfc,
  0x0b,
  0,
];

const vector =
  (opcode: number) =>
  (a: Code, b: Value): Code => [a, operand(b), VECTOR_PREFIX, unsigned(opcode)];

/** Operations on vectors of sixteen bytes, or of four words of 32 bits. They need `hasVectors`. */
const int128 = (bytes: readonly number[]): Code => [VECTOR_PREFIX, 0x0c, [...bytes]];
export const load128 = (address: Value, offset: number): Code => [
  operand(address),
  VECTOR_PREFIX,
  0x00,
  0,
  unsigned(offset),
];
export const store128 = (address: Code, value: Code, offset: number): Code => [
  vector(0x0b)(address, value),
  0,
  unsigned(offset),
];
/** The bytes of the first vector at the positions that the second has. */
export const selectBytes128 = vector(0x0e);
export const [and128, or128, greaterBytes128] = [0x4e, 0x50, 0x79].map(vector);
export const [andNot128, xor128] = [0x4f, 0x51].map(vector);
export const shiftRightWords128 = vector(0xad);
export const hasOnes128 = (value: Code): Code => [value, VECTOR_PREFIX, 0x53];
/** Operations on eight halves of words. `sumPairs128` makes them of neighbouring bytes. */
export const [addHalves128, multiplyHalves128] = [0x8e, 0x95].map(vector);
export const sumPairs128 = (value: Code): Code => [value, VECTOR_PREFIX, 0x7d];

/** A branch to a block leaves it; a branch to a loop repeats it. */
export const block = (name: string, ...body: Code): Code => [0x02, NO_VALUE, { name, body }, END];
export const loop = (name: string, ...body: Code): Code => [0x03, NO_VALUE, { name, body }, END];
export const when = (condition: Code, ...body: Code): Code => [condition, 0x04, NO_VALUE, { name: '', body }, END];
export const branch = (target: string): Code => [0x0c, { target }];
export const branchIf = (condition: Code, target: string): Code => [condition, 0x0d, { target }];
export const result = (value: Value): Code => [operand(value), 0x0f];
export const resultIf = (condition: Code, value: Value): Code => when(condition, result(value));
export const whileTrue = (condition: Code, ...body: Code): Code =>
  loop('while', when(condition, body, branch('while')));

/** A memory of at least so many bytes, filled with zeros. Null if there is no WebAssembly, or no room for a memory. */
export function createMemory(bytes: number): Memory | null {
  try {
    return new (runtime().Memory)({ initial: Math.ceil(bytes / PAGE_BYTES) });
  } catch {
    return null;
  }
}

/** Compiles at most ten functions over a memory. */
export function instantiate(memory: Memory, routines: readonly Routine[]): readonly Kernel[] {
  const { Module, Instance } = runtime();
  const { exports } = new Instance(new Module(moduleOf(routines)), { m: { m: memory } });
  return routines.map((_, i) => exports[i]);
}

/** False on x64 without SSE4.1, which is the default processor of some virtual machines. */
export function hasVectors(): boolean {
  const body = set(locals(1)[0], int128(Array<number>(16).fill(0)));
  return runtime().validate(
    moduleOf([{ parameters: 0, locals32: 0, locals64: 0, locals128: 1, hasResult: false, body }]),
  );
}

function moduleOf(routines: readonly Routine[]): Uint8Array {
  const { length } = routines;
  const module: Code = [
    [0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    section(1, [length, routines.map(typeOf)]),
    section(2, [1, [1, LETTER_M], [1, LETTER_M], 2, 0, 0]),
    section(3, [length, routines.map((_, i) => i)]),
    section(7, [length, routines.map((_, i) => [1, ZERO + i, 0, i])]),
    section(10, [length, routines.map(codeOf)]),
  ];
  return Uint8Array.from(flatten(module));
}

function runtime(): Runtime {
  return (globalThis as unknown as { WebAssembly: Runtime }).WebAssembly;
}

function typeOf({ parameters, hasResult }: Routine): Code {
  return [0x60, parameters, Array<number>(parameters).fill(INT32), hasResult ? [1, INT32] : 0];
}

function codeOf({ locals32, locals64, locals128, body }: Routine): Code {
  const integers = [locals32, INT32, locals64, INT64];
  return sized([locals128 === undefined ? [2, integers] : [3, integers, locals128, VECTOR], body, END]);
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

/** Encodes an integer as signed LEB128, in which the highest bit is the sign. */
function signed(value: bigint): Code {
  const low = Number(value & 127n);
  return value >= -64n && value < 64n ? [low] : [low | 128, signed(value >> 7n)];
}
