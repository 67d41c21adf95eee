/**
 * Gives a message to `address-hook`, which is a URL or a program. Only the admin's own settings can name it.
 */
import { execFile } from 'node:child_process';
import { isAbsolute } from 'node:path';
import { printable } from '../../../parts/documents';
import type { Platform } from '../platform';
import { postJson } from '../webhook';
import type { AddressMessage } from './records';

const PROGRAM_MS_MAX = 60_000;
const LOGGED_CHARACTERS_MAX = 500;

/** Resolves with the reason of a failure, or with null. Viewers see the reason, so the program's output is only logged. */
export async function callHook(
  { settings, stopping, world }: Platform,
  message: AddressMessage,
): Promise<string | null> {
  const hook = settings['address-hook'];
  if (!isAbsolute(hook)) return postJson(world.timers, hook, message);
  const options = { timeout: PROGRAM_MS_MAX, killSignal: 'SIGKILL', signal: stopping } as const;
  return new Promise<string | null>((resolve) => {
    const child = execFile(hook, [], options, (error, _, output) => {
      if (error === null) return resolve(null);
      if (output !== '')
        world.log('warning', `address-hook: ${printable(output.trim().slice(-LOGGED_CHARACTERS_MAX))}`);
      if (error.killed) resolve(`the program did not end within ${PROGRAM_MS_MAX / 1000} s`);
      else resolve(`the program failed with ${error.code ?? error.signal}`);
    });
    // A program may end without reading.
    child.stdin?.on('error', () => undefined).end(`${JSON.stringify(message)}\n`);
  }).catch(({ code }: NodeJS.ErrnoException) => `the program failed with ${code}`);
}
