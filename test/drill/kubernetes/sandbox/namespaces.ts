/**
 * Namespaces: the walls of the sandbox. A kubelet that is really root changes the kernel settings and cgroups of its
 * machine, so these always hold:
 *
 * - The users inside are unprivileged users outside. Root is needed only to write that mapping and to enter.
 * - The network has no interface to the outside and no default route.
 * - All files are written to memory file systems of the namespaces. They come in and go out through pipes, so the users
 *   inside need no access to the checkout.
 * - The first process ends when its creator does, even by SIGKILL. The kernel then ends and frees everything else.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { BRIDGE, DOMAIN, ENVIRONMENT, NODE_ADDRESS, NODE_NAME, SERVICE_RANGE } from './layout';
import { outputOf } from './programs';

/** This is above the ranges that useradd and systemd give out. */
const FIRST_ID = 0x7000_0000;
const ID_MAP = `0 ${FIRST_ID} 65536`;
const KINDS = ['--user', '--mount', '--net', '--uts', '--ipc', '--cgroup'];
const UNSHARE = [...KINDS, '--pid', '--fork', '--kill-child', '--mount-proc'];
const UNPRIVILEGED = { uid: FIRST_ID, gid: FIRST_ID, cwd: '/', env: { PATH: '/usr/bin:/bin' } };

export const LIFETIME_HOURS_MAX = 3;
/** It waits for the end of its input. A waiting shell also collects the processes that have lost their parents. */
const FIRST_PROCESS = `echo started; timeout ${LIFETIME_HOURS_MAX}h cat; exit`;

const SETUP = `
for folder in /run /opt /tmp /var/tmp /var/lib /var/log /dev/shm; do mount -n -t tmpfs tmpfs $folder; done
printf 'nameserver ${NODE_ADDRESS}\\nsearch ${DOMAIN}\\n' >/run/resolv.conf
# The file may be a link into /run, whose target is now gone.
resolver=$(readlink -m /etc/resolv.conf)
[ -e $resolver ] || install -D /run/resolv.conf $resolver
mount --bind /run/resolv.conf $resolver
mount --make-rshared /
hostname ${NODE_NAME}
ip link set lo up
# Without an address of its own, a bridge takes that of a port, and changes it when that pod leaves.
ip link add ${BRIDGE} address 02:00:00:00:00:01 up type bridge
ip address add ${NODE_ADDRESS}/24 dev ${BRIDGE}
ip route add ${SERVICE_RANGE} dev ${BRIDGE}
`;

/** Returns why this machine cannot have the namespaces, or null if it can. */
export function whyNoNamespaces(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'only root on Linux can map a range of users';
  const { status, error, stderr } = spawnSync('unshare', [...UNSHARE, 'true'], { ...UNPRIVILEGED, encoding: 'utf8' });
  return status === 0 ? null : `unprivileged users cannot make namespaces: ${error?.message ?? stderr.trim()}`;
}

export function requireSandbox(pid: number | 'self'): void {
  const path = `/proc/${pid}/uid_map`;
  const map = existsSync(path) ? readFileSync(path, 'utf8').trim().replace(/\s+/g, ' ') : null;
  if (map !== ID_MAP) throw new Error(`the process ${pid} is not in a sandbox`);
}

export class Namespaces {
  private constructor(
    readonly pid: number,
    /** Resolves when all processes have ended. */
    readonly close: () => Promise<void>,
  ) {}

  static async create(): Promise<Namespaces> {
    const child = spawn('unshare', [...UNSHARE, 'sh', '-c', FIRST_PROCESS], { ...UNPRIVILEGED, detached: true });
    const ended = once(child, 'exit');
    const namespaces = new Namespaces(child.pid!, async () => {
      child.stdin.destroy();
      await ended;
    });
    try {
      await Promise.race([once(child.stdout, 'data'), ended]);
      for (const file of ['uid_map', 'gid_map']) writeFileSync(`/proc/${child.pid}/${file}`, ID_MAP);
      await namespaces.run(['sh', '-ec', SETUP]);
      return namespaces;
    } catch (error) {
      await namespaces.close();
      throw error;
    }
  }

  /** Uses the namespaces that another process keeps. `close` leaves them as they are. */
  static borrow(pid: number): Namespaces {
    requireSandbox(pid);
    return new Namespaces(pid, async () => {});
  }

  run(command: readonly string[]): Promise<string> {
    return outputOf(['nsenter', ...this.entering(command)]);
  }

  /** Runs a command with the input and output of this process. Resolves with whether it succeeds. */
  async runAttached(command: readonly string[]): Promise<boolean> {
    const [status] = await once(spawn('nsenter', this.entering(command), { stdio: 'inherit' }), 'exit');
    return status === 0;
  }

  /** Copies entries of a folder of the machine into a folder inside. */
  copyIn(source: string, target: string, names: readonly string[] = ['.']): void {
    const unpack = this.entering(['sh', '-c', 'mkdir -p "$0" && tar -xo -C "$0"', target]);
    const pipeline = 'tar -c -C "$0" -T - | nsenter "$@"';
    execFileSync('bash', ['-o', 'pipefail', '-c', pipeline, source, ...unpack], { input: names.join('\n') });
  }

  /** Copies the content of a folder inside into a folder of the machine. Logs may grow meanwhile. */
  copyOut(source: string, target: string): void {
    const pack = this.entering(['tar', '-c', '-C', source, '.']);
    spawnSync('sh', ['-c', 'mkdir -p "$0" && nsenter "$@" | tar -xo -C "$0"', target, ...pack]);
  }

  /** Returns the arguments of nsenter, which makes its process the root user of the namespaces. */
  private entering(command: readonly string[]): string[] {
    requireSandbox(this.pid);
    const variables = Object.entries(ENVIRONMENT).map(([name, value]) => `${name}=${value}`);
    const pids = `--pid=/proc/${this.pid}/ns/pid_for_children`;
    return [`--target=${this.pid}`, ...KINDS, pids, 'env', '-i', ...variables, ...command];
  }
}
