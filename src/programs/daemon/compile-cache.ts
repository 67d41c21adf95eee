/**
 * Lets a program start from the code that an earlier run has compiled, by Node's compile cache.
 *
 * Node runs whatever it finds in that cache, also for a module that is loaded weeks later. Its own choice is the temporary folder,
 * where another user could put files as soon as the system has cleaned it. So the cache is in a folder that nobody else can write
 * or replace. Without such a folder, the program compiles its code as usual and says nothing.
 *
 * Node never deletes from its cache, and takes the last free bytes of a disk. So each installation has a subfolder, a new one
 * removes the oldest, and a disk that is nearly full is left to the data.
 */
import { existsSync, mkdirSync, readdirSync, rmSync, statfsSync, statSync } from 'node:fs';
import module from 'node:module';
import { homedir } from 'node:os';
import { basename, dirname, isAbsolute, join } from 'node:path';

const INSTALLATIONS_MAX = 8;
const FREE_BYTES_MIN = 256 * 1024 * 1024;
const WRITABLE_BY_OTHERS = 0o022;

/** Call this before the program is imported. Where one of Node's own variables is set, Node follows that. */
export function useCompileCache(): void {
  const { CACHE_DIRECTORY, NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE, XDG_CACHE_HOME } = process.env;
  if (NODE_COMPILE_CACHE || NODE_DISABLE_COMPILE_CACHE) return;
  try {
    // systemd names a folder for a service, whose user may have no home.
    const parent = CACHE_DIRECTORY?.split(':')[0] || XDG_CACHE_HOME || privateFolderIn(homedir(), '.cache');
    if (!existsSync(parent)) privateFolderIn(dirname(parent), basename(parent));
    const { bavail, bsize } = statfsSync(parent);
    if (bavail * bsize < FREE_BYTES_MIN) return;
    module.enableCompileCache(installationIn(privateFolderIn(parent, 'slotcache-code')));
    removeLeftovers(module.getCompileCacheDir()!);
  } catch {
    // The folder is unfit, or this is Deno, which has no such cache.
  }
}

/** Makes the folder if it is missing. @throws if it cannot, or if another user could change what is in it */
function privateFolderIn(parent: string, name: string): string {
  const folder = join(parent, name);
  demandPrivate(parent);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  demandPrivate(folder);
  return folder;
}

function demandPrivate(path: string): void {
  if (!isAbsolute(path)) throw new Error(`${path} would be another folder at each start`);
  const { mode, uid } = statSync(path);
  // Windows has no such owners and modes.
  if (process.geteuid === undefined) return;
  if ((uid !== 0 && uid !== process.geteuid()) || (mode & WRITABLE_BY_OTHERS) !== 0)
    throw new Error(`another user can change ${path}`);
}

/** Returns the subfolder for this Node and this copy of the package, which is known by one of its files. */
function installationIn(folder: string): string {
  const { ctimeMs, ino } = statSync(new URL(import.meta.url));
  const own = join(folder, `${process.version}-${ino}-${Math.floor(ctimeMs)}`);
  if (mkdirSync(own, { recursive: true }) === undefined) return own;
  const others = readdirSync(folder)
    .map((name) => join(folder, name))
    .filter((path) => path !== own)
    .sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  for (const path of others.slice(INSTALLATIONS_MAX - 1)) rmSync(path, { recursive: true, force: true });
  return own;
}

/** Node leaves its temporary file when a write fails, as under a quota. Only those files have a dot in their names. */
function removeLeftovers(folder: string): void {
  for (const name of readdirSync(folder)) if (name.includes('.')) rmSync(join(folder, name), { force: true });
}
