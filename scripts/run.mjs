/**
 * `npm run bench | drill | fuzz | sim` and `npm start`: builds if a source has changed, then runs that program in this
 * process with the arguments that follow the name. `--help` prints what they are.
 *
 * npm passes SIGTERM and SIGINT on to this process, but after `kill -9` of npm nothing does. Therefore this process checks
 * whether npm is alive, and otherwise ends as after SIGTERM.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const NPM_CHECK_MS = 500;

const [node, , name, ...args] = process.argv;
const npm = process.env.npm_lifecycle_event === name ? findNpm() : null;
const build = ['scripts/build.mjs', '--if-stale', 'code', ...(name === 'start' ? [] : ['tools'])];
if (spawnSync(node, build, { stdio: 'inherit' }).status !== 0) process.exit(1);
if (npm !== null) {
  endWithNpm();
  setInterval(endWithNpm, NPM_CHECK_MS).unref();
}

const program = name === 'start' ? resolve('dist/bin/slotcache.js') : resolve('build', `${name}.js`);
// As if the program had been started directly: the drill starts itself again in other network namespaces.
process.argv = [node, program, ...args];
await import(pathToFileURL(program).href);

function endWithNpm() {
  try {
    process.kill(npm, 0);
  } catch {
    process.kill(process.pid, 'SIGTERM');
  }
}

/** Returns the process id of npm. It runs scripts in a shell; some shells replace themselves by the script's program. */
function findNpm() {
  const [parent, name] = parentAndName(process.ppid);
  return /^(.*\/)?[a-z]?[a-z]?sh$/.test(name) ? parent : process.ppid;
}

/** Reads /proc on Linux, where `ps` may be missing. */
function parentAndName(pid) {
  try {
    const [, name, parent] = /\((.*)\) \S (\d+)/s.exec(readFileSync(`/proc/${pid}/stat`, 'utf8'));
    return [Number(parent), name];
  } catch {
    const { stdout } = spawnSync('ps', ['-o', 'ppid=,comm=', '-p', String(pid)], { encoding: 'utf8' });
    const [, parent, name] = /^\s*(\d+)\s+(.*)$/m.exec(stdout ?? '') ?? [null, pid, ''];
    return [Number(parent), name];
  }
}
