/**
 * A project outside the checkout in which the package is installed, as a user would have it.
 */
import { execFile } from 'node:child_process';
import { chmodSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../../harness/daemon';

/** Resolves with the standard output of a command. It does not inherit the variables of the npm that runs the tests. */
export function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const env = Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => !/^(npm_(command|config_local_prefix|lifecycle|package)|INIT_CWD|NODE_ENV)/.test(name),
    ),
  );
  return new Promise((resolve, reject) => {
    execFile(program, args, { cwd, env }, (error, stdout) =>
      error === null ? resolve(stdout) : reject(new Error(`${error.message}\n${stdout}`)),
    );
  });
}

export function emptyProject(): string {
  const project = mkdtempSync(join(tmpdir(), 'slotcache-project-'));
  // Daemons run as another user.
  chmodSync(project, 0o755);
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  return project;
}

export async function install(project: string, ...packages: string[]): Promise<void> {
  await run(project, 'npm', 'install', '--no-audit', '--no-fund', '--prefer-offline', ...packages);
}

/** Packs a checkout into the project. Returns the path of the tarball. */
export async function pack(project: string, checkout = ROOT): Promise<string> {
  const [{ filename }] = JSON.parse(await run(checkout, 'npm', 'pack', '--json', '--pack-destination', project));
  return join(project, filename);
}
