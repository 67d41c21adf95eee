/**
 * The function libraries of a restore: which of them differ, and which would collide.
 *
 * Two libraries cannot have the same function, and only running their code shows its name. So the plan is rehearsed on a data
 * node without a port.
 */
import { CacheError, quote, silentLog } from '../../base';
import { DataNode, serverSettings } from '../../nodes/server';
import type { Command, Sender } from './sender';

export interface LibraryOptions {
  /** Whether a library that was created later goes if it is in the way. */
  readonly flushes: boolean;
  /** If it is given, only these libraries change, and those of them go that the restore lacks. */
  readonly isChosen?: ((name: string) => boolean) | undefined;
}

export interface LibraryPlan {
  readonly commands: readonly Command[];
  /** The libraries that these commands change. */
  readonly names: readonly string[];
  /** One line for each library, for the preview. */
  readonly lines: readonly string[];
  /** Those of the lines that say which libraries cannot return. */
  readonly obstacles: readonly string[];
}

export const NO_LIBRARIES: LibraryPlan = { commands: [], names: [], lines: [], obstacles: [] };

interface Library {
  readonly name: string;
  readonly code: Buffer;
  readonly functions: readonly string[];
}

export async function planLibraries(
  sender: Sender,
  codes: readonly Uint8Array[],
  { flushes, isChosen }: LibraryOptions,
): Promise<LibraryPlan> {
  if (codes.length === 0 && isChosen === undefined) return NO_LIBRARIES;
  const [listed] = await sender.ask(0, [['FUNCTION', 'LIST', 'WITHCODE']]);
  // A server without functions refuses them again when they are loaded, and that is reported.
  const rows = (listed instanceof CacheError ? [] : listed) as Buffer[][];
  const presentCodes = rows.map((row) => row[row.findIndex((word) => String(word) === 'library_code') + 1]);
  const [present, all] = [await compile(sender, presentCodes), await compile(sender, codes)];
  const lacks = (list: readonly Library[], { name }: Library): boolean => !list.some((each) => each.name === name);
  let wanted = all.filter(
    ({ code, name }) => isChosen?.(name) !== false && !present.some((each) => each.code.equals(code)),
  );
  const isInWay = (one: Library, other: Library): boolean =>
    one.name !== other.name && one.functions.some((name) => other.functions.includes(name));
  const isDeleted = (one: Library): boolean =>
    lacks(all, one) && (isChosen?.(one.name) ?? (flushes && wanted.some((other) => isInWay(one, other))));
  const deleted = present.filter(isDeleted);
  const obstacles: string[] = [];
  // A library that stays as it is can be in the way of one more.
  for (let count = -1; count < obstacles.length;) {
    count = obstacles.length;
    const staying = present.filter((one) => lacks(wanted, one) && lacks(deleted, one));
    wanted = wanted.filter((one) => {
      const other = staying.find((each) => isInWay(one, each));
      if (other !== undefined)
        obstacles.push(
          `${textOf(one)} cannot return, because ${textOf(other)} has one of its functions now; --flush deletes that`,
        );
      return other === undefined;
    });
  }
  // If a function has moved from one library to another, the former must give it up first.
  const cleared = present.filter((one) => !lacks(wanted, one) && wanted.some((other) => isInWay(one, other)));
  return {
    commands: [
      ...[...deleted, ...cleared].map(({ name }) => ['FUNCTION', 'DELETE', name]),
      ...wanted.map(({ code }) => ['FUNCTION', 'LOAD', 'REPLACE', code]),
    ],
    names: [...deleted, ...wanted].map(({ name }) => name),
    lines: [
      ...wanted.map((one) => `${textOf(one)} ${lacks(present, one) ? 'returns' : 'changes'}`),
      ...deleted.map((one) => `${textOf(one)} goes`),
      ...obstacles,
    ],
    obstacles,
  };
}

/** Returns the first refusal, or ''. */
export async function applyLibraries(sender: Sender, { commands }: LibraryPlan): Promise<string> {
  let failure = '';
  for (const command of commands) {
    const [answer] = await sender.ask(0, [command]);
    if (answer instanceof CacheError && !answer.message.includes('Library not found'))
      failure ||= `the cluster refused a function library: ${answer.message}`;
  }
  return failure;
}

function textOf({ name }: Library): string {
  return `the function library ${quote(Buffer.from(name, 'latin1'))}`;
}

/** Of several codes for one library, the last one counts. */
async function compile({ world }: Sender, codes: readonly Uint8Array[]): Promise<Library[]> {
  if (codes.length === 0) return [];
  const settings = serverSettings();
  settings.assign({ port: 0, save: '' });
  const node = new DataNode({ ...world, log: silentLog }, settings);
  node.persistence.functions = codes;
  const libraries = node.scripting.functions.libraries.map(({ code, functions, name }) => ({
    name,
    code: Buffer.from(code),
    functions: [...functions.keys()],
  }));
  await node.stop();
  return [...new Map(libraries.map((library) => [library.name, library])).values()];
}
