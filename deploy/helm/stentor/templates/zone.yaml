{{- if .Values.zone.fromNode }}
{{- $name := printf "%s-zone" (include "stentor.fullname" .) }}
{{- $global := printf "%s-%s" .Release.Namespace $name }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "stentor.metadata" (dict "root" . "name" $name) | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $global }}
  labels:
    {{- include "stentor.labels" . | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $global }}
  labels:
    {{- include "stentor.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $global }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }} }
  - { kind: ServiceAccount, name: {{ include "stentor.fullname" . }}-broker, namespace: {{ .Release.Namespace }} }
  {{- with (include "stentor.files" . | fromJson).account }}
  - { kind: ServiceAccount, name: {{ . }}, namespace: {{ $.Release.Namespace }} }
  {{- end }}
{{- end }}
