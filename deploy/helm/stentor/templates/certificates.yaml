{{- $name := printf "%s-secrets" (include "stentor.fullname" .) }}
{{- $makes := eq .Values.certificates.source "chart" }}
{{- if or $makes (not .Values.operatorSecret) }}
{{- $full := include "stentor.fullname" . }}
{{- $secrets := list (include "stentor.authoritySecret" .) }}
{{- range list "broker-tls" "gateway-tls" "operator" }}{{ $secrets = append $secrets (printf "%s-%s" $full .) }}{{ end }}
{{- $any := dict "apiGroups" (list "") "resources" (list "secrets") }}
{{- $rules := list (merge (dict "verbs" (list "create")) $any) (merge (dict "verbs" (list "get" "update") "resourceNames" $secrets) $any) }}
{{- if or $makes .Values.gitOps }}
{{- include "stentor.account" (dict "root" . "name" $name "rules" $rules) }}
{{- end }}
{{- if .Values.gitOps }}
{{- $pod := include "stentor.secrets.pod" (dict "root" . "account" $name) }}
---
# Pods wait for its Secrets. A Job cannot be changed, so each version has its own name.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "secrets" "name" (printf "%s-%s" $name (sha256sum $pod | trunc 8))) | nindent 2 }}
spec:
  backoffLimit: 10
  template:
    {{- $pod | nindent 4 }}
{{- else }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $first := printf "%s-first" $name }}
{{- include "stentor.account" (dict "root" . "name" $first "rules" $rules "annotations" (merge (dict "helm.sh/hook-weight" "-10") $hook)) }}
---
# The Secrets must be there before the pods that mount them.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "secrets" "name" $first "annotations" (merge (dict "helm.sh/hook-weight" "-5") $hook)) | nindent 2 }}
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 240
  template:
    {{- include "stentor.secrets.pod" (dict "root" . "account" $first) | nindent 4 }}
{{- end }}
{{- if $makes }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "secrets" "name" $name) | nindent 2 }}
spec:
  schedule: {{ .Values.certificates.renewalSchedule | quote }}
  concurrencyPolicy: Forbid
  startingDeadlineSeconds: 43200
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 600
      template:
        {{- include "stentor.secrets.pod" (dict "root" . "account" $name) | nindent 8 }}
{{- end }}
{{- end }}

{{- define "stentor.secrets.pod" -}}
{{- $full := include "stentor.fullname" .root -}}
{{- $args := list "kubernetes" "secrets" -}}
{{- if eq .root.Values.certificates.source "chart" -}}
{{- $args = concat $args (list "--authority" (include "stentor.authoritySecret" .root) "--broker" (printf "%s-broker-tls" $full) "--gateway" (printf "%s-gateway-tls" $full)) -}}
{{- range include "stentor.hosts" .root | fromJsonArray -}}{{- $args = concat $args (list "--host" .) -}}{{- end -}}
{{- $args = concat $args (list "--renew-before" (.root.Values.certificates.renewBeforeDays | int | toString)) -}}
{{- end -}}
{{- if not .root.Values.operatorSecret -}}{{- $args = concat $args (list "--operator-key" (printf "%s-operator" $full)) -}}{{- end -}}
{{- range $key, $value := include "stentor.selector" .root | fromYaml -}}{{- $args = concat $args (list "--label" (printf "%s=%s" $key $value)) -}}{{- end -}}
{{- /* In place of a missing authority, the command would make another one. */ -}}
{{- include "stentor.apiPod" (dict "root" .root "component" "secrets" "account" .account "args" $args "awaits" .root.Values.certificates.authoritySecret) -}}
{{- end }}
