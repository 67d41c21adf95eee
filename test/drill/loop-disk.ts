/**
 * LoopDisk: a disk that can lose power. It is an ext4 file system in a file, shut down by the ioctl that the
 * ext4 developers use for tests (EXT4_IOC_SHUTDOWN without a flush of the log). Data that were not synced are
 * lost, and so are file names that were not synced.
 *
 * ext4 cannot reproduce one fault: a directory that was not synced. It persists file names together with any
 * synced file. The simulated disk (src/testing/disk) does lose such names.
 *
 * Each power cut is verified: a synced file exists afterwards, an unsynced file does not, and writes fail in
 * between. Only root may mount. Node has no ioctl, so a small Python process makes the call.
 */
import { execFileSync, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, fsyncSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mount, unmount, whyNoMount } from './mounts';

const BYTES = 512 * 1024 * 1024;
const CUTTER = `
import fcntl, os, struct, sys
disk = os.open(sys.argv[1], os.O_RDONLY)
print('ready', flush=True)
sys.stdin.readline()
fcntl.ioctl(disk, 0x8004587d, struct.pack('I', 2))
`;
const KEPT = 'synced';
const LOST = 'not-synced';

/** Returns why this machine cannot have a LoopDisk, or null if it can. */
export function whyNoLoopDisk(): string | null {
  const missing = ['mkfs.ext4', 'python3'].find((name) => spawnSync('which', [name]).status !== 0);
  return whyNoMount() ?? (missing === undefined ? null : `there is no ${missing}`);
}

export class LoopDisk {
  readonly path: string;
  private readonly image: string;
  private cutter!: ChildProcess;

  /** @param folder for the image and the mount point */
  constructor(folder: string) {
    this.image = join(folder, 'disk.img');
    this.path = join(folder, 'disk');
    mkdirSync(this.path);
    writeFileSync(this.image, '');
    execFileSync('truncate', ['-s', String(BYTES), this.image]);
    execFileSync('mkfs.ext4', ['-q', this.image]);
    this.mount();
  }

  /** Cuts the power. `atCut` is called immediately before. */
  async cutPower(atCut: () => void): Promise<void> {
    await once(this.cutter.stdout!, 'data');
    writeFileSync(join(this.path, KEPT), KEPT);
    syncFile(join(this.path, KEPT));
    syncFile(this.path);
    writeFileSync(join(this.path, LOST), LOST);
    const done = once(this.cutter, 'exit');
    atCut();
    this.cutter.stdin!.write('\n');
    const [code] = await done;
    if (code !== 0) throw new Error('the power could not be cut');
    if (canWrite(join(this.path, 'afterwards'))) throw new Error('the power was not cut: the disk still takes writes');
  }

  /** Restores the power after a cut. No process may have files open on the disk. */
  remount(): void {
    execFileSync('umount', [this.path]);
    // A mount namespace that was created meanwhile still holds the dead file system, and the same file would lead to it again.
    execFileSync('cp', ['--sparse=always', this.image, `${this.image}.new`]);
    execFileSync('mv', [`${this.image}.new`, this.image]);
    this.mount();
    if (contentOf(join(this.path, KEPT)) !== KEPT) throw new Error('the disk has lost synced data');
    if (contentOf(join(this.path, LOST)) === LOST) throw new Error('the power was not cut: the disk has unsynced data');
    for (const name of [KEPT, LOST]) rmSync(join(this.path, name), { force: true });
  }

  dispose(): void {
    this.cutter.kill('SIGKILL');
    unmount(this.path);
    rmSync(this.image);
  }

  private mount(): void {
    mount(['-o', 'loop', this.image], this.path);
    this.cutter = spawn('python3', ['-c', CUTTER, this.path], { stdio: ['pipe', 'pipe', 'inherit'] });
  }
}

function syncFile(path: string): void {
  const file = openSync(path, 'r');
  fsyncSync(file);
  closeSync(file);
}

function canWrite(path: string): boolean {
  try {
    writeFileSync(path, path);
    return true;
  } catch {
    return false;
  }
}

function contentOf(path: string): string | null {
  return existsSync(path) ? readFileSync(path, 'utf8') : null;
}
