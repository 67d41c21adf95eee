/**
 * What a receiver of our changes can do with the types that Redis has as modules.
 *
 * A module of the same name need not behave as we do. valkey-json and older versions of RedisJSON read our documents, but
 * lack commands and differ in paths and numbers. So they get the whole new value after each change. valkey-bloom sets
 * other bits and cannot read our filters, so it counts as no module.
 */
import { asBuffer, type Bytes } from '../../base';
import type { CommandSpec } from '../../commands';
import { typeOfModule, type Keyspace } from '../../storage';
import { VALUE_TYPES } from '../../values';
import { hasOurJson, NEWEST_RELEASE, type ModuleSupport, type Release } from './releases';

/** The type that a command changes, by the part of its name before the dot. */
const TYPE_BY_PREFIX: Readonly<Record<string, string>> = { BF: 'MBbloom--', JSON: 'ReJSON-RL' };

/** In a payload, the id of a module follows the type and the mark of a 64-bit number. Its low bits are the version. */
const ID_AT = 2;
const ID_BYTES = 8;
const VERSION_MASK = 1023;

/** The names of the types that are modules, and of which the keyspace has keys. */
export function moduleTypesIn(keyspace: Keyspace): string[] {
  const databases = keyspace.usedDatabases();
  return VALUE_TYPES.filter(({ tag }) => databases.some(({ keys }) => keys.moduleKeys[tag] > 0)).map(
    ({ name }) => name,
  );
}

/** @param type the reply to TYPE */
export function supportOfType(release: Release, type: string): ModuleSupport {
  return release === NEWEST_RELEASE ? 'commands' : (release.modules?.[type] ?? 'none');
}

/** The command must be of the family 'module'. */
export function supportOfCommand(release: Release, { name }: CommandSpec): ModuleSupport {
  return release === NEWEST_RELEASE
    ? 'commands'
    : supportOfType(release, TYPE_BY_PREFIX[name.slice(0, name.indexOf('.'))]);
}

/** Whether a release reads the module's value in this payload. Only the form that we write is known to be read by all. */
export function readsModulePayload(release: Release, payload: Bytes): boolean {
  if (release === NEWEST_RELEASE) return true;
  if (payload.length < ID_AT + ID_BYTES) return false;
  const id = asBuffer(payload.buffer).subarray(payload.start + ID_AT);
  const low = id.readUInt32BE(4);
  const type = typeOfModule(VALUE_TYPES, { high: id.readUInt32BE(0), low });
  return type?.rdb.module?.version === (low & VERSION_MASK) && supportOfType(release, type.name) !== 'none';
}

/** The modules of a server of which it is only known that it reads values of these types. */
export function modulesOfReader(types: readonly string[]): Record<string, ModuleSupport> {
  return Object.fromEntries(types.map((type) => [type, type === TYPE_BY_PREFIX.BF ? 'commands' : 'values']));
}

/** The modules that a stock server is taken to have if it answers each command, so that a lack shows as an error. */
export function modulesOfVersion(version: string): Record<string, ModuleSupport> {
  return { [TYPE_BY_PREFIX.BF]: 'commands', [TYPE_BY_PREFIX.JSON]: hasOurJson(version) ? 'commands' : 'values' };
}

/** What a stream may contain that must suit the present receivers, and should suit those that may return. */
export function commonModules(present: readonly Release[], recent: readonly Release[]): Record<string, ModuleSupport> {
  const supportOfAll = (type: string): ModuleSupport => {
    if (present.some((release) => supportOfType(release, type) === 'none')) return 'none';
    return recent.some((release) => supportOfType(release, type) === 'values') ? 'values' : 'commands';
  };
  return Object.fromEntries(Object.values(TYPE_BY_PREFIX).map((type) => [type, supportOfAll(type)]));
}
