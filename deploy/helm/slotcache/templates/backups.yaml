{{- with and (.Values.backup).schedule .Values.backup }}
{{- $name := include "slotcache.fullname" $ }}
{{- $flags := $.Values.standalone | ternary (list "--standalone" (printf "%s:%d" $name (int $.Values.service.port))) list }}
{{- $input := concat (list "backups" "create" (print "/backups/" $name) "--keep" (.keep | default 7 | int | toString)) $flags }}
{{- $mount := dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .existingClaim) }}
{{- $workload := dict "root" $ "component" "job" "name" (print $name "-backup") "isClient" $.Values.standalone "script" "back-up" "input" $input "mount" $mount }}
apiVersion: batch/v1
kind: CronJob
metadata: {{- include "slotcache.metadata" $workload | nindent 2 }}
spec:
  schedule: {{ quote .schedule }}
  timeZone: {{ .timeZone | default "Etc/UTC" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: {{ int $.Values.job.activeDeadlineSeconds }}
      backoffLimit: 2
      {{- /* The dump is complete, but much smaller than the last one. The Job fails, so that somebody looks. */}}
      podFailurePolicy:
        rules:
          - { action: FailJob, onExitCodes: { operator: In, values: [5] } }
      template: {{- include "slotcache.scriptPod" $workload | nindent 8 }}
{{- end }}
