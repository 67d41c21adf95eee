{{- $name := include "slotcache.fullname" . }}
{{- $volume := and .Values.persistence.enabled .Values.persistence }}
{{- if .Values.standalone }}
{{- /* An undo runs in this pod. On the node's own volume, its files would take the room of the history that it reads. */}}
{{- $scratch := dict "name" "scratch" "emptyDir" dict }}
{{- include "slotcache.statefulSet" (dict "root" . "component" "server" "name" (print $name "-server") "size" 1 "volume" $volume "mount" $scratch) }}
{{- else }}
{{- /* With a StatefulSet for each group, a rolling update takes one member of a group at a time. */}}
{{- range $group := untilStep 1 (add1 .Values.groups | int) 1 }}
{{- $workload := dict "root" $ "component" "server" "group" $group "name" (printf "%s-group-%d" $name $group) "size" (add1 $.Values.replicas) "volume" $volume }}
{{- include "slotcache.statefulSet" $workload }}
{{- include "slotcache.memberServices" $workload }}
{{- include "slotcache.budget" $workload }}
{{- end }}
{{- end }}
