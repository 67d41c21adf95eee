/**
 * FileChoice: lets a start load the newer kind of file, whatever `appendonly` says, and lets no file be replaced unseen.
 *
 * A node whose `appendonly` has changed has both an RDB file and append-only files, the *log*. Their times may be wrong, so a save
 * says in a field what it knows: that the log was being written, or the *stamp* at which the log had ended. A log that has not
 * grown since then is older. Times decide only without such a proof, as for the files of Redis, or a backup that an operator has put there.
 * A node that saves nothing notes the stamp in a file of its own, so that its old data do not come back. For the same reason
 * it removes a *parting* save, which only carries its data over one restart, as soon as they have changed.
 *
 * What always holds: a log that is not known to be an earlier state of the present data is set aside before a rewrite replaces
 * it. So is an RDB file to which CONFIG SET has pointed the node.
 */
import { CacheError, readWhole, replaceFile } from '../../../base';
import { RdbLoader } from '../../../storage';
import type { DataNode } from '../data-node';
import { fileNameOf, namesIn, pathIn } from './paths';

const FIELD = 'slotcache:log';
const LIVE = 'live';
const PARTING_FIELD = 'slotcache:parting';
const LEFT_FILE = 'slotcache-log-left';
/** An RDB file has its time in whole seconds, and the clock of a file system may be coarse too. */
const TIME_ERROR_MS = 2000;

export class FileChoice {
  /** Whether the next save is a parting one. */
  isParting = false;
  private kind: 'log' | 'save' | null = null;
  /** Whether the present data are those of the log, or come from them. */
  private isLogKnown = false;
  /** The changes of the node when the log had them all; NaN once it is noted that the node has gone on. */
  private loggedChanges = 0;
  /** The RDB files that belong to this process. */
  private readonly savePaths = new Set<string>();

  constructor(private readonly node: DataNode) {}

  /** Whether the directory must be locked for `loadsLog`, although the settings may name no files. */
  get hasLog(): boolean {
    return this.logNames.length > 0;
  }

  /** Whether the start loads the log. The first call decides. */
  get loadsLog(): boolean {
    if (this.kind === null) {
      this.kind = this.choose();
      this.isLogKnown ||= this.kind === 'log';
    }
    return this.kind === 'log';
  }

  /** The RDB file that the settings name now may be replaced. */
  noteOwnSave(): void {
    this.savePaths.add(this.node.persistence.savePath);
  }

  /** `dir` has changed. */
  forgetLog(): void {
    this.isLogKnown = false;
  }

  /** What a save says about the log. */
  get fields(): (readonly [string, string])[] {
    const { health, state } = this.node.persistence.appendOnly;
    if (state === 'on') return health.failure === null ? [[FIELD, LIVE]] : [];
    const word = this.isLogKnown ? this.stamp() : null;
    const fields: [string, string][] = this.isParting ? [[PARTING_FIELD, '1']] : [];
    return word === null ? fields : [...fields, [FIELD, word]];
  }

  /** Must be called before a rewrite. @throws CacheError FILE_FAILED */
  protectLog(): void {
    const { appendOnly, setAside } = this.node.persistence;
    if (!this.isLogKnown && this.hasLog) {
      appendOnly.closeDirectory();
      setAside.takeLog(this.logNames);
    }
    this.isLogKnown = true;
  }

  /** Must be called before a save. @throws CacheError FILE_FAILED */
  protectSave(): void {
    const { persistence, world } = this.node;
    const { savePath } = persistence;
    const isOthers = persistence.hasStarted && !this.savePaths.has(savePath) && world.files.size(savePath) !== null;
    if (isOthers) persistence.setAside.takeSave(savePath);
    this.noteOwnSave();
  }

  /** Must be called regularly, and when the node stops. */
  tick(): void {
    const { changes, persistence, world } = this.node;
    if (persistence.keepsFiles || persistence.rewrites.isBusy || !persistence.hasStarted) this.loggedChanges = changes;
    if (!(changes > this.loggedChanges)) return;
    this.loggedChanges = NaN;
    const stamp = this.isLogKnown ? this.stamp() : null;
    if (stamp !== null) this.attempt(() => replaceFile(world.files, this.pathOf(LEFT_FILE), stamp));
    if (this.isParting || !persistence.directoryLock.isHeld) return;
    this.attempt(() => this.fieldsOfSave().has(PARTING_FIELD) && world.files.remove(persistence.savePath));
  }

  private choose(): 'log' | 'save' {
    const { persistence, settings, world } = this.node;
    const { appendonly } = settings.values;
    const stamp = persistence.directoryLock.isHeld && this.hasLog ? this.stamp() : null;
    if (stamp === null) return appendonly ? 'log' : 'save';
    const isNewer = world.files.size(persistence.savePath) === null ? this.isLogWanted(stamp) : this.isLogNewer(stamp);
    if (isNewer !== appendonly && (isNewer || world.files.size(persistence.savePath) !== null)) {
      const [newer, older] = isNewer ? [this.logPath, persistence.savePath] : [persistence.savePath, this.logPath];
      const remedy = `To start with ${older} instead, move ${newer} away`;
      world.log(
        'warning',
        `${newer} is loaded although appendonly is ${appendonly ? 'yes' : 'no'}, because it is newer. ${remedy}`,
      );
    }
    return isNewer ? 'log' : 'save';
  }

  /** Without an RDB file, the log is loaded unless the operator has asked for a node without files. */
  private isLogWanted(stamp: string): boolean {
    const { persistence, settings, world } = this.node;
    if (persistence.keepsFiles) return true;
    this.isLogKnown = isWithin(
      stamp,
      this.attempt(() => readWhole(world.files, this.pathOf(LEFT_FILE)).toString()),
    );
    return !this.isLogKnown && settings.sourceOf('appendonly') === 'default';
  }

  private isLogNewer(stamp: string): boolean {
    const { persistence, settings, world } = this.node;
    const { appendonly } = settings.values;
    const fields = this.attempt(() => this.fieldsOfSave());
    if (fields === null) return appendonly;
    const said = fields.get(FIELD);
    this.isLogKnown = isWithin(stamp, said);
    if (this.isLogKnown) return false;
    const loggedMs = world.files.modifiedMs?.(persistence.appendOnly.directory.parts.at(-1)!.path) ?? null;
    if (loggedMs === null) return appendonly || said !== undefined;
    // A copy of the directory changes the times of its files. So only the time within the RDB file may speak against the setting.
    if (appendonly) return said !== undefined || !(1000 * Number(fields.get('ctime')) > loggedMs + TIME_ERROR_MS);
    return loggedMs >= world.files.modifiedMs!(persistence.savePath)!;
  }

  private fieldsOfSave(): ReadonlyMap<string, string> {
    const { keyspace, persistence, world } = this.node;
    const file = world.files.open(persistence.savePath);
    const options = { keepsExpired: true, isTrial: true, dividesValues: true, skipsUnknownKeys: true };
    const loader = new RdbLoader(keyspace, file, options);
    try {
      loader.step(() => true);
      return loader.aux;
    } finally {
      loader.abandon();
      file.close();
    }
  }

  /** It changes with each write to the log. Null if there is no log, or if it cannot be read. */
  private stamp(): string | null {
    const { persistence, world } = this.node;
    return this.attempt(() => {
      const last = this.hasLog ? persistence.appendOnly.directory.parts.at(-1) : undefined;
      return last === undefined ? null : `${fileNameOf(last.path)} ${world.files.size(last.path)}`;
    });
  }

  /** A file that cannot be read proves nothing. If the start needs it, its load reports the cause. */
  private attempt<Result>(work: () => Result): Result | null {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return null;
    }
  }

  /** The files of the log; none if it has no data. */
  private get logNames(): string[] {
    const { settings, world } = this.node;
    const names = namesIn(world.files, this.logPath).filter((name) =>
      name.startsWith(settings.values['appendfilename']),
    );
    return names.some((name) => !name.endsWith('.manifest')) ? names : [];
  }

  private get logPath(): string {
    return this.pathOf(this.node.settings.values['appenddirname']);
  }

  private pathOf(name: string): string {
    return pathIn(this.node.settings.values['dir'], name);
  }
}

/** Whether a log has nothing beyond an earlier stamp. A loss of power may have taken its last bytes. */
function isWithin(stamp: string, earlier: string | null = null): boolean {
  const at = stamp.lastIndexOf(' ') + 1;
  return earlier?.startsWith(stamp.slice(0, at)) === true && Number(stamp.slice(at)) <= Number(earlier.slice(at));
}
