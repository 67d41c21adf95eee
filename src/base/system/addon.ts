/**
 * Loads the prebuilt addons of native/.
 */
import { constants } from 'node:os';
import { join } from 'node:path';
import { packagePath } from './package-path';

type AddonName = 'sockets' | 'tls' | 'threads' | 'memory' | 'lock';

/** Returns the exports of an addon. @throws Error if it does not run here */
export function openAddon<Exports>(name: AddonName, folder = prebuiltFolder()): Exports {
  const module = { exports: {} };
  // With lazy binding, a missing function would end the process at its first call.
  process.dlopen(module, join(folder, `${name}-linux-${process.arch}.node`), constants.dlopen.RTLD_NOW);
  return module.exports as Exports;
}

function prebuiltFolder(): string {
  const { arch, platform, versions } = process;
  if (platform !== 'linux' || (arch !== 'x64' && arch !== 'arm64'))
    throw new Error(`it is built for Linux on x64 and arm64, not for ${platform} on ${arch}`);
  // These load addons, but have no libuv, or do not run it as Node does.
  const runtime = ['bun', 'deno', 'electron'].find((name) => name in versions);
  if (runtime !== undefined) throw new Error(`it is built for Node, not for ${runtime}`);
  return packagePath('native');
}
