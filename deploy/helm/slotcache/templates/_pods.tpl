{{/* The parts of pods. Each template takes a workload (see _names.tpl). */}}

{{/* The values of `pods` with those of the component over them, as JSON. */}}
{{- define "slotcache.podValues" -}}
{{ mergeOverwrite (deepCopy .root.Values.pods) (deepCopy (get .root.Values .component)) | toJson }}
{{- end }}

{{/* Not empty if applications log in at these pods. */}}
{{- define "slotcache.hasClients" -}}
{{ if or (eq .component (include "slotcache.front" .root)) (and (or .root.Values.clusterClients .root.Values.directClients) (eq .component "server")) }}yes{{ end }}
{{- end }}

{{/* The Secrets that a pod needs, by the name of their folder. */}}
{{- define "slotcache.secretVolumes" -}}
{{- $values := .root.Values -}}
{{- if not $values.standalone }}
internal:
  secretName: {{ include "slotcache.internalSecret" .root | quote }}
  items: [{ key: internal-secret, path: secret }]
{{- end }}
{{- if and $values.auth.enabled (or .isClient (include "slotcache.hasClients" .)) }}
password:
  secretName: {{ include "slotcache.passwordSecret" .root | quote }}
  items: [{ key: {{ include "slotcache.passwordKey" .root | quote }}, path: secret }]
{{- end }}
{{- with and (include "slotcache.hasClients" .) $values.auth.alternateSecretKey }}
alternate:
  secretName: {{ quote $values.auth.existingSecret }}
  items: [{ key: {{ quote . }}, path: secret }]
{{- end }}
{{- with and (include "slotcache.hasClients" .) $values.auth.existingUsersSecret }}
users:
  secretName: {{ quote . }}
  items: [{ key: users.acl, path: users.acl }]
{{- end }}
{{- if $values.tls.enabled }}
tls:
  secretName: {{ quote $values.tls.existingSecret }}
{{- end }}
{{- end }}

{{/* A pod without its containers. It ends within `spec`. A workload without `volume` gets an empty folder. `mount` is a further volume. */}}
{{- define "slotcache.pod" -}}
{{- $values := .root.Values -}}
{{- $own := include "slotcache.podValues" . | fromJson -}}
{{- if .precedesSecrets -}}
{{- /* The same sync may create the account of the other pods, and Kubernetes makes no pod whose account is missing. */ -}}
{{- $_ := set $own "serviceAccountName" $values.job.serviceAccountName -}}
{{- end -}}
{{- $annotations := $own.annotations | default dict -}}
{{- if and $values.auth.password (include "slotcache.hasClients" .) -}}
{{- /* A new password restarts the pods. The hash is short, so that it cannot confirm a guess. */ -}}
{{- $_ := set $annotations "slotcache/password" (sha256sum $values.auth.password | trunc 4) -}}
{{- end -}}
metadata:
  labels: {{- merge (include "slotcache.selector" . | fromYaml) ($own.labels | default dict) ($values.commonLabels | default dict) | toYaml | nindent 4 }}
  {{- with $annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- range $key := list "nodeSelector" "tolerations" "affinity" "priorityClassName" "serviceAccountName" "securityContext" "terminationGracePeriodSeconds" }}
  {{- with get $own $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- $pullSecrets := $values.imagePullSecrets }}
  {{- range ($values.global).imagePullSecrets }}
  {{- $pullSecrets = kindIs "string" . | ternary (dict "name" .) . | append $pullSecrets | uniq }}
  {{- end }}
  {{- with $pullSecrets }}
  imagePullSecrets: {{ toJson . }}
  {{- end }}
  volumes:
    {{- if not .volume }}
    - { name: data, emptyDir: {} }
    {{- end }}
    {{- range $name, $secret := include "slotcache.secretVolumes" . | fromYaml }}
    - name: {{ $name }}
      {{- /* The first sync may bring the Secrets too, after its hook. */}}
      secret: {{ empty $.precedesSecrets | ternary dict (dict "optional" true) | merge $secret | toJson }}
    {{- end }}
    {{- range append ($own.extraVolumes | default list) .mount | compact }}
    - {{ toJson . }}
    {{- end }}
{{- end }}

{{/* What the containers of daemons and Jobs have in common. */}}
{{- define "slotcache.container" -}}
{{- $own := include "slotcache.podValues" . | fromJson -}}
image: {{ include "slotcache.image" .root | quote }}
imagePullPolicy: {{ .root.Values.image.pullPolicy }}
securityContext: {{ toJson $own.containerSecurityContext }}
resources: {{ toJson $own.resources }}
terminationMessagePolicy: FallbackToLogsOnError
volumeMounts:
  - { name: data, mountPath: /data }
  {{- range $name, $_ := include "slotcache.secretVolumes" . | fromYaml }}
  - { name: {{ $name }}, mountPath: /secrets/{{ $name }}, readOnly: true }
  {{- end }}
  {{- with .mount }}
  - { name: {{ .name }}, mountPath: /{{ .name }} }
  {{- end }}
  {{- range $own.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
env:
  - { name: NODE_OPTIONS, value: {{ $own.nodeOptions | default "" | replace "$" "$$" | toJson }} }
  - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
  - { name: POD_IP, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
  {{- /* Kubernetes copies this label from the node from 1.35 on. Before that, the zone is empty. */}}
  - { name: ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
  {{- with and (eq .component "server") (include "slotcache.memoryResource" .root) }}
  - { name: MEMORY_BYTES, valueFrom: { resourceFieldRef: { resource: {{ . }}, divisor: "1" } } }
  {{- end }}
  {{- if eq .component "config" }}
  {{- range list "groups" "replicas" "databases" "clusterSettings" }}
  - name: INITIAL_{{ snakecase . | upper }}
    valueFrom: { configMapKeyRef: { name: {{ include "slotcache.recordName" $.root }}, key: {{ . }} } }
  {{- end }}
  {{- end }}
  {{- if not .group }}
  {{- include "slotcache.cachectlEnv" . | trim | nindent 2 }}
  {{- end }}
  {{- range $own.extraEnv }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* With these, slotcache needs no options. Dumps are restored where applications connect, because the password is there. */}}
{{- define "slotcache.cachectlEnv" -}}
{{- $values := .root.Values -}}
{{- if not $values.standalone }}
- { name: CACHECTL_SERVERS, value: {{ include "slotcache.configServers" (list .root 6390) | quote }} }
- { name: CACHECTL_PASSWORD_FILE, value: /secrets/internal/secret }
{{- end }}
{{- if or .isClient (eq .component (include "slotcache.front" .root)) }}
- { name: TMPDIR, value: {{ eq .component "server" | ternary "/scratch" "/data" }} }
{{- if $values.auth.enabled }}
- { name: CACHECTL_{{ if not $values.standalone }}PROXY_{{ end }}PASSWORD_FILE, value: /secrets/password/secret }
{{- end }}
{{- end }}
{{- if $values.tls.enabled }}
- { name: CACHECTL_TLS, value: "yes" }
- { name: CACHECTL_CACERT, value: /secrets/tls/ca.crt }
- { name: CACHECTL_CERT, value: /secrets/tls/tls.crt }
- { name: CACHECTL_KEY, value: /secrets/tls/tls.key }
{{- end }}
{{- end }}

{{- define "slotcache.daemonPod" -}}
{{- $own := include "slotcache.podValues" . | fromJson -}}
{{ include "slotcache.pod" . }}
  topologySpreadConstraints:
    {{- range $over, $key := dict "hosts" "kubernetes.io/hostname" "zones" "topology.kubernetes.io/zone" }}
    {{- $wish := get $.root.Values.spread $over }}
    {{- if ne $wish "none" }}
    - topologyKey: {{ $key }}
      maxSkew: 1
      whenUnsatisfiable: {{ eq $wish "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
      nodeTaintsPolicy: Honor
      labelSelector:
        matchLabels: {{- include "slotcache.selector" $ | nindent 10 }}
      {{- if eq $.component "proxy" }}
      {{- /* The proxies that an update replaces must not count. */}}
      matchLabelKeys: [pod-template-hash]
      {{- end }}
    {{- end }}
    {{- end }}
  containers:
    - name: {{ .component }}
      command: [cache-{{ .component }}]
      args:
        {{- include "slotcache.args.common" . | nindent 8 }}
        {{- include (printf "slotcache.args.%s" .component) . | nindent 8 }}
      {{- include "slotcache.container" . | nindent 6 }}
      ports:
        - { name: redis, containerPort: {{ include "slotcache.port" . }} }
        - { name: metrics, containerPort: 9121 }
        {{- if eq .component "config" }}
        - { name: peers, containerPort: 16390 }
        {{- end }}
      {{- range $probe, $path := dict "readinessProbe" "/ready" "livenessProbe" "/live" }}
      {{ $probe }}: {{ merge (dict "httpGet" (dict "path" $path "port" "metrics")) (get $own $probe | default dict) | toJson }}
      {{- end }}
      {{- with $own.preStopSeconds }}
      lifecycle: { preStop: { sleep: { seconds: {{ int . }} } } }
      {{- end }}
{{- end }}

{{/* A pod that runs a `script` of the folder files, with its `input`. */}}
{{- define "slotcache.scriptPod" -}}
{{ include "slotcache.pod" . }}
  restartPolicy: Never
  containers:
    - name: {{ .script }}
      command: [node, --eval]
      args: {{ list (printf "files/%s.cjs" .script | .root.Files.Get) (toJson .input) | toJson | replace "$" "$$" }}
      {{- include "slotcache.container" . | nindent 6 }}
{{- end }}
