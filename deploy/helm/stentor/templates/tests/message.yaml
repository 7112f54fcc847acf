{{- if not .Values.gitOps }}
# Sends messages and reads them back on another device.
apiVersion: v1
kind: Pod
metadata:
  {{- $pod := dict "root" . "values" .Values.jobs }}
  {{- $options := include "stentor.podOptions" $pod | fromJson }}
  {{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- $name := printf "%s-test" (include "stentor.fullname" .) }}
  {{- include "stentor.metadata" (dict "root" . "component" "test" "name" $name "labels" $options.podLabels "annotations" (merge $hook $options.podAnnotations)) | nindent 2 }}
spec:
  {{- include "stentor.client" (dict "root" . "values" .Values.jobs "quic" true "name" "message" "args" (concat (list "canary" "--count" "3") (include "stentor.canaryUser" . | fromJsonArray))) | nindent 2 }}
{{- end }}
