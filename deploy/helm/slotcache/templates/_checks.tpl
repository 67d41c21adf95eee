{{/* Refuses values that do not fit together, and changes that would lose data or split the cluster. */}}

{{- define "slotcache.checkValues" -}}
{{- with .Values -}}
{{- if and .tls.enabled (not .tls.existingSecret) -}}
{{- fail "tls.enabled needs tls.existingSecret, a Secret with tls.crt, tls.key and ca.crt." -}}
{{- else if and (not .tls.enabled) (or .tls.existingSecret .tls.authClients) -}}
{{- fail "tls.existingSecret and tls.authClients need tls.enabled=true." -}}
{{- else if and .auth.password .auth.existingSecret -}}
{{- fail "Give either auth.password or auth.existingSecret." -}}
{{- else if and (not .auth.enabled) (or .auth.password .auth.existingSecret) -}}
{{- fail "auth.password and auth.existingSecret need auth.enabled=true." -}}
{{- else if and .clusterClients (or .standalone (not .auth.enabled)) -}}
{{- fail "clusterClients needs a cluster with a password: standalone=false and auth.enabled=true." -}}
{{- else if and .directClients (or .standalone .clusterClients (not .auth.enabled)) -}}
{{- fail "directClients needs a cluster with a password: standalone=false, clusterClients=false and auth.enabled=true." -}}
{{- else if and .prometheusRule.enabled (not .podMonitor.enabled) -}}
{{- fail "prometheusRule.enabled needs podMonitor.enabled=true, which gives the metrics their labels." -}}
{{- else if and (.dashboard).enabled (not .podMonitor.enabled) -}}
{{- fail "dashboard.enabled needs podMonitor.enabled=true, which gives the metrics their labels." -}}
{{- else if and .auth.alternateSecretKey (not .auth.existingSecret) -}}
{{- fail "auth.alternateSecretKey needs auth.existingSecret." -}}
{{- else if and (or .clusterClients .directClients) (or .auth.alternateSecretKey .auth.existingUsersSecret) -}}
{{- fail "With clusterClients or directClients, the data nodes need all users and passwords too. Set them with slotcache users set." -}}
{{- else if and .auth.existingUsersSecret (ternary .settings .proxy.settings .standalone).user -}}
{{- fail "Give either auth.existingUsersSecret or the setting user." -}}
{{- else if and (.backup).schedule (not .backup.existingClaim) -}}
{{- fail "backup.schedule needs backup.existingClaim, a PersistentVolumeClaim for the dumps." -}}
{{- else if and .service.nodePort (eq .service.type "ClusterIP") -}}
{{- fail "service.nodePort needs service.type=NodePort or LoadBalancer." -}}
{{- else if and .service.loadBalancerSourceRanges (ne .service.type "LoadBalancer") -}}
{{- fail "service.loadBalancerSourceRanges needs service.type=LoadBalancer." -}}
{{- else if and (eq (toString .maxmemory) "auto") (not (include "slotcache.memoryResource" $)) -}}
{{- fail "maxmemory=auto needs a limit or a request of memory in server.resources." -}}
{{- end -}}
{{- range $database, $mode := .databases -}}
{{- if and $mode (ge (int $database) ($.Values.settings.databases | default 16 | int)) -}}
{{- fail (printf "There is no database %s. Raise settings.databases." $database) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}

{{- define "slotcache.checkSecrets" -}}
{{- $auth := .Values.auth -}}
{{- $missing := list -}}
{{- if and $auth.enabled (not (or $auth.existingSecret $auth.password)) -}}
{{- $missing = append $missing "auth.existingSecret (with the key password)" -}}
{{- end -}}
{{- if not (or .Values.standalone $auth.existingInternalSecret) -}}
{{- $missing = append $missing "auth.existingInternalSecret (with the key internal-secret)" -}}
{{- end -}}
{{- if and $missing (include "slotcache.isOffline" .) -}}
{{- fail (printf "The chart is rendered without access to the cluster, so it would make new passwords each time. Name existing Secrets in %s. A release that runs already must keep its Secrets: see docs/guides/kubernetes.md. For a preview, use helm install --dry-run=server." (join " and " $missing)) -}}
{{- end -}}
{{- end }}

{{- define "slotcache.record" -}}
{{- $name := include "slotcache.fullname" . -}}
fullnameOverride: {{ quote $name }}
settings.appendonly: {{ include "slotcache.appendonly" . | quote }}
memory: "{{ include "slotcache.text" .Values.maxmemory }} of {{ include "slotcache.serverMemory" . }}"
{{- with .Values }}
firstVolume: data-{{ $name }}-{{ ternary "server" "config" .standalone }}-0
standalone: {{ quote .standalone }}
persistence.enabled: {{ quote .persistence.enabled }}
persistence.storageClass: {{ quote .persistence.storageClass }}
{{- if .persistence.enabled }}
persistence.size: {{ quote .persistence.size }}
{{- end }}
{{- if not .standalone }}
groups: {{ int .groups | quote }}
replicas: {{ int .replicas | quote }}
databases: {{ include "slotcache.pairs" .databases | quote }}
clusterSettings: {{ include "slotcache.pairs" .clusterSettings | quote }}
clusterClients: {{ empty .clusterClients | not | quote }}
tls.enabled: {{ quote .tls.enabled }}
auth.existingInternalSecret: {{ include "slotcache.internalSecret" $ | quote }}
config.persistence.size: {{ quote .config.persistence.size }}
config.persistence.storageClass: {{ quote .config.persistence.storageClass }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes `root` and `isRunning`, and gives rules as JSON. A rule is a remedy, followed by the values that need it. */}}
{{- define "slotcache.fixedValues" -}}
{{- $flags := include "slotcache.selectorFlags" .root -}}
{{- $startEmpty := printf "To start empty, uninstall the release and run: kubectl delete pvc %s" $flags -}}
{{- $rules := list (list
  (print "the pods would start without their present data. Keep the value, or install a second release and copy the data with slotcache backups (docs/guides/kubernetes.md). " $startEmpty)
  "standalone" "fullnameOverride" "persistence.enabled" "settings.appendonly") -}}
{{- $rules = append $rules (list
  "it decides where keys are stored. Keep the value, or install a second release and copy the data (docs/guides/cluster-clients.md)."
  "clusterClients") -}}
{{- if .isRunning -}}
{{- $rules = append $rules (list
  "old and new pods could not reach each other. Keep the value, or uninstall the release and install it with the new one. The data on volumes stay."
  "tls.enabled" "auth.existingInternalSecret") -}}
{{- $rules = append $rules (list
  (printf "a StatefulSet cannot change its volumes. Keep the value. To enlarge them, run: kubectl edit pvc %s" $flags)
  "persistence.size" "persistence.storageClass" "config.persistence.size" "config.persistence.storageClass") -}}
{{- else -}}
{{- $rules = append $rules (list
  (print "the volumes of an earlier installation have that cluster. Install with the former value, and then upgrade. " $startEmpty)
  "groups" "replicas" "databases" "clusterSettings") -}}
{{- end -}}
{{ toJson $rules }}
{{- end }}

{{/* Takes `root`, and the records `before` and `after`. */}}
{{- define "slotcache.checkChange" -}}
{{- /* The record of an older chart lacks this value. */ -}}
{{- if and (hasKey .before "groups") (not (hasKey .before "clusterClients")) -}}
{{- $_ := set .before "clusterClients" "false" -}}
{{- end -}}
{{- range $rule := include "slotcache.fixedValues" (dict "root" .root "isRunning" .root.Release.IsUpgrade) | fromJsonArray -}}
{{- range rest $rule -}}
{{- if and (hasKey $.before .) (ne (get $.before .) (get $.after .)) -}}
{{- fail (printf "%s cannot change from %q to %q: %s" . (get $.before .) (get $.after .) (first $rule)) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end }}
