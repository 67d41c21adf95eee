/**
 * Runs the command line of this process, and ends the process.
 */
import { parse } from 'node:path';
import { realTimers } from '../../base';
import { useNameCache } from '../../net';
import { runProgram } from './program';
import { processTerminal } from './terminal';

/** Names of options and settings, rules of users with a password or its hash, and URLs with a login or a query. */
const MAY_HAVE_SECRET = /pass|token|secret|auth|(?:^|\s)[<>#!]|:\/\/.*[@?]/is;

export async function runCommandLine(args: readonly string[]): Promise<void> {
  const { name } = parse(process.argv[1]);
  // The title replaces the arguments in the list of processes, where a password would stand during a whole import.
  if (args.some((word) => MAY_HAVE_SECRET.test(word))) process.title = name;
  process.umask(0o077);
  // The first process of a container ignores the signals for which it has no handler.
  if (process.pid === 1) process.on('SIGTERM', () => process.exit(143)).on('SIGINT', () => process.exit(130));
  useNameCache(realTimers, true);
  const exitCode = await runProgram(args, processTerminal(), name);
  // Abandoned connection attempts would keep the process alive until the operating system gives them up too.
  process.stdout.write('', () => process.exit(exitCode));
}
