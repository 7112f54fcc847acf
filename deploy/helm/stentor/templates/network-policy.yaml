{{- if .Values.networkPolicy.enabled }}
{{- $full := include "stentor.fullname" . }}
{{- $selector := include "stentor.selector" . | fromYaml }}
{{- $nodes := list }}
{{- range list "broker" "gateway" "worker" "search" }}
{{- $nodes = append $nodes (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" .) $selector))) }}
{{- end }}
{{- $nodes = concat $nodes (.Values.networkPolicy.regionsFrom | default list) }}
{{- $callers := list }}
{{- range list "backup" "canary" }}
{{- $callers = append $callers (dict "podSelector" (dict "matchLabels" (merge (dict "app.kubernetes.io/component" .) $selector))) }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "broker" "name" (printf "%s-broker" $full)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ merge (dict "app.kubernetes.io/component" "broker") $selector | toJson }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ toJson $nodes }}
      ports:
        - { port: peer }
        - { port: gossip, protocol: UDP }
        - { port: api }
    # Backups read each shard from its leader. Admin commands run in the canary's pod, and some ask each broker.
    - from: {{ toJson $callers }}
      ports: [{ port: api }]
    {{- with .Values.networkPolicy.apiFrom }}
    - from: {{ toJson . }}
      ports: [{ port: api }]
    {{- end }}
    {{- with .Values.networkPolicy.metricsFrom }}
    - from: {{ toJson . }}
      ports: [{ port: http }]
    {{- end }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "gateway" "name" (printf "%s-gateway" $full)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ merge (dict "app.kubernetes.io/component" "gateway") $selector | toJson }}
  policyTypes: [Ingress]
  ingress:
    - ports: # devices and callers come from anywhere
        - { port: quic, protocol: UDP }
        - { port: https }
        {{- range (include "stentor.xmpp" . | fromJson).listeners }}
        - { port: {{ .name }} }
        {{- end }}
    - from: {{ toJson $nodes }}
      ports: [{ port: gossip, protocol: UDP }]
    {{- with .Values.networkPolicy.metricsFrom }}
    - from: {{ toJson . }}
      ports: [{ port: http }]
    {{- end }}
{{- if .Values.search.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "search" "name" (printf "%s-search" $full)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ merge (dict "app.kubernetes.io/component" "search") $selector | toJson }}
  policyTypes: [Ingress]
  ingress:
    - from: {{ toJson $nodes }}
      ports: [{ port: gossip, protocol: UDP }, { port: search }]
    {{- with .Values.networkPolicy.metricsFrom }}
    - from: {{ toJson . }}
      ports: [{ port: http }]
    {{- end }}
{{- end }}
{{- if .Values.worker.replicas }}
{{- $egress := .Values.networkPolicy.workerEgress }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "worker" "name" (printf "%s-worker" $full)) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ merge (dict "app.kubernetes.io/component" "worker") $selector | toJson }}
  policyTypes: [Ingress{{ if $egress }}, Egress{{ end }}]
  ingress:
    - from: {{ toJson $nodes }}
      ports: [{ port: gossip, protocol: UDP }]
    {{- with .Values.networkPolicy.metricsFrom }}
    - from: {{ toJson . }}
      ports: [{ port: http }]
    {{- end }}
  {{- with $egress }}
  egress:
    - to: {{ toJson $nodes }}
    - ports: [{ port: 53, protocol: UDP }, { port: 53 }]
    {{- range . }}
    - {{ toJson . }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
