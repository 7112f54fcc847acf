{{/* Whether a proxy that ends TLS stands before the gateways: "true" or "". */}}
{{- define "stentor.hasProxy" -}}
{{- if or .Values.ingress.enabled .Values.gatewayApi.http.parentRefs -}}true{{- end -}}
{{- end }}

{{/* Whether TCP from outside can arrive unchanged from a private address: "true" or "". If that address were trusted, any
     client could forge a PROXY header. */}}
{{- define "stentor.hidesClients" -}}
{{- $hides := .Values.gatewayApi.tls.parentRefs -}}
{{- $services := list .Values.gateway.service -}}
{{- with include "stentor.xmpp" . | fromJson -}}{{- if .listeners -}}{{- $services = append $services .service -}}{{- end -}}{{- end -}}
{{- range $services -}}
{{- if and (ne .type "ClusterIP") (ne (.externalTrafficPolicy | default "") "Local") -}}{{- $hides = true -}}{{- end -}}
{{- end -}}
{{- if $hides -}}true{{- end -}}
{{- end }}

{{/* The origins at which people open the gateways' pages: a JSON list. */}}
{{- define "stentor.pageOrigins" -}}
{{- $gateway := .Values.gateway -}}
{{- $service := $gateway.service -}}
{{- $hasRoute := or (include "stentor.hasProxy" .) .Values.gatewayApi.tls.parentRefs -}}
{{- $ports := list (and $hasRoute 443) (and (eq $service.type "LoadBalancer") $service.port) (and (ne $service.type "ClusterIP") $service.nodePort) $gateway.hostPort -}}
{{- $origins := list -}}
{{- range $host := $gateway.hostnames -}}
{{- if not (contains "*" $host) -}}
{{- range compact $ports | default (list $service.port) -}}
{{- $origins = append $origins (printf (ternary "https://[%s]:%d" "https://%s:%d" (contains ":" $host)) (lower $host) (int .) | trimSuffix ":443") -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toJson $origins -}}
{{- end }}

{{/* gateway.settings with the keys that follow from other values, as JSON. */}}
{{- define "stentor.gatewaySettings" -}}
{{- $settings := deepCopy (.Values.gateway.settings | default dict) -}}
{{- /* A page comes from the common name, and then connects to the address of one gateway. */ -}}
{{- with and .Values.gateway.address (include "stentor.pageOrigins" . | fromJsonArray) -}}
{{- $_ := set $settings "origins" (concat ($settings.origins | default list) . | uniq) -}}
{{- end -}}
{{- if and (include "stentor.hasProxy" .) (not (hasKey $settings "trusted_proxies")) (not (include "stentor.hidesClients" .)) -}}
{{- $_ := set $settings "trusted_proxies" (list "10.0.0.0/8" "172.16.0.0/12" "192.168.0.0/16" "100.64.0.0/10" "fc00::/7") -}}
{{- end -}}
{{- toJson $settings -}}
{{- end }}
