{{/* `calls.coturn` as JSON; empty unless it is enabled. */}}
{{- define "stentor.coturn" -}}
{{- $coturn := .Values.calls.coturn -}}
{{- if and $coturn.enabled (not $coturn.host) -}}
{{- fail "calls.coturn.enabled needs calls.coturn.host, the name or IPv4 address at which devices reach its Service" -}}
{{- end -}}
{{- if $coturn.enabled -}}{{ toJson $coturn }}{{- else -}}{}{{- end -}}
{{- end }}

{{/* The section [calls] of brokers and gateways, as dotted keys. */}}
{{- define "stentor.callKeys" -}}
{{- $calls := .Values.calls -}}
{{- $stun := $calls.stunUrls | default list -}}
{{- $turn := $calls.turnUrls | default list -}}
{{- with include "stentor.coturn" . | fromJson -}}
{{- $address := printf "%s:%d" .host (int .service.port) -}}
{{- $stun = append $stun (printf "stun:%s" $address) -}}
{{- $turn = concat $turn (list (printf "turn:%s" $address) (printf "turn:%s?transport=tcp" $address)) -}}
{{- if .tlsSecret -}}{{- $turn = append $turn (printf "turns:%s:%d" .host (int .service.tlsPort)) -}}{{- end -}}
{{- end -}}
{{- $keys := dict -}}
{{- with $stun -}}{{- $_ := set $keys "stun_urls" . -}}{{- end -}}
{{- if $turn -}}
{{- if not $calls.turnSecret -}}{{- fail "calls.turnUrls and calls.coturn need calls.turnSecret" -}}{{- end -}}
{{- $keys = merge $keys (dict "turn_urls" $turn "turn_secret_file" "/etc/stentor/turn/secret") -}}
{{- if $calls.relayOnly -}}{{- $_ := set $keys "relay_only" true -}}{{- end -}}
{{- else if or $calls.relayOnly $calls.turnSecret -}}
{{- fail "calls.relayOnly and calls.turnSecret need calls.turnUrls or calls.coturn" -}}
{{- end -}}
{{- $livekit := $calls.livekit -}}
{{- if and $livekit.url $livekit.key $livekit.secret -}}
{{- $keys = merge $keys (dict "livekit_url" $livekit.url "livekit_key" $livekit.key "livekit_secret_file" "/etc/stentor/livekit/secret") -}}
{{- with $livekit.apiUrl -}}{{- $_ := set $keys "livekit_api_url" . -}}{{- end -}}
{{- else if or $livekit.url $livekit.apiUrl $livekit.key $livekit.secret -}}
{{- fail "calls.livekit needs url, key and secret" -}}
{{- end -}}
{{- include "stentor.toml" (dict "prefix" "calls." "values" $keys) -}}
{{- end }}

{{/* Further items for the `volumes` of brokers and gateways, and for their `volumeMounts`. */}}
{{- define "stentor.callVolumes" -}}
{{- range $name, $secret := dict "turn" .Values.calls.turnSecret "livekit" .Values.calls.livekit.secret }}
{{- if $secret }}
- { name: {{ $name }}, secret: { secretName: {{ quote $secret }}, defaultMode: 0440 } }
{{- end }}
{{- end }}
{{- end }}

{{- define "stentor.callMounts" -}}
{{- range include "stentor.callVolumes" . | fromYamlArray }}
- { name: {{ .name }}, mountPath: /etc/stentor/{{ .name }}, readOnly: true }
{{- end }}
{{- end }}
