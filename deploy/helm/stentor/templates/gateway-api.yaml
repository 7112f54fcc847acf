{{- $api := .Values.gatewayApi }}
{{- $name := printf "%s-gateway" (include "stentor.fullname" .) }}
{{- $hosts := include "stentor.routeHosts" . | fromJsonArray }}
{{- $common := dict "root" . "component" "gateway" "name" $name "annotations" $api.annotations }}
{{- range $key, $kind := dict "http" "HTTPRoute" "tls" "TLSRoute" "udp" "UDPRoute" }}
{{- $route := get $api $key }}
{{- if $route.parentRefs }}
{{- if and (eq $key "tls") (not $hosts) }}{{ fail "gatewayApi.tls needs a DNS name in gateway.hostnames" }}{{ end }}
---
apiVersion: gateway.networking.k8s.io/{{ ternary "v1" $route.version (eq $key "http") }}
kind: {{ $kind }}
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  parentRefs: {{ toJson $route.parentRefs }}
  {{- if and $hosts (ne $key "udp") }}
  hostnames: {{ toJson $hosts }}
  {{- end }}
  rules:
    - backendRefs:
        - name: {{ $name }}{{ if and (eq $key "udp") $.Values.gateway.service.separateUdp }}-udp{{ end }}
          port: {{ int $.Values.gateway.service.port }}
      {{- if eq $key "http" }}
      timeouts: { request: 0s } # subscriptions do not end
      {{- end }}
{{- if eq $key "http" }}
---
# Gateways speak TLS only. For the name `stentor` they show the certificate of the cluster's authority.
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  targetRefs:
    - { group: "", kind: Service, name: {{ $name }}, sectionName: https }
  validation:
    hostname: stentor
    caCertificateRefs:
      {{- with $route.caConfigMap }}
      - { group: "", kind: ConfigMap, name: {{ . }} }
      {{- else }}
      - { group: "", kind: Secret, name: {{ include "stentor.gatewaySecret" $ }} }
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
