/** The processes of containers. They are found in containerd's files, so that no API server is needed. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { outputOf } from './programs';

const TASKS = '/run/containerd/io.containerd.runtime.v2.task/k8s.io';

/** Signals the containers of one pod, or with null of all pods of the namespace. Returns their number. */
export function killContainers(namespace: string, pod: string | null, name: NodeJS.Signals = 'SIGKILL'): number {
  return processesOf(namespace, pod).filter((pid) => signal(pid, name)).length;
}

/** Takes the pod's network interface down, so that its address neither answers nor refuses. */
export async function unplugPod(namespace: string, pod: string): Promise<void> {
  for (const pid of processesOf(namespace, pod))
    await outputOf(['nsenter', `--target=${pid}`, '--net', 'ip', 'link', 'set', 'eth0', 'down']);
}

/** Sends a signal, and returns whether the process exists. */
export function signal(pid: number, name: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, name);
  } catch {
    return false;
  }
}

function processesOf(namespace: string, pod: string | null): number[] {
  return (existsSync(TASKS) ? readdirSync(TASKS) : []).flatMap((task) => {
    try {
      const { annotations } = JSON.parse(readFileSync(`${TASKS}/${task}/config.json`, 'utf8'));
      const isWanted =
        annotations['io.kubernetes.cri.container-type'] === 'container' &&
        annotations['io.kubernetes.cri.sandbox-namespace'] === namespace &&
        (pod === null || annotations['io.kubernetes.cri.sandbox-name'] === pod);
      return isWanted ? [Number(readFileSync(`${TASKS}/${task}/init.pid`, 'utf8'))] : [];
    } catch {
      // This container is starting or has just ended.
      return [];
    }
  });
}
