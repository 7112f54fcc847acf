{{- if .Values.canary.enabled }}
{{- $name := printf "%s-canary" (include "stentor.fullname" .) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "canary" "name" $name) | nindent 2 }}
spec:
  replicas: 1
  # Two of them would end each other's sessions.
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "stentor.selector" . | nindent 6 }}
      app.kubernetes.io/component: canary
  template:
    metadata:
      {{- include "stentor.podMetadata" (dict "root" . "values" .Values.canary "component" "canary") | nindent 6 }}
    spec:
      {{- $probe := dict "httpGet" (dict "path" "/livez" "port" "http") "periodSeconds" 10 "failureThreshold" 6 }}
      {{- $container := dict "ports" (list (dict "name" "http" "containerPort" 7490)) "livenessProbe" $probe }}
      {{- $args := concat (list "canary" "--listen" "[::]:7490") (include "stentor.canaryUser" . | fromJsonArray) }}
      {{- $env := list }}
      {{- with .Values.canary.adminApp }}{{ $env = list (dict "name" "STENTOR_FOR_APP" "value" .) }}{{ end }}
      {{- include "stentor.client" (dict "root" . "values" .Values.canary "quic" true "env" $env "name" "canary" "args" $args "restart" "Always" "resources" .Values.canary.resources "container" $container) | nindent 6 }}
{{- end }}
