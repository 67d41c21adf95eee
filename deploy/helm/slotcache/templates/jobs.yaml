{{- /*
One Job runs before Helm changes anything: it empties the groups that go, or fails. The other runs afterwards and fills
the new groups. An installation needs neither, because the cluster forms by itself.
*/}}
{{- if not .Values.standalone }}
{{- $name := include "slotcache.fullname" . }}
{{- $shape := printf "shape --groups %d --replicas %d --ordinals --maxmemory %s" (int .Values.groups) (int .Values.replicas) (include "slotcache.text" .Values.maxmemory) }}
{{- with include "slotcache.memoryResource" . }}
{{- $memory := (get $.Values.server.resources (trimSuffix ".memory" .)).memory }}
{{- $shape = printf "%s --memory-limit %s" $shape (include "slotcache.text" $memory) }}
{{- end }}
{{- $changes := list }}
{{- range $verb, $given := dict "databases" .Values.databases "settings" .Values.clusterSettings }}
{{- range include "slotcache.pairs" $given | splitList "," | compact }}
{{- $changes = append $changes (printf "%s set %s" $verb (replace "=" " " .)) }}
{{- end }}
{{- end }}
{{- $before := dict "root" . "component" "job" "name" (print $name "-prepare") "hooks" "pre-upgrade,pre-rollback" "steps" (append $changes (print $shape " --prepare")) }}
{{- $after := dict "root" . "component" "job" "name" (print $name "-shape") "hooks" "post-upgrade,post-rollback" "steps" (list $shape) }}

{{- /* The first Job needs a majority of the config servers. It must not block an upgrade that only repairs them. */}}
{{- $ready := lookup "apps/v1" "StatefulSet" .Release.Namespace (print $name "-config") | dig "status" "readyReplicas" 0 }}
{{- $record := lookup "v1" "ConfigMap" .Release.Namespace (include "slotcache.recordName" .) | dig "data" dict }}
{{- $keepsShape := and (eq (int $record.groups) (int .Values.groups)) (eq (int $record.replicas) (int .Values.replicas)) }}
{{- if or .Release.IsInstall (and $keepsShape (lt (int $ready) 2)) }}
{{- $_ := set $before "hooks" "pre-rollback" }}
{{- $_ = set $after "steps" (prepend $changes $shape) }}
{{- end }}

{{- if include "slotcache.isOffline" . }}
{{- /* For kubectl a hook is an ordinary Job, which runs only if its name is new. */}}
{{- $_ := set $after "name" (printf "%s-%s" $after.name (randAlphaNum 6 | lower)) }}
{{- else }}
{{- include "slotcache.job" $before }}
{{- end }}
{{- include "slotcache.job" $after }}
{{- end }}
