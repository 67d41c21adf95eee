/**
 * Directory: the files of a member beside the folder `log`.
 *
 *   members   the version of the format, and the ids of the founders. Version 2 begins with the roster, which 0.3.0 would drop.
 *   disks     a word that only earlier versions read, and a line `number incarnation` for each member that this one has listened to
 *
 * The roster has the disks too, but only after a commit. A disk is written here before its first vote or acknowledgement counts.
 */
import { dirname, join } from 'node:path';
import { demand, readWhole, replaceFile, type Files } from '../../base';
import type { NodeId } from '../../raft';

export class Directory {
  readonly log: string;
  /** The members prove it to each other, so it is the same in all versions. */
  readonly clusterName: string;
  private readonly disks = new Map<NodeId, string>();
  private hasRoster: boolean;

  /** @throws CacheError BAD_SETTING, FILE_FAILED */
  constructor(
    private readonly files: Files,
    private readonly path: string,
    private readonly founders: readonly number[],
  ) {
    this.log = join(path, 'log');
    this.clusterName = this.membersText(1);
    makeDirectories(files, path);
    for (const name of ['members', 'disks', 'log']) files.makePrivate(join(path, name));
    if (this.read('members') === '') {
      this.write('disks', 'new');
      this.write('members', this.clusterName);
    }
    const saved = this.read('members');
    this.hasRoster = saved === this.membersText(2);
    // With other founders, a majority of the new list need not know what one of the old list has decided.
    demand(
      saved === this.clusterName || this.hasRoster,
      `the ids in \`peers\` cannot change, and ${join(path, 'members')} has '${saved}'; use addMember() and removeMember()`,
    );
    const disks = this.read('disks');
    for (const [, number, disk] of disks.matchAll(/^(\d+) (\S+)/gm)) this.disks.set(Number(number), disk);
  }

  diskOf(number: NodeId): string {
    return this.disks.get(number) ?? '';
  }

  noteDisk(number: NodeId, disk: string): void {
    this.disks.set(number, disk);
    this.writeDisks();
  }

  /** A member that has no log has counted nobody's vote. */
  forgetDisks(): void {
    this.disks.clear();
    this.writeDisks();
  }

  noteRoster(): void {
    if (!this.hasRoster) this.write('members', this.membersText(2));
    this.hasRoster = true;
  }

  private writeDisks(): void {
    this.write('disks', ['new', ...Array.from(this.disks, (pair) => pair.join(' '))].join('\n'));
  }

  private membersText(version: 1 | 2): string {
    return `slotcache-raft ${version}: ${this.founders.join(' ')}`;
  }

  private read(name: string): string {
    const path = join(this.path, name);
    return this.files.size(path) === null ? '' : readWhole(this.files, path).toString().trim();
  }

  private write(name: string, text: string): void {
    replaceFile(this.files, join(this.path, name), `${text}\n`);
  }
}

function makeDirectories(files: Files, dir: string): void {
  if (dirname(dir) === dir || files.list(dir).length > 0) return;
  makeDirectories(files, dirname(dir));
  files.makeDirectory(dir);
  files.syncDirectory(dirname(dir));
}
