/**
 * Kubernetes: what a scenario can do with the cluster. A scenario runs inside the sandbox, so it reaches pods and
 * Services by their addresses and names, and it has a Kubernetes namespace of its own.
 */
import type { Report } from '../../harness/report';
import { ApiError, callApi, list, type Resource } from './sandbox/api';
import { pidOf, startApiServer, stopComponent } from './sandbox/components';
import { killContainers, unplugPod } from './sandbox/containers';
import { type DnsFaults, setDnsFaults } from './sandbox/dns';
import { CHART, IMAGE } from './sandbox/layout';
import { outputOf } from './sandbox/programs';

/** The key of the label and of the taint of a node that has no kubelet. */
export const FAKE_NODE = 'drill/fake';

export interface ScenarioOptions {
  /** Whether a duration can fail the scenario. */
  readonly checksTimes: boolean;
}

export type Scenario = (kubernetes: Kubernetes, options: ScenarioOptions) => Promise<Report>;

export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly address: string | null;
  readonly node: string | null;
  readonly labels: Readonly<Record<string, string>>;
  readonly isReady: boolean;
  /** Whether the pod has been deleted and is in its grace period. */
  readonly isLeaving: boolean;
  readonly restarts: number;
}

interface PodResource extends Resource {
  readonly spec: { readonly nodeName?: string };
  readonly status: {
    readonly podIP?: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly containerStatuses?: readonly { readonly restartCount: number }[];
  };
}

export class Kubernetes {
  /** The path of a copy of the chart. */
  readonly chart = CHART;
  readonly image = IMAGE;
  private readonly dnsFaults: DnsFaults = { pinned: {}, cacheSeconds: 0 };
  private readonly podsPath: string;

  constructor(readonly namespace: string) {
    this.podsPath = `/api/v1/namespaces/${namespace}/pods`;
  }

  kubectl(args: readonly string[], input?: string): Promise<string> {
    return outputOf(['kubectl', '--namespace', this.namespace, ...args], { input });
  }

  helm(args: readonly string[], input?: string): Promise<string> {
    return outputOf(['helm', '--namespace', this.namespace, ...args], { input });
  }

  /** Starts no process, so it is cheap enough for polling. */
  async pods(selector = ''): Promise<Pod[]> {
    const pods = await list<PodResource>(`${this.podsPath}?labelSelector=${encodeURIComponent(selector)}`);
    return pods.map(({ metadata, spec, status }) => ({
      name: metadata.name,
      uid: metadata.uid,
      address: status.podIP ?? null,
      node: spec.nodeName ?? null,
      labels: metadata.labels ?? {},
      isReady: status.conditions?.find(({ type }) => type === 'Ready')?.status === 'True',
      isLeaving: metadata.deletionTimestamp !== undefined,
      restarts: status.containerStatuses?.[0].restartCount ?? 0,
    }));
  }

  /** Evicts a pod, as `kubectl drain` does. Resolves with false if a disruption budget refuses that. */
  async evict({ name }: Pod): Promise<boolean> {
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
    try {
      await callApi('POST', `${this.podsPath}/${name}/eviction`, eviction);
      return true;
    } catch (error) {
      if (error instanceof ApiError && error.status === 429) return false;
      throw error;
    }
  }

  /**
   * Ends a pod as the loss of its machine would, and deletes it by force. A deletion alone would still send SIGTERM, and
   * SIGKILL alone would close the connections.
   */
  async crash(pod: Pod): Promise<void> {
    await this.unplug(pod);
    this.kill(pod);
    await callApi('DELETE', `${this.podsPath}/${pod.name}?gracePeriodSeconds=0`);
  }

  /** Cuts a pod off from the network for good, which needs no API server. */
  unplug({ name }: Pod): Promise<void> {
    return unplugPod(this.namespace, name);
  }

  /** Sends a signal, which needs no API server. After SIGKILL, the kubelet starts the container again in the same pod. */
  kill({ name }: Pick<Pod, 'name'>, signal: NodeJS.Signals = 'SIGKILL'): void {
    if (killContainers(this.namespace, name, signal) === 0) throw new Error(`no container of ${name} is running`);
  }

  async withoutApiServer<Value>(during: () => Promise<Value>): Promise<Value> {
    await stopComponent('kube-apiserver');
    try {
      return await during();
    } finally {
      await startApiServer();
    }
  }

  /** Meanwhile DNS is silent, also for the scenario, and no volume is provided. */
  async withoutDns<Value>(during: () => Promise<Value>): Promise<Value> {
    process.kill(pidOf('add-ons'), 'SIGSTOP');
    return during().finally(() => process.kill(pidOf('add-ons'), 'SIGCONT'));
  }

  /** Makes DNS answer a full name with this address, or with null correctly again. */
  pinName(name: string, address: string | null): Promise<void> {
    this.dnsFaults.pinned[name] = address;
    return setDnsFaults(this.dnsFaults);
  }

  /** Makes DNS repeat each answer for this long, including the answer that a name does not exist. */
  cacheNames(seconds: number): Promise<void> {
    this.dnsFaults.cacheSeconds = seconds;
    return setDnsFaults(this.dnsFaults);
  }

  /** Adds nodes without a kubelet. Pods that tolerate `FAKE_NODE` are scheduled there, but never start. */
  async addNodes(nodes: readonly { readonly name: string; readonly zone: string }[]): Promise<void> {
    for (const { name, zone } of nodes) {
      const labels = { [FAKE_NODE]: 'true', 'kubernetes.io/hostname': name, 'topology.kubernetes.io/zone': zone };
      await callApi('POST', '/api/v1/nodes', {
        metadata: { name, labels },
        spec: { taints: [{ key: FAKE_NODE, effect: 'NoSchedule' }] },
        status: {
          capacity: { cpu: '16', memory: '64Gi', pods: '110' },
          conditions: [{ type: 'Ready', status: 'True' }],
        },
      });
    }
  }
}
