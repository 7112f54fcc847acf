{{/* `xmpp` as JSON; empty while it is off. `listeners` has an entry for each port that is on. */}}
{{- define "stentor.xmpp" -}}
{{- $xmpp := .Values.xmpp -}}
{{- if $xmpp.enabled -}}
{{- if not $xmpp.domains -}}{{- fail "xmpp.enabled needs xmpp.domains, such as { chat.example: my-app }" -}}{{- end -}}
{{- $service := $xmpp.service -}}
{{- $starttls := dict "name" "xmpp" "key" "listen" "containerPort" 5222 "port" $service.port "nodePort" $service.nodePort -}}
{{- $tls := dict "name" "xmpp-tls" "key" "tls_listen" "containerPort" 5223 "port" $service.tlsPort "nodePort" $service.tlsNodePort -}}
{{- $listeners := list -}}
{{- range list $starttls $tls -}}{{- if .port -}}{{- $listeners = append $listeners . -}}{{- end -}}{{- end -}}
{{- if and $tls.port (eq (int $tls.port) (int $starttls.port)) -}}{{- fail "xmpp.service.port and tlsPort must differ" -}}{{- end -}}
{{- if and $tls.nodePort (eq (int $tls.nodePort) (int $starttls.nodePort)) -}}{{- fail "xmpp.service.nodePort and tlsNodePort must differ" -}}{{- end -}}
{{- $settings := deepCopy ($xmpp.settings | default dict) -}}
{{- if not $settings.files_url -}}{{- $_ := set $settings "files_url" (include "stentor.gatewayUrl" .) -}}{{- end -}}
{{- toJson (dict "domains" $xmpp.domains "listeners" $listeners "service" $service "settings" $settings) -}}
{{- else -}}{}{{- end -}}
{{- end }}

{{/* Where clients reach the gateways by HTTPS: the first DNS name of gateway.hostnames that is no wildcard, or else the Service's name. */}}
{{- define "stentor.gatewayUrl" -}}
{{- $gateway := .Values.gateway -}}
{{- $host := "" -}}
{{- range include "stentor.routeHosts" . | fromJsonArray -}}{{- if not (or $host (contains "*" .)) -}}{{- $host = . -}}{{- end -}}{{- end -}}
{{- $port := $gateway.service.port -}}
{{- if not $host -}}
{{- $host = include "stentor.gatewayDomain" . -}}
{{- else if or (include "stentor.hasProxy" .) .Values.gatewayApi.tls.parentRefs -}}
{{- $port = 443 -}}
{{- else if ne $gateway.service.type "LoadBalancer" -}}
{{- $port = $gateway.hostPort | default (and (eq $gateway.service.type "NodePort") $gateway.service.nodePort) | default $port -}}
{{- end -}}
https://{{ $host }}{{ if ne (int $port) 443 }}:{{ int $port }}{{ end }}
{{- end }}

{{/* The keys of the gateways' configuration. Domains are quoted, since their dots would nest tables. */}}
{{- define "stentor.xmppKeys" -}}
{{- with include "stentor.xmpp" . | fromJson }}
{{- range $domain, $app := .domains }}
xmpp.domains.{{ toJson $domain }} = {{ toJson $app }}
{{- end }}
{{- range .listeners }}
xmpp.{{ .key }} = "[::]:{{ int .containerPort }}"
{{- end }}
{{- include "stentor.toml" (dict "prefix" "xmpp." "values" .settings) }}
{{- end }}
{{- end }}
