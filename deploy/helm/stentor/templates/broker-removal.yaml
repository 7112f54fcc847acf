{{- if eq (include "stentor.removes" .) "true" }}
# Brokers that leave give their replicas to others before their pods end, also when a rollback returns to this revision.
apiVersion: batch/v1
kind: Job
metadata:
  {{- $name := printf "%s-broker" (include "stentor.fullname" .) }}
  {{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-weight" "5" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- include "stentor.metadata" (dict "root" . "component" "removal" "name" (printf "%s-removal" $name) "annotations" $hook) | nindent 2 }}
spec:
  backoffLimit: 3
  activeDeadlineSeconds: {{ int .Values.broker.removalSeconds }}
  template:
    metadata:
      {{- include "stentor.podMetadata" (dict "root" . "values" .Values.jobs "component" "removal") | nindent 6 }}
    spec:
      {{- $args := list "admin" "remove-broker" "--ordinals-from" (.Values.broker.replicas | int | toString) "--prefix" $name }}
      {{- include "stentor.client" (dict "root" . "values" .Values.jobs "name" "remove-broker" "args" $args) | nindent 6 }}
{{- end }}
