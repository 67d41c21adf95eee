{{/* Objects that several workloads have. Each template takes a workload (see _names.tpl). */}}

{{/* The pods start together, because none is ready alone. Volumes outlive them, so a scale-in without hooks can be undone. */}}
{{- define "slotcache.statefulSet" }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "slotcache.metadata" . | nindent 2 }}
spec:
  replicas: {{ .size }}
  serviceName: {{ include "slotcache.fullname" .root }}-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "slotcache.selector" . | nindent 6 }}
  template: {{- include "slotcache.daemonPod" . | nindent 4 }}
  {{- with .volume }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ quote .size }} } }
        {{- with .storageClass | default $.root.Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
  {{- end }}
{{- end }}

{{/*
Each member has a Service with the name of its pod, whose address stays when the pod is replaced. Its name in the headless
Service would not do: DNS repeats the former address for up to 30 s, and a rolling update stops the master long before
the others can find its new replica.
*/}}
{{- define "slotcache.memberServices" }}
{{- range until (int .size) }}
{{- $pod := printf "%s-%d" $.name . }}
---
apiVersion: v1
kind: Service
metadata: {{- include "slotcache.metadata" (dict "root" $.root "component" $.component "group" $.group "name" $pod) | nindent 2 }}
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - { name: tcp-redis, port: {{ include "slotcache.port" $ }} }
    {{- if eq $.component "config" }}
    - { name: tcp-peers, port: 16390 }
    {{- else if $.root.Values.directClients }}
    - { name: tcp-direct, port: 6383 }
    {{- end }}
{{- end }}
{{- end }}

{{/* A budget cannot protect a single pod. */}}
{{- define "slotcache.budget" }}
{{- if and .root.Values.podDisruptionBudget.enabled (gt (int .size) 1) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "slotcache.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "slotcache.selector" . | nindent 6 }}
{{- end }}
{{- end }}

{{/* A Job that runs its `script`, or else slotcache once for each of its `steps`, in their order, at the events of `hooks`. */}}
{{- define "slotcache.job" }}
---
apiVersion: batch/v1
kind: Job
metadata: {{- include "slotcache.metadata" . | nindent 2 }}
  annotations:
    helm.sh/hook: {{ .hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  activeDeadlineSeconds: {{ int .root.Values.job.activeDeadlineSeconds }}
  {{- /* kubectl runs a Job of the same name again only when it is gone. Helm and Argo CD know kinds, and delete it themselves. */}}
  ttlSecondsAfterFinished: {{ .root.Capabilities.APIVersions.Has "batch/v1/Job" | ternary 3600 60 }}
  {{- /* A Job that is killed, or that reaches no config server, runs again. A refusal is final. */}}
  podFailurePolicy:
    rules:
      - { action: Ignore, onPodConditions: [{ type: DisruptionTarget, status: "True" }] }
      - { action: FailJob, onExitCodes: { operator: In, values: [1, 2] } }
  {{- if .script }}
  template: {{- include "slotcache.scriptPod" . | nindent 4 }}
  {{- else }}
  template: {{- include "slotcache.pod" . | nindent 4 }}
      restartPolicy: Never
      {{- range $field, $steps := dict "initContainers" (initial .steps) "containers" (list (last .steps)) }}
      {{ $field }}:
        {{- range $index, $step := $steps }}
        - name: {{ splitList " " $step | first }}{{ if eq $field "initContainers" }}-{{ $index }}{{ end }}
          command: [slotcache]
          args: {{ splitList " " $step | toJson }}
          {{- include "slotcache.container" $ | nindent 10 }}
        {{- end }}
      {{- end }}
  {{- end }}
{{- end }}
