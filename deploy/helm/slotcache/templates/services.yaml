apiVersion: v1
kind: Service
metadata: {{- include "slotcache.metadata" (dict "root" .) | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{- include "slotcache.selector" (dict "root" . "component" (include "slotcache.front" .)) | nindent 4 }}
  ports:
    - { name: tcp-redis, port: {{ int .Values.service.port }}, targetPort: redis{{ with .Values.service.nodePort }}, nodePort: {{ int . }}{{ end }} }
---
apiVersion: v1
kind: Service
metadata: {{- include "slotcache.metadata" (dict "root" . "name" (print (include "slotcache.fullname" .) "-headless")) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "slotcache.selector" (dict "root" .) | nindent 4 }}
  ports:
    - { name: http-metrics, port: 9121 }
{{- if .Values.directClients }}
---
# It names addresses that work only within Kubernetes, so it never has the type of the Service above.
apiVersion: v1
kind: Service
metadata: {{- include "slotcache.metadata" (dict "root" . "name" (print (include "slotcache.fullname" .) "-sentinel")) | nindent 2 }}
spec:
  selector: {{- include "slotcache.selector" (dict "root" . "component" "proxy") | nindent 4 }}
  ports:
    - { name: tcp-sentinel, port: 26379 }
{{- end }}
