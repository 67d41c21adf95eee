{{- if not .Values.standalone }}
{{- $workload := dict "root" . "component" "config" "name" (print (include "slotcache.fullname" .) "-config") "size" 3 "volume" .Values.config.persistence }}
{{- include "slotcache.statefulSet" $workload }}
{{- include "slotcache.memberServices" $workload }}
{{- include "slotcache.budget" $workload }}
{{- end }}
