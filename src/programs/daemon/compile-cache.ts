/**
 * Lets a program start from the code that an earlier run has compiled, by Node's compile cache.
 *
 * Node runs whatever it finds in that cache, and its own choice of a folder is one that all users share. So each user gets a
 * folder that nobody else can write or replace. Without such a folder, the program compiles its code as usual and says nothing.
 */
import { lstatSync, mkdirSync, statSync } from 'node:fs';
import { enableCompileCache } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

const STICKY = 0o1000;
const WRITABLE_BY_OTHERS = 0o022;
const RIGHTS_OF_OTHERS = 0o077;

/** Call this before the program is imported. If NODE_COMPILE_CACHE or NODE_DISABLE_COMPILE_CACHE is set, Node follows that. */
export function useCompileCache(): void {
  const { CACHE_DIRECTORY, NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE } = process.env;
  if (NODE_COMPILE_CACHE || NODE_DISABLE_COMPILE_CACHE) return;
  // systemd names a folder for a service, which may be unable to write anywhere else.
  const folder = privateFolderIn(CACHE_DIRECTORY?.split(':')[0] || tmpdir());
  if (folder !== null) enableCompileCache(folder);
}

/** Makes the folder of this user if it is missing. Returns null if another user could change what is in it. */
function privateFolderIn(parent: string): string | null {
  const user = process.geteuid?.();
  const folder = join(parent, `slotcache-code-${user ?? 'cache'}`);
  try {
    const { mode, uid } = statSync(parent);
    const isParentSafe = (uid === 0 || uid === user) && ((mode & WRITABLE_BY_OTHERS) === 0 || (mode & STICKY) !== 0);
    // Windows has no such owners and modes, but each of its users has a temporary folder.
    if (user !== undefined && !isParentSafe) return null;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const own = lstatSync(folder);
    const isPrivate = own.isDirectory() && own.uid === user && (own.mode & RIGHTS_OF_OTHERS) === 0;
    return user === undefined || isPrivate ? folder : null;
  } catch {
    return null;
  }
}
