/**
 * The workspace: the one WebAssembly memory of a thread, and its layout. A *kernel* is a WebAssembly function over it.
 *
 * A kernel can read nothing else, so its input is copied here first, unless it is here already. A payload of DUMP or
 * RESTORE stays here from its checksum to its last check, which saves the copies between the kernels.
 *
 * Kernels read and write words of eight bytes, also beyond the end of their data. So spare bytes follow each area.
 *
 * Under `--jitless` or `ulimit -v` there is no such memory. The workspace is then a plain buffer, and the callers of
 * kernels use slower JavaScript (`hasKernels`).
 */
import { copyBytes, widen } from '../../../base';
import { createMemory, instantiate, type Kernel, type Memory, type Routine } from './assembler';

/** The size of each area for data. */
export const AREA_BYTES = 64 * 1024;
/** Also enough for the growth of an area that LZF cannot compress, which is one byte in 32. */
const SPARE_BYTES = AREA_BYTES / 32 + 64;

let usedBytes = 0;

function reserve(bytes: number): number {
  usedBytes += bytes + SPARE_BYTES;
  return usedBytes - bytes - SPARE_BYTES;
}

/** Tables that keep their content: of crc64-kernel.ts, lzf-kernel.ts and listpack-kernel.ts. */
export const CRC_TABLES_AT = reserve(16 * 256 * 8 + 64);
export const LZF_TABLE_AT = reserve(4 << 16);
export const NAME_SLOTS = 2048;
export const NAME_TABLE_AT = reserve(4 * NAME_SLOTS);

/** Any caller may overwrite these two. */
export const INPUT_AT = reserve(AREA_BYTES);
export const OUTPUT_AT = reserve(AREA_BYTES);

/** The payload that RESTORE reads, and the last two strings that were decompressed from it. */
export const RESTORE_AT = reserve(AREA_BYTES);
export const RESTORED_STRINGS_AT = [reserve(AREA_BYTES), reserve(AREA_BYTES)] as const;
/** The payload that DUMP writes. */
export const DUMP_AT = reserve(AREA_BYTES);

/** The constants of register-kernel.ts, and the registers of the HyperLogLogs that a command merges. */
export const VECTORS_AT = reserve(256);
export const UNION_AT = reserve(16 * 1024);

export interface Workspace {
  readonly memory: Memory | null;
  readonly bytes: Uint8Array;
  readonly words: Uint32Array;
}

let current: Workspace | null = null;

/** Created at the first use, because each memory reserves 10 GiB of addresses. */
export function workspace(): Workspace {
  return (current ??= createWorkspace());
}

function createWorkspace(): Workspace {
  const memory = createMemory(usedBytes);
  const buffer = memory?.buffer ?? new ArrayBuffer(usedBytes);
  return { memory, bytes: widen(Buffer.from(buffer)), words: new Uint32Array(buffer) };
}

export function hasKernels(): boolean {
  return workspace().memory !== null;
}

export function isWorkspace(buffer: Uint8Array): boolean {
  return current !== null && buffer === current.bytes;
}

/** Returns the address of `buffer[start, end)`, at most AREA_BYTES. Copies them to `at` unless they are here. */
export function stage(buffer: Uint8Array, start: number, end: number, at = INPUT_AT): number {
  const { bytes } = workspace();
  if (buffer === bytes) return start;
  copyBytes(buffer, start, end, bytes, at);
  return at;
}

/** Needs `hasKernels`. Callers do it at their first use, because it takes time. */
export function compile(...routines: Routine[]): readonly Kernel[] {
  return instantiate(workspace().memory!, routines);
}
