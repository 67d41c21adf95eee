/**
 * The command lines and files of Kubernetes' components. Most settings turn off what an unprivileged user may not do:
 * cgroups, and settings of the kernel. So no limit of a container is enforced.
 */
import { machine } from 'node:os';
import {
  API_URL,
  BRIDGE,
  CERTIFICATE,
  DEBIAN,
  DOMAIN,
  KUBECONFIG,
  NODE_ADDRESS,
  NODE_NAME,
  PAUSE_IMAGE,
  POD_RANGE,
  SERVICE_RANGE,
  STATE,
  TOKEN,
} from './layout';

/** One key serves TLS and signs the tokens of service accounts. */
export const KEY = `${STATE}/api.key`;
const ETCD_URL = 'http://127.0.0.1:2379';
const CONTROLLER_FLAGS = [`--kubeconfig=${KUBECONFIG}`, '--leader-elect=false', '--secure-port=0'];

export const COMMANDS = {
  etcd: ['etcd', `--data-dir=${STATE}/etcd`, `--listen-client-urls=${ETCD_URL}`, `--advertise-client-urls=${ETCD_URL}`],
  'kube-apiserver': [
    'kube-apiserver',
    `--etcd-servers=${ETCD_URL}`,
    `--bind-address=${NODE_ADDRESS}`,
    `--tls-cert-file=${CERTIFICATE}`,
    `--tls-private-key-file=${KEY}`,
    `--token-auth-file=${STATE}/tokens.csv`,
    '--authorization-mode=RBAC',
    `--service-account-issuer=${API_URL}`,
    `--service-account-key-file=${KEY}`,
    `--service-account-signing-key-file=${KEY}`,
    `--service-cluster-ip-range=${SERVICE_RANGE}`,
    '--kubelet-preferred-address-types=InternalIP',
    '--endpoint-reconciler-type=none',
    '--enable-priority-and-fairness=false',
    // Only the controller of the nodes' lifecycle would remove this plugin's taint.
    '--disable-admission-plugins=TaintNodesByCondition',
  ],
  'kube-controller-manager': [
    'kube-controller-manager',
    ...CONTROLLER_FLAGS,
    `--root-ca-file=${CERTIFICATE}`,
    // This controller would declare the nodes without a kubelet lost.
    '--controllers=*,-node-lifecycle-controller',
  ],
  'kube-scheduler': ['kube-scheduler', ...CONTROLLER_FLAGS],
  containerd: ['containerd', `--config=${STATE}/containerd.toml`],
  kubelet: [
    'kubelet',
    `--config=${STATE}/kubelet.json`,
    `--kubeconfig=${KUBECONFIG}`,
    `--node-ip=${NODE_ADDRESS}`,
    `--node-labels=topology.kubernetes.io/zone=${NODE_NAME}`,
  ],
  'kube-proxy': [
    'env',
    `LD_LIBRARY_PATH=${DEBIAN}/usr/lib/${machine()}-linux-gnu`,
    'kube-proxy',
    `--kubeconfig=${KUBECONFIG}`,
    '--proxy-mode=nftables',
    // Replies between two pods then pass the node's address translation, even if the bridge has no netfilter.
    '--masquerade-all',
    '--conntrack-max-per-core=0',
    '--conntrack-tcp-timeout-established=0',
    '--conntrack-tcp-timeout-close-wait=0',
  ],
} satisfies Record<string, readonly string[]>;

const CONTAINERD = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${PAUSE_IMAGE}"
disable_cgroup = true
disable_apparmor = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "${DEBIAN}/usr/lib/cni"
conf_dir = "${STATE}/cni"
`;

const KUBELET = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  // In the sandbox, kubelet 1.34 sometimes takes a pod for resized, and then crashes in `validateMemoryResizeAction`.
  featureGates: { KubeletInUserNamespace: true, InPlacePodVerticalScaling: false },
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  clusterDNS: [NODE_ADDRESS],
  clusterDomain: DOMAIN,
  volumePluginDir: `${STATE}/volume-plugins`,
  cgroupsPerQOS: false,
  enforceNodeAllocatable: [],
  failCgroupV1: false,
  failSwapOn: false,
  localStorageCapacityIsolation: false,
  makeIPTablesUtilChains: false,
  // What other programs do on this machine must neither evict pods nor remove images.
  evictionHard: { 'memory.available': '0%' },
  imageGCHighThresholdPercent: 100,
};

const POD_NETWORK = {
  cniVersion: '0.4.0',
  name: 'pods',
  plugins: [
    {
      type: 'bridge',
      bridge: BRIDGE,
      isGateway: true,
      hairpinMode: true,
      ipam: { type: 'host-local', subnet: POD_RANGE, routes: [{ dst: SERVICE_RANGE }] },
    },
  ],
};

const ACCESS = {
  apiVersion: 'v1',
  kind: 'Config',
  clusters: [{ name: 'drill', cluster: { server: API_URL, 'certificate-authority': CERTIFICATE } }],
  users: [{ name: 'drill', user: { token: TOKEN } }],
  contexts: [{ name: 'drill', context: { cluster: 'drill', user: 'drill' } }],
  'current-context': 'drill',
};

export const FILES: Readonly<Record<string, string>> = {
  [KUBECONFIG]: JSON.stringify(ACCESS),
  [`${STATE}/tokens.csv`]: `${TOKEN},drill,drill,system:masters\n`,
  [`${STATE}/containerd.toml`]: CONTAINERD,
  [`${STATE}/kubelet.json`]: JSON.stringify(KUBELET),
  [`${STATE}/cni/pods.conflist`]: JSON.stringify(POD_NETWORK),
};
