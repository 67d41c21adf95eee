# The guide is docs/guides/kubernetes.md. An upgrade that changes a value marked "fixed" is refused, with the remedy.

# One data node and nothing else. Groups, replicas, proxies and modes of databases then do not apply. Fixed.
standalone: false
# A group is a master with its replicas, and has a share of the keys.
groups: 2
replicas: 1
# null leaves their number to an autoscaler of your own. See also `proxy.autoscaling`.
proxies: 2

# The data of each data node, such as 512mb. `auto` follows its memory limit, or else its request.
maxmemory: auto
# Refuses sizes of memory and volumes that cannot work.
checkSizes: true
# Lets clients of Redis Cluster go straight to the data nodes (docs/guides/cluster-clients.md). It is fixed.
clusterClients: false
# Lets clients in Sentinel mode skip the proxy while one group has all slots (docs/guides/kubernetes.md).
directClients: false
# Modes of databases (docs/guides/applications.md), such as `1: whole`. A database that is not named keeps its mode.
databases: {}
# Settings of the data nodes (docs/reference/settings.md), such as `maxmemory-policy: allkeys-s3fifo` and `value-compression: true`.
# A list gives a setting several times. With volumes, `appendonly` is yes by default, and fixed.
settings: {}
# Settings of the whole cluster, such as `down-after-ms: 2000`. One that is not named keeps its value.
clusterSettings: {}
# legacy, logfmt or json.
logFormat: legacy

# Build it with deploy/Dockerfile. `global.imageRegistry` and `global.imagePullSecrets` apply too.
image:
  repository: slotcache
  # Empty: the appVersion of the chart.
  tag: ''
  digest: ''
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The volumes of the data nodes. Without them, a group loses its keys when all its pods end together. Fixed.
persistence:
  enabled: true
  # Three times the data of a full node, because a rewrite needs room for two snapshots and the log between them.
  size: 8Gi
  # Empty: the default class.
  storageClass: ''

auth:
  # Whether applications need a password. The pods of a cluster always use a secret among themselves.
  enabled: true
  # Empty: it is generated once.
  password: ''
  # Your own Secret with that password. After you change its content, restart the proxies or the standalone node.
  existingSecret: ''
  existingSecretKey: password
  # Another key of that Secret, with a password that works too while applications change over.
  alternateSecretKey: ''
  # A Secret whose key `users.acl` has lines such as `user app on >secret ~app:* +@all -@admin`. A change needs the same restart.
  existingUsersSecret: ''
  # Your own Secret with the key `internal-secret`, which applications must not know. Fixed, and so is its content.
  existingInternalSecret: ''

# TLS for all connections, except those of probes and metrics.
tls:
  # Fixed in a cluster.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. Applications check that the certificate has the name of the Service.
  # A renewed certificate needs no restart.
  existingSecret: ''
  # Whether clients must present a certificate too. The one above must be valid for servers and clients in any case.
  authClients: false

# The address of applications.
service:
  type: ClusterIP
  port: 6379
  annotations: {}
  # 0: Kubernetes chooses it.
  nodePort: 0
  loadBalancerSourceRanges: []

# Dumps on a schedule, such as '0 3 * * *', into a PersistentVolumeClaim of yours.
backup:
  schedule: ''
  timeZone: Etc/UTC
  existingClaim: ''
  keep: 7

# How the pods of each group, the config servers and the proxies are spread: preferred, required or none.
spread:
  hosts: preferred
  zones: preferred
# Lets a drain take only one pod of each group, one config server and one proxy at a time.
podDisruptionBudget:
  enabled: true

# `server`, `proxy`, `config` and `job` also take the keys of `pods`, and win over it.
# There are no limits of CPU, because a node that is throttled loses its lease.
server:
  resources:
    requests: { cpu: 250m }
    limits: { memory: 1Gi }
  # This covers the switch to a replica and the last save.
  terminationGracePeriodSeconds: 300
proxy:
  settings: {}
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }
  # A proxy that is to stop serves for this long first, so that the Service has dropped it.
  preStopSeconds: 5
  # Scales from `proxies` up by their mean CPU. It needs the metrics server.
  autoscaling: { enabled: false, maxReplicas: 8, targetCpu: 600m }
config:
  settings: {}
  resources:
    requests: { cpu: 100m, memory: 192Mi }
    limits: { memory: 512Mi }
  # The three config servers always have volumes. Fixed.
  persistence:
    size: 1Gi
    # Empty: the class of the data nodes.
    storageClass: ''
# The Jobs that move the data at an upgrade or a rollback, the backups, and `helm test`.
job:
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }
  activeDeadlineSeconds: 21600

# Labels of all objects and pods.
commonLabels: {}
pods:
  labels: {}
  annotations: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ''
  serviceAccountName: ''
  terminationGracePeriodSeconds: 30
  # V8 would start four threads beside the event loop, however small the request of CPU is.
  nodeOptions: --v8-pool-size=1
  # If your platform assigns users, set runAsUser, runAsGroup and fsGroup to null.
  securityContext:
    runAsNonRoot: true
    runAsUser: 1000
    runAsGroup: 1000
    fsGroup: 1000
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: { type: RuntimeDefault }
  containerSecurityContext:
    allowPrivilegeEscalation: false
    readOnlyRootFilesystem: true
    capabilities: { drop: [ALL] }
  readinessProbe: { periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 3 }
  # The limit is long, because a restart cures no overload.
  livenessProbe: { periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 12 }

networkPolicy:
  enabled: false
  # Who may connect as an application, and who may read metrics. An empty list means nobody.
  clientsFrom: [{ podSelector: {} }]
  metricsFrom: [{ namespaceSelector: {} }]

# These two need the Prometheus Operator. Give them the labels that your Prometheus selects.
podMonitor:
  enabled: false
  interval: 10s
  labels: {}
prometheusRule:
  enabled: false
  labels: {}
  # Names of alerts (docs/reference/alerts.md) to leave out.
  without: []
# A ConfigMap for the sidecar of Grafana. It needs `podMonitor`.
dashboard:
  enabled: false
  labels: { grafana_dashboard: '1' }

# The name of the Service, and the start of all other names. Empty: <release>-slotcache. Fixed.
fullnameOverride: ''
# Takes the place of `slotcache` in that name. Fixed.
nameOverride: ''
