/**
 * Lets a program start from the code that an earlier run has compiled, by Node's compile cache.
 *
 * Node runs whatever it finds in that cache, and its own choice of a folder is one that all users share. So each user gets a
 * folder that nobody else can write or replace. Without such a folder, the program compiles its code as usual and says nothing.
 *
 * Node never deletes from its cache. So each installation has a subfolder, and a new one removes the oldest.
 */
import { lstatSync, mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import module from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const INSTALLATIONS_MAX = 8;
const STICKY = 0o1000;
const WRITABLE_BY_OTHERS = 0o022;
const RIGHTS_OF_OTHERS = 0o077;

/** Call this before the program is imported. Where one of Node's own variables is set, Node follows that. */
export function useCompileCache(): void {
  const { CACHE_DIRECTORY, NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE } = process.env;
  if (NODE_COMPILE_CACHE || NODE_DISABLE_COMPILE_CACHE) return;
  try {
    // systemd names a folder for a service, which may be unable to write anywhere else.
    const folder = privateFolderIn(CACHE_DIRECTORY?.split(':')[0] || tmpdir());
    if (folder !== null) module.enableCompileCache(installationIn(folder));
  } catch {
    // The folder cannot be written, or this is Deno, which has no such cache.
  }
}

/** Makes the folder of this user if it is missing. Returns null if another user could change what is in it. */
function privateFolderIn(parent: string): string | null {
  const user = process.geteuid?.();
  // Windows has no such owners and modes, but each of its users has a temporary folder.
  if (user === undefined) return join(parent, 'slotcache-code');
  const { mode, uid } = statSync(parent);
  const mayOthersReplace = (mode & WRITABLE_BY_OTHERS) !== 0 && (mode & STICKY) === 0;
  if (mayOthersReplace || (uid !== 0 && uid !== user)) return null;
  const folder = join(parent, `slotcache-code-${user}`);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const own = lstatSync(folder);
  return own.isDirectory() && own.uid === user && (own.mode & RIGHTS_OF_OTHERS) === 0 ? folder : null;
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
