/**
 * SkippedData: logs and counts what the node has left out of files and of its master's stream (`skip-unknown-keys`).
 *
 * Only commands of types that this server lacks are skipped. Any other unknown command may change a key that is here, so
 * it stops a replica or a start whatever the setting says.
 */
import { Bytes, stringOfBytes, sum, type World } from '../../../base';
import type { CommandArguments, CommandSpec } from '../../../commands';
import type { Fields } from '../../../parts/metrics';
import { isNewerVersion, type RdbLoader } from '../../../storage';
import type { ServerSettings } from '../settings';

/** The writes of modules, whose names have a dot by convention, of vector sets and of arrays. */
const OF_UNKNOWN_TYPE = /^(?:\w+\.[\w.]+|V(?:ADD|REM|SETATTR)|AR(?:DEL|DELRANGE|INSERT|MSET|RING|SEEK|SET))$/i;
const NAME_BYTES_MAX = 64;
/** The type of valkey-bloom. Its commands have the names of ours, but its filters have other bits. */
const FOREIGN_FILTER = 'bloomfltr';

export class SkippedData {
  /** The keys of the last RDB that were skipped, by type. */
  private keys: ReadonlyMap<string, number> = new Map();
  private commands = 0;
  private hasForeignFilters = false;

  constructor(private readonly node: { readonly settings: ServerSettings; readonly world: World }) {}

  get fields(): Fields {
    return {
      slotcache_skipped_keys: sum([...this.keys.values()]),
      slotcache_skipped_types: [...this.keys].map(([type, count]) => `${type}=${count}`).join(),
      slotcache_skipped_commands: this.commands,
    };
  }

  loaded({ skippedKeys, skippedRecords, version }: RdbLoader): void {
    const { log } = this.node.world;
    this.keys = skippedKeys;
    this.hasForeignFilters = skippedKeys.has(FOREIGN_FILTER);
    if (isNewerVersion(version)) log('warning', `Loaded an RDB of version ${version}, which is newer than this server`);
    for (const name of skippedRecords.keys()) log('warning', `Skipped the auxiliary data of the module '${name}'`);
    for (const [type, count] of skippedKeys) log('warning', `Skipped keys of the unknown type '${type}': ${count}`);
  }

  /** Like `skipCommand`. A BF.ADD for a skipped filter would create one that denies all earlier items. */
  skipForeignFilter({ name }: CommandSpec, args: CommandArguments): boolean {
    if (!this.node.settings.values['skip-unknown-keys'] || !name.startsWith('BF.')) return false;
    this.hasForeignFilters ||= name === 'BF.INSERT' && hasSeed(args);
    return this.hasForeignFilters && this.skipCommand(args);
  }

  /** Counts an unknown command of a journal if it may be skipped. Returns whether it may. */
  skipCommand({ buffer, starts, ends }: CommandArguments): boolean {
    if (!this.node.settings.values['skip-unknown-keys'] || ends[0] - starts[0] > NAME_BYTES_MAX) return false;
    const name = stringOfBytes(buffer, starts[0], ends[0]);
    if (!OF_UNKNOWN_TYPE.test(name)) return false;
    this.commands++;
    if (this.commands === 1) this.node.world.log('warning', `Skipping commands of unknown types, such as ${name}`);
    return true;
  }
}

/** valkey-bloom sends each new filter as a BF.INSERT with this option. */
function hasSeed({ argc, buffer, starts, ends }: CommandArguments): boolean {
  const word = new Bytes();
  for (let i = 2; i < argc && !word.is('items'); i++) if (word.set(buffer, starts[i], ends[i]).is('seed')) return true;
  return false;
}
