{{- if .Values.networkPolicy.enabled }}
{{- $release := include "slotcache.selector" (dict "root" .) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "slotcache.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- $release | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- $release | nindent 14 }}
    {{- /* A rule with an empty `from` would admit everybody. */}}
    {{- with .Values.networkPolicy.metricsFrom }}
    - from: {{ toJson . }}
      ports: [{ port: 9121 }]
    {{- end }}
{{- $fronts := dict "clients" (include "slotcache.front" .) }}
{{- if .Values.clusterClients }}
{{- $_ := set $fronts "cluster-clients" "server" }}
{{- else if .Values.directClients }}
{{- $_ := set $fronts "direct-clients" "server" }}
{{- end }}
{{- range $suffix, $component := $fronts }}
{{- with $.Values.networkPolicy.clientsFrom }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "slotcache.metadata" (dict "root" $ "name" (print (include "slotcache.fullname" $) "-" $suffix)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "slotcache.selector" (dict "root" $ "component" $component) | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ toJson . }}
      {{- if not $.Values.directClients }}
      ports: [{ port: 6379 }]
      {{- else if eq $component "server" }}
      ports: [{ port: 6383 }]
      {{- else }}
      ports: [{ port: 6379 }, { port: 6387 }, { port: 26379 }]
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
