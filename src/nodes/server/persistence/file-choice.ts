/**
 * FileChoice: lets a start load the newer kind of file, whatever `appendonly` says, and lets no file be replaced unseen.
 *
 * A node whose `appendonly` has changed has both an RDB file and append-only files, the *log*. Their times may be wrong, so the log has
 * a mark for the RDB file that belongs to it (own-saves.ts), and a save says in a field what it knows: that the log was being written,
 * or the *stamp* at which the log had ended. A log that has not grown since then is older. If the two do not belong together, an
 * operator has put one of them there, and `appendonly` says which is wanted, as in Redis. Times decide only for files without marks.
 * A node that saves nothing notes the stamp in a file of its own, so that its old data do not come back. For the same reason
 * it removes a *parting* save, which only carries its data over one restart, as soon as they have changed.
 *
 * What always holds: a log that is not known to be an earlier state of the present data is set aside before a rewrite replaces
 * it. So is such an RDB file before a save replaces it.
 */
import { CacheError, readWhole, replaceFile } from '../../../base';
import { RdbLoader } from '../../../storage';
import type { DataNode } from '../data-node';
import { identityOf, NONE, OwnSaves } from './own-saves';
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
  readonly ownSaves: OwnSaves;
  /** Whether the start loads the log. */
  loadsLog = false;
  /** Whether the present data are those of the log, or come from them. */
  private isLogKnown = false;
  /** The changes of the node when the log had them all; NaN once it is noted that the node has gone on. */
  private loggedChanges = 0;
  /** The identities of the files of the log when the node last read or wrote it. */
  private logIdentities: readonly string[] = [];

  constructor(private readonly node: DataNode) {
    this.ownSaves = new OwnSaves(node);
  }

  /** Whether the directory must be locked for `decide`, although the settings may name no files. */
  get hasLog(): boolean {
    return this.logNames.length > 0;
  }

  /** Must be called at the start, before anything touches the files: even a change of their mode hides which was put there last. */
  decide(): void {
    this.loadsLog = this.choose() === 'log';
    this.isLogKnown ||= this.loadsLog;
  }

  /** Tells an operator who has put an RDB file there why the start does not load it. */
  noteUnusedSave(): void {
    const { persistence, world } = this.node;
    if (this.attempt(() => this.ownSaves.mayReplace) !== false) return;
    const remedy = "To load it, start with 'appendonly no'. Otherwise the next save sets it aside";
    world.log('warning', `The append-only files are loaded, and not ${persistence.savePath}. ${remedy}`);
  }

  /** Must be called after the start, and when the node has stopped writing the log. From then on, any change to it is that of others. */
  noteLog(): void {
    this.logIdentities = this.isLogKnown ? this.identitiesOfLog() : [];
  }

  /** Marks the RDB file as belonging to the log, if it does. Returns whether the folder of the log needs a sync. */
  markSave(): boolean {
    const { directoryLock } = this.node.persistence;
    return directoryLock.isHeld && this.knowsLog && this.hasLog && this.ownSaves.mark();
  }

  /** `dir` has changed. */
  forgetLog(): void {
    this.isLogKnown = false;
  }

  /** What a save says about the log. */
  get fields(): (readonly [string, string])[] {
    const { health, state } = this.node.persistence.appendOnly;
    if (state === 'on') return health.failure === null ? [[FIELD, LIVE]] : [];
    const word = this.knowsLog ? this.stamp() : null;
    const fields: [string, string][] = this.isParting ? [[PARTING_FIELD, '1']] : [];
    return word === null ? fields : [...fields, [FIELD, word]];
  }

  /** Must be called before a rewrite. @throws CacheError FILE_FAILED */
  protectLog(): void {
    const { appendOnly, setAside } = this.node.persistence;
    // Opening the folder moves the single file of an older Redis into it.
    this.attempt(() => appendOnly.directory);
    if (!this.knowsLog && this.hasLog) {
      appendOnly.closeDirectory();
      setAside.takeLog([...this.logNames, ...this.ownSaves.markNames]);
    }
    this.isLogKnown = true;
    if (appendOnly.state !== 'on') this.noteLog();
  }

  /** Must be called regularly, and when the node stops. */
  tick(): void {
    const { changes, persistence, world } = this.node;
    // After CONFIG SET, the log is closed a moment later, and its stamp then changes once more.
    const isLogged = persistence.appendOnly.state !== 'off' || persistence.rewrites.isBusy;
    if (persistence.keepsFiles || isLogged || !persistence.hasStarted) this.loggedChanges = changes;
    if (!(changes > this.loggedChanges)) return;
    this.loggedChanges = NaN;
    const stamp = this.knowsLog ? this.stamp() : null;
    if (stamp !== null) this.attempt(() => replaceFile(world.files, this.pathOf(LEFT_FILE), stamp));
    if (this.isParting || !persistence.directoryLock.isHeld) return;
    this.attempt(() => {
      if (this.ownSaves.mayReplace && this.fieldsOfSave().has(PARTING_FIELD)) world.files.remove(persistence.savePath);
    });
  }

  /** While the node does not write the log, an operator may put another one in its place. */
  private get knowsLog(): boolean {
    const { appendOnly, rewrites } = this.node.persistence;
    if (!this.isLogKnown || appendOnly.state === 'on' || rewrites.isBusy) return this.isLogKnown;
    return this.identitiesOfLog().every((identity) => this.logIdentities.includes(identity));
  }

  /** After a rewrite, other threads still remove the former files, and change the manifest. */
  private identitiesOfLog(): string[] {
    const { files } = this.node.world;
    return this.logNames
      .filter((name) => !name.endsWith('.manifest'))
      .flatMap((name) => this.attempt(() => identityOf(files, pathIn(this.logPath, name))) ?? [])
      .filter((identity) => identity !== NONE);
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
    const left = this.attempt(() => readWhole(world.files, this.pathOf(LEFT_FILE)).toString());
    this.isLogKnown = left === stamp;
    return !isWithin(stamp, left) && settings.sourceOf('appendonly') === 'default';
  }

  /** Also notes whether the older of the two is an earlier state of the newer one, and so may be replaced. */
  private isLogNewer(stamp: string): boolean {
    const { persistence, settings, world } = this.node;
    const { appendonly } = settings.values;
    const save = this.attempt(() => ({ fields: this.fieldsOfSave(), isMarked: this.ownSaves.isMarked }));
    if (save === null) return appendonly;
    const { fields, isMarked } = save;
    const said = isMarked === false ? undefined : fields.get(FIELD);
    this.isLogKnown = said === stamp;
    if (isWithin(stamp, said)) return false;
    const lastPath = persistence.appendOnly.directory.parts.at(-1)!.path;
    const [modifiedMs, touchedMs] = [world.files.modifiedMs(lastPath), world.files.touchedMs(lastPath)];
    // A copy of the directory changes the times of its files. So only the time within the RDB file may speak against the setting.
    const isSavedLater = touchedMs !== null && 1000 * Number(fields.get('ctime')) > touchedMs + TIME_ERROR_MS;
    if (appendonly && said === undefined && isSavedLater) return false;
    if (isMarked === false || (touchedMs === modifiedMs && this.isSavePutBack(touchedMs))) return appendonly;
    if (isMarked === true || (appendonly && fields.has('slotcache-ver'))) this.attempt(() => this.ownSaves.adopt());
    if (isMarked === true || appendonly) return true;
    return modifiedMs === null ? said !== undefined : modifiedMs >= world.files.modifiedMs(persistence.savePath)!;
  }

  /**
   * A backup may be a copy of the node's very last save. It has then come after the last write to the log and after the marks.
   * That proves nothing if the log was touched after that write, as by a copy or a chown of the whole directory.
   */
  private isSavePutBack(loggedMs: number | null): boolean {
    const { persistence, world } = this.node;
    if (loggedMs === null) return false;
    const markedMs = this.ownSaves.markNames.map((name) => world.files.modifiedMs(pathIn(this.logPath, name))!);
    return world.files.touchedMs(persistence.savePath)! > Math.max(loggedMs, ...markedMs);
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

  get logPath(): string {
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
