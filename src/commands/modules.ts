/**
 * The types that Redis 8 has as modules. Libraries look for a module's name before they use its commands, so the types
 * that are built in here are listed under these names. For the other types, errors say that they are absent.
 */
import type { ReplyWriter } from '../resp';

export interface Module {
  readonly name: string;
  /** The release whose commands it has: 80800 is 8.8.0. */
  readonly version: number;
  /** What the names of its commands begin with. */
  readonly prefix: string;
}

export const MODULES: readonly Module[] = [
  { name: 'ReJSON', version: 80800, prefix: 'JSON.' },
  { name: 'bf', version: 80800, prefix: 'BF.' },
];

/** The names of the commands of each family that slotcache does not have. */
const ABSENT_FAMILIES: Readonly<Record<string, RegExp>> = {
  'search indexes': /^_?FT\./i,
  'vector sets': /^V(?:ADD|CARD|DIM|EMB|[GS]ETATTR|INFO|ISMEMBER|LINKS|RANDMEMBER|RANGE|REM|SIM)$/i,
  'time series': /^TS\./i,
  arrays: /^AR(?:COUNT|DEL|DELRANGE|M?[GS]ET|GETRANGE|GREP|INFO|INSERT|LASTITEMS|LEN|NEXT|OP|RING|SCAN|SEEK)$/i,
  'cuckoo filters': /^CF\./i,
  'count-min sketches': /^CMS\./i,
  'top-k lists': /^TOPK\./i,
  't-digests': /^TDIGEST\./i,
};

/** The family of a command that Redis 8 has and slotcache leaves out, such as 'time series'; null for other names. */
export function absentFamilyOf(command: string): string | null {
  return Object.keys(ABSENT_FAMILIES).find((family) => ABSENT_FAMILIES[family].test(command)) ?? null;
}

/** The name of the module to which Redis counts a command. */
export function moduleOf(command: { readonly name: string }): string | null {
  return MODULES.find(({ prefix }) => command.name.startsWith(prefix))?.name ?? null;
}

/** Writes the list of MODULE LIST and HELLO. A module that is built in has an empty path. */
export function writeModules(reply: ReplyWriter, modules: readonly Module[]): void {
  reply.array(modules.length);
  for (const { name, version } of modules) {
    reply.map(4);
    for (const text of ['name', name, 'ver']) reply.text(text);
    reply.integer(version);
    for (const text of ['path', '', 'args']) reply.text(text);
    reply.emptyArray();
  }
}

/** The section Modules of INFO. All its lines have the same name, so they are one field here. */
export const MODULE_FIELDS: Readonly<Record<string, string>> = {
  module: MODULES.map(
    ({ name, version }) => `name=${name},ver=${version},api=1,filters=0,usedby=[],using=[],options=[handle-io-errors]`,
  ).join('\r\nmodule:'),
};
