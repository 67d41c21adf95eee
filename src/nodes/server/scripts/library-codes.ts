/**
 * The code of the function libraries, as snapshots contain it.
 *
 * A library from a file or a master is stored without being compiled: the server that accepted it has done that. So it
 * is not lost even if it cannot run here. FunctionRegistry compiles the code when it is needed.
 */
import { LF, stringOfBytes } from '../../../base';
import { libraryHeaderOf } from './shebang';

/** A change makes a new list, so a running snapshot keeps the one with which it began. */
export type Libraries = readonly Uint8Array[];

/** Returns the name in `#!lua name=…`; null if there is none. */
export function libraryName(code: Uint8Array): string | null {
  const header = libraryHeaderOf(stringOfBytes(code, 0, code.indexOf(LF) + 1));
  return typeof header === 'string' ? null : header.name;
}

/** Adds a library, or replaces the one with the same name. */
export function withLibrary(libraries: Libraries, code: Uint8Array): Libraries {
  return [...withoutLibrary(libraries, libraryName(code) ?? ''), code];
}

export function withoutLibrary(libraries: Libraries, name: string): Libraries {
  return libraries.filter((code) => libraryName(code) !== name);
}
