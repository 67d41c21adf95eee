/**
 * Gives a daemon that was started directly the number of V8 threads that node-flags.ts chooses.
 *
 * Node reads that number only at its start. So the process replaces itself by a new Node (`execve`), before it has loaded
 * the daemon. It keeps its pid, its standard streams and its arguments, by which supervisors know it: the flag travels
 * in NODE_OPTIONS. Where that is not possible, the daemon runs with the threads that it has.
 */
import { realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { nodeFlags } from './node-flags';

/** This variable is set only for the new Node. It has the former NODE_OPTIONS. */
const FORMER_OPTIONS = 'SLOTCACHE_FORMER_NODE_OPTIONS';

/** Does not return if the process is replaced. */
export function fitThreadCount(programUrl: string): void {
  const { argv, argv0, env, execArgv, execPath } = process;
  const flags = nodeFlags();
  try {
    if (env[FORMER_OPTIONS] === undefined && flags.length > 0 && mayReplace(programUrl)) {
      env[FORMER_OPTIONS] = env.NODE_OPTIONS ?? '';
      env.NODE_OPTIONS = [...flags, env[FORMER_OPTIONS]].join(' ');
      process.execve?.(execPath, [argv0, ...execArgv, ...argv.slice(1)], { ...env });
    }
  } catch {
    // This system has no `execve`, or does not permit it.
  }
  if (env[FORMER_OPTIONS] !== undefined) env.NODE_OPTIONS = env[FORMER_OPTIONS];
  delete env[FORMER_OPTIONS];
}

/** A channel to the parent, a debugger and inherited files would be lost, and a program that imports this one would run twice. */
function mayReplace(programUrl: string): boolean {
  const { argv, env, execArgv } = process;
  return (
    isMainThread &&
    process.send === undefined &&
    !/--(inspect|v8[-_]pool[-_]size)/.test([...execArgv, env.NODE_OPTIONS].join(' ')) &&
    !argv.some((word) => /^\/(dev|proc\/self)\/fd\//.test(word)) &&
    realpathSync(argv[1]) === fileURLToPath(programUrl)
  );
}
