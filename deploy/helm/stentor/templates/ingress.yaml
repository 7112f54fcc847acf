{{- $ingress := .Values.ingress }}
{{- if $ingress.enabled }}
{{- $name := printf "%s-gateway" (include "stentor.fullname" .) }}
{{- if not (include "stentor.routeHosts" . | fromJsonArray) }}{{ fail "ingress.enabled needs a DNS name in gateway.hostnames" }}{{ end }}
{{- /* Gateways speak TLS only, and a WebSocket lasts longer than ingress-nginx waits by default. */}}
{{- $nginx := "nginx.ingress.kubernetes.io" }}
{{- $defaults := dict (printf "%s/backend-protocol" $nginx) "HTTPS" (printf "%s/proxy-read-timeout" $nginx) "3600" (printf "%s/proxy-send-timeout" $nginx) "3600" }}
{{- /* The paths of bots hold their tokens. */}}
{{- $_ := set $defaults (printf "%s/enable-access-log" $nginx) "false" }}
{{- /* Gateways bound the size of uploads, and no file may wait on the controller's disk. */}}
{{- if or (include "stentor.files" . | fromJson) (dig "files" "store" "" (.Values.gateway.settings | default dict)) }}
{{- range $key, $value := dict "proxy-body-size" "0" "proxy-request-buffering" "off" "proxy-max-temp-file-size" "0" }}
{{- $_ := set $defaults (printf "%s/%s" $nginx $key) $value }}
{{- end }}
{{- end }}
{{- $annotations := include "stentor.override" (dict "defaults" $defaults "with" $ingress.annotations) | fromJson }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "gateway" "name" $name "annotations" $annotations) | nindent 2 }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  tls:
    - hosts: {{ include "stentor.routeHosts" . }}
      {{- with $ingress.tlsSecret | default .Values.gateway.publicCertificate }}
      secretName: {{ . }}
      {{- end }}
  rules:
    {{- range include "stentor.routeHosts" . | fromJsonArray }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $name }}, port: { name: https } }
    {{- end }}
{{- end }}
