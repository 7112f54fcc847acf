{{/* A ServiceAccount with a Role. Of: root, name, rules; optional: annotations. */}}
{{- define "stentor.account" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "stentor.metadata" . | nindent 2 }}
{{- if .rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "stentor.metadata" . | nindent 2 }}
rules:
  {{- toYaml .rules | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "stentor.metadata" . | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .name }} }
subjects:
  - { kind: ServiceAccount, name: {{ .name }}, namespace: {{ .root.Release.Namespace }} }
{{- end }}
{{- end }}

{{/* The pod template of a Job that calls the Kubernetes API. Of: root, component, account, args; optional: awaits, a Secret
     with ca.crt, without which the pod does not start. */}}
{{- define "stentor.apiPod" -}}
{{- $pod := dict "root" .root "values" .root.Values.jobs "component" .component -}}
metadata:
  {{- include "stentor.podMetadata" $pod | nindent 2 }}
spec:
  serviceAccountName: {{ .account }}
  restartPolicy: Never
  {{- include "stentor.podSecurity" $pod | nindent 2 }}
  {{- include "stentor.scheduling" $pod | nindent 2 }}
  containers:
    - name: {{ .component }}
      {{- include "stentor.container" $pod | nindent 6 }}
      args:
        {{- toYaml .args | nindent 8 }}
      resources:
        requests: { cpu: 10m, memory: 32Mi }
        limits: { memory: 128Mi }
      {{- $mounts := include "stentor.extraVolumeMounts" $pod }}
      {{- $volumes := include "stentor.extraVolumes" $pod }}
      {{- with .awaits }}
      {{- $mounts = print "- { name: awaited, mountPath: /etc/stentor/awaited, readOnly: true }" $mounts }}
      {{- $volumes = print "- { name: awaited, secret: { secretName: " (quote .) ", items: [{ key: ca.crt, path: ca.crt }] } }" $volumes }}
      {{- end }}
      {{- with $mounts }}
      volumeMounts:
        {{- . | nindent 8 }}
      {{- end }}
  {{- with $volumes }}
  volumes:
    {{- . | nindent 4 }}
  {{- end }}
{{- end }}
