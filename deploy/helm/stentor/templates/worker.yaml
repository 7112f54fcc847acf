{{- $values := .Values.worker }}
{{- if $values.replicas }}
{{- $name := printf "%s-worker" (include "stentor.fullname" .) }}
{{- $config := include "stentor.workerConfig" (dict "root" . "settings" $values.settings) }}
{{- $common := dict "root" . "component" "worker" "name" $name }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
data:
  worker.toml: |
    {{- $config | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  replicas: {{ int $values.replicas }}
  strategy:
    rollingUpdate: { maxSurge: 1, maxUnavailable: 0 }
  selector:
    matchLabels:
      {{- include "stentor.selector" . | nindent 6 }}
      app.kubernetes.io/component: worker
  template:
    {{- include "stentor.workerPod" (merge (dict "values" $values "config" $config) $common) | nindent 4 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "stentor.selector" . | nindent 6 }}
      app.kubernetes.io/component: worker
{{- end }}
