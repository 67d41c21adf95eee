/**
 * The libraries of functions that came from an RDB file, an append-only file or a master.
 *
 * The node does not run them. It writes them into its snapshots, so that they are not lost on the way from one Redis to
 * another. The server that accepted a library has already compiled it, so only the name in its first line is read.
 */
import { asBuffer } from '../base';

/** The code of each library. A change makes a new list, so a running snapshot keeps the one with which it began. */
export type Libraries = readonly Uint8Array[];

const NAME = /^#![^\n]*?\s["']?name=["']?(\w+)/i;

/** Returns the name in `#!lua name=…`; null if there is none. */
export function libraryName(code: Uint8Array): string | null {
  return NAME.exec(asBuffer(code).toString('latin1'))?.[1] ?? null;
}

/** Adds a library, or replaces the one with the same name. */
export function withLibrary(libraries: Libraries, code: Uint8Array): Libraries {
  return [...withoutLibrary(libraries, libraryName(code) ?? ''), code];
}

export function withoutLibrary(libraries: Libraries, name: string): Libraries {
  return libraries.filter((code) => libraryName(code) !== name);
}
