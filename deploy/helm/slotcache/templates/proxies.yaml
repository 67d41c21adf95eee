{{- if not .Values.standalone }}
{{- $workload := dict "root" . "component" "proxy" "name" (print (include "slotcache.fullname" .) "-proxy") "size" (int .Values.proxies) }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "slotcache.metadata" $workload | nindent 2 }}
spec:
  replicas: {{ $workload.size }}
  strategy:
    rollingUpdate: { maxUnavailable: 0, maxSurge: 25% }
  selector:
    matchLabels: {{- include "slotcache.selector" $workload | nindent 6 }}
  template: {{- include "slotcache.daemonPod" $workload | nindent 4 }}
{{- include "slotcache.budget" $workload }}
{{- end }}
