{{- if .Values.backup.enabled }}
{{- $backup := .Values.backup }}
{{- if not $backup.url }}{{ fail "backup.enabled needs backup.url" }}{{ end }}
{{- if regexMatch "^(/|file:)" $backup.url }}
{{- $folder := trimPrefix "file://" $backup.url | clean }}
{{- if not (and $backup.claim (hasPrefix "/backup/" (printf "%s/" $folder))) }}
{{- fail (printf "backup.url is the folder %s: it must be /backup or below it, where backup.claim is mounted" $folder) }}
{{- end }}
{{- end }}
{{- $full := include "stentor.fullname" . }}
{{- $envFrom := list }}
{{- with $backup.credentialsSecret }}{{ $envFrom = list (dict "secretRef" (dict "name" .)) }}{{ end }}
{{- $mounts := list (dict "name" "scratch" "mountPath" "/tmp") }}
{{- $volumes := list }}
{{- with $backup.claim }}
{{- $mounts = append $mounts (dict "name" "backup" "mountPath" "/backup") }}
{{- $volumes = append $volumes (dict "name" "backup" "persistentVolumeClaim" (dict "claimName" .)) }}
{{- end }}
{{- $env := list }}
{{- with $backup.encryptionSecret }}
{{- $env = list (dict "name" "STENTOR_BACKUP_KEY_FILE" "value" "/etc/stentor/backup/backup.key") }}
{{- $mounts = append $mounts (dict "name" "backup-key" "mountPath" "/etc/stentor/backup" "readOnly" true) }}
{{- $secret := dict "secretName" . "items" (list (dict "key" "backup.key" "path" "backup.key")) }}
{{- $volumes = append $volumes (dict "name" "backup-key" "secret" $secret) }}
{{- end }}
{{- range $verb := list "create" "drill" }}
{{- if or (eq $verb "create") $backup.drill.enabled }}
{{- $name := ternary (printf "%s-backup" $full) (printf "%s-drill" $full) (eq $verb "create") }}
{{- $pod := dict "env" $env "envFrom" $envFrom "mounts" $mounts "volumes" $volumes }}
{{- /* A restore's Job is made from this one, and writes to the store. */}}
{{- $files := include "stentor.files" $ | fromJson }}
{{- if and $files.backup (eq $verb "create") }}
{{- $_ := set $pod "env" (append $env (dict "name" "STENTOR_FILES" "value" $files.store)) }}
{{- with $files.secret }}
{{- $_ := set $pod "envFrom" (append $envFrom (dict "prefix" "STENTOR_FILES_" "secretRef" (dict "name" .))) }}
{{- end }}
{{- with $files.claim }}
{{- $_ := set $pod "mounts" (append $mounts (dict "name" "files" "mountPath" (dir $files.store))) }}
{{- $_ := set $pod "volumes" (append $volumes (dict "name" "files" "persistentVolumeClaim" (dict "claimName" .))) }}
{{- end }}
{{- if $files.isSingle }}
{{- /* Not required: a restore runs without gateways. */}}
{{- $gateway := set (include "stentor.selector" $ | fromYaml) "app.kubernetes.io/component" "gateway" }}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $gateway) }}
{{- $_ := set $pod "affinity" (dict "podAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)))) }}
{{- end }}
{{- end }}
{{- $scratch := dict "name" "scratch" "emptyDir" (dict "sizeLimit" (ternary "1Gi" $backup.drill.scratch (eq $verb "create"))) }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "stentor.metadata" (dict "root" $ "component" "backup" "name" $name) | nindent 2 }}
spec:
  schedule: {{ ternary $backup.schedule $backup.drill.schedule (eq $verb "create") | quote }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 3600
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: {{ int $backup.deadlineSeconds }}
      template:
        metadata:
          {{- include "stentor.podMetadata" (dict "root" $ "values" $backup "component" "backup") | nindent 10 }}
        spec:
          {{- with $backup.serviceAccount }}
          serviceAccountName: {{ . }}
          {{- end }}
          {{- $args := list "admin" "backup" $verb $backup.url }}
          {{- if eq $verb "create" }}{{ $args = concat $args (list "--keep" ($backup.keep | int | toString)) }}{{ end }}
          {{- include "stentor.client" (dict "root" $ "values" $backup "env" $pod.env "affinity" $pod.affinity "name" $verb "args" $args "alone" (eq $verb "drill") "resources" $backup.resources "envFrom" $pod.envFrom "mounts" $pod.mounts "volumes" (append $pod.volumes $scratch)) | nindent 10 }}
{{- end }}
{{- end }}
{{- end }}
