{{/* Refuses sizes that cannot work, by the budget of src/base/system/memory-budget.ts. A test compares the two. */}}

{{/* Turns a size of Kubernetes (1Gi, 1G) or of Redis (1gb, 1g) into MiB. */}}
{{- define "slotcache.mebibytes" -}}
{{- $text := include "slotcache.text" . | lower -}}
{{- $bytes := regexFind "^[0-9.]+" $text | float64 -}}
{{- range get (dict "" 0 "k" 1 "m" 2 "g" 3 "t" 4) (regexFind "[kmgt]" $text) | until -}}
{{- $bytes = regexMatch "[ib]$" $text | ternary 1024 1000 | mulf $bytes -}}
{{- end -}}
{{ divf $bytes 1048576 | int }}
{{- end }}

{{/* The memory of a data node as the user has written it; empty if it has no limit. */}}
{{- define "slotcache.serverMemory" -}}
{{- with include "slotcache.memoryResource" . -}}
{{ include "slotcache.text" (get $.Values.server.resources (trimSuffix ".memory" .)).memory }}
{{- end -}}
{{- end }}

{{- define "slotcache.checkSizes" -}}
{{- $wayOut := "checkSizes=false turns this check off." -}}
{{- $isAuto := eq (toString .Values.maxmemory) "auto" -}}
{{- $data := include "slotcache.mebibytes" ($isAuto | ternary 0 .Values.maxmemory) | int -}}
{{- with include "slotcache.serverMemory" . -}}
{{- $limit := include "slotcache.mebibytes" . | int -}}
{{- $margin := minf (addf 24 (divf $limit 128)) (mulf $limit 0.04) -}}
{{- $tight := subf $limit (mulf 3 $margin) -}}
{{- if lt $limit 192 -}}
{{- fail (printf "A data node cannot work with %s of memory. Give server.resources at least 192Mi. %s" . $wayOut) -}}
{{- else if gt (add $data 100) (int $tight) -}}
{{- fail (printf "maxmemory=%s does not fit into %s of memory. Use maxmemory=auto, or raise server.resources.limits.memory. %s" (include "slotcache.text" $.Values.maxmemory) . $wayOut) -}}
{{- else if not $data -}}
{{- $data = divf (subf $tight 140 (minf 216 (divf $limit 16))) 1.08 | int | min 24576 -}}
{{- end -}}
{{- end -}}
{{- range $component := .Values.standalone | ternary list (list "proxy" "config") -}}
{{- with (((get $.Values $component).resources).limits).memory -}}
{{- if lt (include "slotcache.mebibytes" . | int) 96 -}}
{{- fail (printf "A daemon cannot work with %v of memory. Raise %s.resources.limits.memory. %s" . $component $wayOut) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- /* The volumes of a release are enlarged by hand, so an upgrade does not know their size. */ -}}
{{- with and .Release.IsInstall .Values.persistence.enabled .Values.persistence.size -}}
{{- /* A rewrite needs two snapshots and the log between them. If the chart is only rendered, the release may be an old one. */ -}}
{{- $copies := empty (include "slotcache.isOffline" $) | ternary 3 1 -}}
{{- if lt (include "slotcache.mebibytes" . | int) (mul $copies $data) -}}
{{- fail (printf "persistence.size=%s cannot hold the %d MiB of a full data node while it rewrites its files. Give it at least %dMi. %s" . $data (mul 3 $data) $wayOut) -}}
{{- end -}}
{{- end -}}
{{- end }}
