/**
 * Machine: a root shell on what looks like a machine of its own, for the commands that the documentation prints.
 *
 * It has its own processes, host name and network. Its files are those of this machine under an overlay in memory, so
 * it may write to /etc and use fixed ports, and nothing remains. Needs Linux and root. stand-ins.sh replaces the programs
 * that need more than that.
 */
import { spawn, spawnSync, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmdirSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export const hasMachines = process.getuid?.() === 0 && spawnSync('unshare', ['-mnupf', 'ip', 'link']).status === 0;

const TIMEOUT_MS = 90_000;
const DONE = '<the script has ended>';
const STAND_INS = readFileSync(new URL('stand-ins.sh', import.meta.url), 'utf8');
/** Arguments: an empty directory, the host name, the directory that all machines share. */
const BOOT = `
  mount -t tmpfs tmpfs "$1"
  cd "$1"
  mkdir upper work root
  mount -t overlay overlay -o lowerdir=/,upperdir=upper,workdir=work root
  mkdir -p root/project
  mount --bind "$3" root/project
  mount --rbind /dev root/dev
  mount -t proc proc root/proc
  hostname "$2"
  ip link set lo up
  exec chroot root bash -e 2>&1`;

export class Machine {
  private output = '';
  private readonly directory = mkdtempSync(join(tmpdir(), 'slotcache-machine-'));
  private readonly shell: ChildProcessWithoutNullStreams;
  private readonly ended: Promise<unknown>;

  /**
   * @param project a directory in which the package is installed; it is /project here, and the shell begins there
   * @param network the command prefix that enters its network namespace; by default it has only a loopback interface
   */
  constructor(
    readonly name: string,
    project: string,
    network: readonly string[] = ['unshare', '-n'],
  ) {
    const [program, ...args] = [...network, 'unshare', '-mupf', '--kill-child', 'sh', '-ec', BOOT];
    this.shell = spawn(program, [...args, 'boot', this.directory, name, project], {
      env: { PATH: process.env['PATH'], HOME: '/tmp' },
    });
    this.ended = once(this.shell, 'close');
    for (const stream of [this.shell.stdout, this.shell.stderr]) stream.on('data', (data) => (this.output += data));
    this.shell.stdin.on('error', () => undefined).write(`${STAND_INS}\ncd /project\n`);
  }

  /** Resolves with the output of a script. Rejects if one of its commands fails, which also ends the machine. */
  async run(script: string): Promise<string> {
    const endMs = Date.now() + TIMEOUT_MS;
    this.output = '';
    this.shell.stdin.write(`{\n${script}\n} </dev/null\necho '${DONE}'\n`);
    while (!this.output.includes(DONE)) {
      if (this.shell.exitCode !== null || Date.now() > endMs)
        throw new Error(`on ${this.name}:\n${script}\n${this.output.slice(-3000)}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    return this.output.replace(DONE, '').trim();
  }

  async stop(): Promise<void> {
    this.shell.kill('SIGKILL');
    await this.ended;
    rmdirSync(this.directory);
  }
}
