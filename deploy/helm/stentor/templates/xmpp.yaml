{{- $xmpp := include "stentor.xmpp" . | fromJson }}
{{- if $xmpp.listeners }}
{{- $service := $xmpp.service }}
{{- $type := $service.type }}
{{- /* A Service of its own: Helm 3 cannot patch the ports of the gateways' Service, where TCP and UDP share a number. */}}
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "gateway" "name" (printf "%s-xmpp" (include "stentor.fullname" .)) "annotations" $service.annotations) | nindent 2 }}
spec:
  type: {{ $type }}
  selector:
    {{- include "stentor.selector" . | nindent 4 }}
    app.kubernetes.io/component: gateway
  ports:
    {{- range $xmpp.listeners }}
    - { name: {{ .name }}, port: {{ int .port }}, targetPort: {{ .name }}{{ if and .nodePort (ne $type "ClusterIP") }}, nodePort: {{ int .nodePort }}{{ end }} }
    {{- end }}
  {{- if and $service.externalTrafficPolicy (ne $type "ClusterIP") }}
  externalTrafficPolicy: {{ $service.externalTrafficPolicy }}
  {{- end }}
  {{- if eq $type "LoadBalancer" }}
  {{- with $service.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
{{- end }}
