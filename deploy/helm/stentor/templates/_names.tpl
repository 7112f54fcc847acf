{{- define "stentor.name" -}}
{{ .Values.nameOverride | default .Chart.Name | lower | replace "_" "-" | trunc 40 | trimSuffix "-" }}
{{- end }}

{{/* Short enough for the names that pods get from it. */}}
{{- define "stentor.fullname" -}}
{{- $name := include "stentor.name" . -}}
{{- if .Values.fullnameOverride -}}{{ .Values.fullnameOverride | trunc 40 | trimSuffix "-" }}
{{- else if contains $name .Release.Name -}}{{ .Release.Name | trunc 40 | trimSuffix "-" }}
{{- else -}}{{ printf "%s-%s" .Release.Name $name | trunc 40 | trimSuffix "-" }}
{{- end -}}
{{- end }}

{{- define "stentor.selector" -}}
app.kubernetes.io/name: {{ include "stentor.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "stentor.labels" -}}
{{ include "stentor.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Of pods: what changes with the chart alone must not restart them. */}}
{{- define "stentor.podLabels" -}}
{{ include "stentor.selector" . }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* What `metadata` of every object has. Of: root, name, component; optional: annotations. */}}
{{- define "stentor.metadata" -}}
name: {{ .name }}
namespace: {{ .root.Release.Namespace }}
labels:
  {{- include "stentor.labels" .root | nindent 2 }}
  {{- with .component }}
  app.kubernetes.io/component: {{ . }}
  {{- end }}
  {{- with .labels }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "stentor.image" -}}
{{- with .Values.image -}}
{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- end -}}
{{- end }}

{{/* gateway.hostnames without IP addresses, which routes do not take: a JSON list. */}}
{{- define "stentor.routeHosts" -}}
{{- $hosts := list -}}
{{- range .Values.gateway.hostnames -}}
{{- if not (regexMatch "^[0-9.]+$|:" .) -}}{{- $hosts = append $hosts . -}}{{- end -}}
{{- end -}}
{{- toJson $hosts -}}
{{- end }}

{{/* The domain of the brokers' headless Service, and of the gateways' Service. */}}
{{- define "stentor.brokerDomain" -}}
{{ include "stentor.fullname" . }}-broker.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "stentor.gatewayDomain" -}}
{{ include "stentor.fullname" . }}-gateway.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Where pods reach the gateways by QUIC. */}}
{{- define "stentor.quicServer" -}}
{{- $service := .Values.gateway.service -}}
{{ include "stentor.fullname" . }}-gateway{{ if $service.separateUdp }}-udp{{ end }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:{{ int $service.port }}
{{- end }}

{{/* Names of Secrets: the user's, or those that the chart's Job or cert-manager makes. */}}
{{- define "stentor.brokerSecret" -}}
{{ ternary .Values.certificates.secrets.broker (printf "%s-broker-tls" (include "stentor.fullname" .)) (eq .Values.certificates.source "secrets") }}
{{- end }}

{{- define "stentor.gatewaySecret" -}}
{{ ternary .Values.certificates.secrets.gateway (printf "%s-gateway-tls" (include "stentor.fullname" .)) (eq .Values.certificates.source "secrets") }}
{{- end }}

{{- define "stentor.authoritySecret" -}}
{{ .Values.certificates.authoritySecret | default (printf "%s-authority" (include "stentor.fullname" .)) }}
{{- end }}

{{- define "stentor.operatorSecret" -}}
{{ .Values.operatorSecret | default (printf "%s-operator" (include "stentor.fullname" .)) }}
{{- end }}

{{/* DNS names of the Services, for certificates: a JSON list. */}}
{{- define "stentor.hosts" -}}
{{- $hosts := list -}}
{{- $service := printf "%s-gateway" (include "stentor.fullname" .) -}}
{{- $hosts = concat $hosts (list $service (printf "%s.%s" $service .Release.Namespace) (printf "%s.%s.svc" $service .Release.Namespace)) -}}
{{- $brokers := include "stentor.brokerDomain" . -}}
{{- $hosts = concat $hosts (list (include "stentor.gatewayDomain" .) $brokers (printf "*.%s" $brokers)) .Values.gateway.hostnames -}}
{{- with .Values.region.domain -}}{{- $hosts = append $hosts (printf "*.%s" .) -}}{{- end -}}
{{- range $domain, $_ := (include "stentor.xmpp" . | fromJson).domains -}}
{{- if not (has $domain $hosts) -}}{{- $hosts = append $hosts $domain -}}{{- end -}}
{{- end -}}
{{- toJson $hosts -}}
{{- end }}
