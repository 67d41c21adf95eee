{{/* The arguments of the daemons. Each of the templates "slotcache.args.…" takes a workload. */}}

{{/* YAML reads yes and no as booleans, and Helm reads numbers as floats, which Go would print as 1e+06. */}}
{{- define "slotcache.text" -}}
{{ if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{/* Turns a dict of the user into flags. The kubelet would expand $(NAME), and reads $$ as $. */}}
{{- define "slotcache.flags" -}}
{{- range $name, $given := . }}
{{- range kindIs "slice" $given | ternary $given (list $given) }}
{{- if not (kindIs "invalid" .) }}
- {{ printf "--%s=%s" $name (include "slotcache.text" .) | replace "$" "$$" | toJson }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Turns a dict into a=1,b=2. */}}
{{- define "slotcache.pairs" -}}
{{- $pairs := list -}}
{{- range $name, $value := . -}}
{{- if not (kindIs "invalid" $value) -}}
{{- $pairs = append $pairs (printf "%s=%s" $name (include "slotcache.text" $value)) -}}
{{- end -}}
{{- end -}}
{{ join "," $pairs }}
{{- end }}

{{- define "slotcache.appendonly" -}}
{{- $given := .Values.settings.appendonly -}}
{{ include "slotcache.text" (kindIs "invalid" $given | ternary .Values.persistence.enabled $given) }}
{{- end }}

{{- define "slotcache.port" -}}
{{ eq .component "config" | ternary 6390 6379 }}
{{- end }}

{{- define "slotcache.args.common" -}}
{{- $values := .root.Values -}}
- --dir=/data
- --metrics-bind=$(POD_IP)
- --metrics-port=9121
- --log-format={{ $values.logFormat }}
{{- if ne .component (include "slotcache.front" .root) }}
- --requirepass-file=/secrets/internal/secret
{{- else if $values.auth.enabled }}
- --requirepass-file=/secrets/password/secret
{{- else }}
- --protected-mode=no
{{- end }}
{{- $secrets := include "slotcache.secretVolumes" . | fromYaml }}
{{- if $secrets.alternate }}
- --requirepass-alternate-file=/secrets/alternate/secret
{{- end }}
{{- if $secrets.users }}
- --aclfile=/secrets/users/users.acl
{{- end }}
{{- if $values.tls.enabled }}
- --port=0
- --tls-port={{ include "slotcache.port" . }}
- --tls-cert-file=/secrets/tls/tls.crt
- --tls-key-file=/secrets/tls/tls.key
- --tls-ca-cert-file=/secrets/tls/ca.crt
- --tls-auth-clients={{ include "slotcache.text" $values.tls.authClients }}
- --tls-auto-reload-interval=10
{{- else }}
- --port={{ include "slotcache.port" . }}
{{- end }}
{{- end }}

{{- define "slotcache.args.managed" -}}
- --zone=$(ZONE)
- --config-servers={{ include "slotcache.configServers" (list .root 6390) }}
- --config-password-file=/secrets/internal/secret
- --tls-config={{ include "slotcache.text" .root.Values.tls.enabled }}
{{- end }}

{{- define "slotcache.args.server" -}}
{{- $values := .root.Values -}}
- --maxmemory={{ include "slotcache.text" $values.maxmemory }}
{{- if include "slotcache.memoryResource" .root }}
- --memory-limit=$(MEMORY_BYTES)
{{- end }}
- --appendonly={{ include "slotcache.appendonly" .root }}
{{- if not $values.persistence.enabled }}
- --save=
{{- end }}
{{- if .group }}
{{ include "slotcache.args.managed" . }}
- --group={{ .group }}
{{- /* Cluster clients are sent to this name, and may be in another namespace. */}}
{{- $host := empty $values.clusterClients | ternary "$(POD_NAME)" (printf "$(POD_NAME).%s.svc" .root.Release.Namespace) }}
- --announce-host={{ $host }}
- --replica-announce-ip={{ $host }}
{{- if $values.clusterClients }}
- --cluster-clients=yes
- --client-password-file=/secrets/password/secret
{{- else if $values.directClients }}
- --direct-{{ if $values.tls.enabled }}tls-{{ end }}port=6383
- --cluster-announce-hostname=$(POD_NAME).{{ .root.Release.Namespace }}.svc
- --client-password-file=/secrets/password/secret
{{- end }}
- --masterauth-file=/secrets/internal/secret
- --tls-replication={{ include "slotcache.text" $values.tls.enabled }}
- --repl-diskless-sync-delay=0
- --repl-backlog-size=16mb
{{- end }}
{{- include "slotcache.flags" (omit $values.settings "appendonly") }}
{{- end }}

{{- define "slotcache.args.proxy" -}}
{{- $values := .root.Values -}}
{{ include "slotcache.args.managed" . }}
- --server-password-file=/secrets/internal/secret
- --tls-servers={{ include "slotcache.text" $values.tls.enabled }}
{{- if $values.directClients }}
- --sentinel-{{ if $values.tls.enabled }}tls-{{ end }}port=26379
- --replica-{{ if $values.tls.enabled }}tls-{{ end }}port=6387
{{- end }}
{{- include "slotcache.flags" (pick $values.settings "databases") }}
{{- include "slotcache.flags" $values.proxy.settings }}
{{- end }}

{{/* What describes a new cluster comes from the record, so that a change of it restarts no config server. */}}
{{- define "slotcache.args.config" -}}
{{- $values := .root.Values -}}
- --zone=$(ZONE)
- --announce-host=$(POD_NAME)
- --peers={{ include "slotcache.configServers" (list .root 16390) }}
- --cluster-name={{ include "slotcache.fullname" .root }}
- --cluster-secret-file=/secrets/internal/secret
- --server-password-file=/secrets/internal/secret
- --tls-peers={{ include "slotcache.text" $values.tls.enabled }}
- --tls-servers={{ include "slotcache.text" $values.tls.enabled }}
- --groups=$(INITIAL_GROUPS)
- --replicas=$(INITIAL_REPLICAS)
- --database-modes=$(INITIAL_DATABASES)
- --cluster-settings=$(INITIAL_CLUSTER_SETTINGS)
{{- if $values.clusterClients }}
- --cluster-clients=yes
{{- end }}
{{- include "slotcache.flags" $values.config.settings }}
{{- end }}

{{/* The resource that says how much memory a data node has; empty if there is none. */}}
{{- define "slotcache.memoryResource" -}}
{{- $resources := .Values.server.resources -}}
{{ if (($resources).limits).memory }}limits.memory{{ else if and (($resources).requests).memory (eq (toString .Values.maxmemory) "auto") }}requests.memory{{ end }}
{{- end }}
