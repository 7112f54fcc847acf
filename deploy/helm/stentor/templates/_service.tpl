{{/* `spec` of one of the gateways' Services, as JSON. Of: root, protocols, nodePort. */}}
{{- define "stentor.serviceSpec" -}}
{{- $service := .root.Values.gateway.service -}}
{{- $isExternal := ne $service.type "ClusterIP" -}}
{{- $ports := list -}}
{{- range .protocols -}}
{{- $name := ternary "quic" "https" (eq . "UDP") -}}
{{- $port := dict "name" $name "port" (int $service.port) "targetPort" $name "protocol" . -}}
{{- if and $isExternal $.nodePort -}}{{- $_ := set $port "nodePort" (int $.nodePort) -}}{{- end -}}
{{- $ports = append $ports $port -}}
{{- end -}}
{{- $selector := set (include "stentor.selector" .root | fromYaml) "app.kubernetes.io/component" "gateway" -}}
{{- $spec := dict "type" $service.type "selector" $selector "ports" $ports -}}
{{- $optional := ternary (list "externalTrafficPolicy") list $isExternal -}}
{{- if eq $service.type "LoadBalancer" -}}{{- $optional = concat $optional (list "loadBalancerClass" "loadBalancerSourceRanges") -}}{{- end -}}
{{- range $key := $optional -}}
{{- with get $service $key -}}{{- $_ := set $spec $key . -}}{{- end -}}
{{- end -}}
{{- toJson $spec -}}
{{- end }}

{{/* Whether a Service in the cluster has another type or other ports than wanted: "true" or "". Of: live, wanted (specs). */}}
{{- define "stentor.portsDiffer" -}}
{{- $differ := or (ne .live.type .wanted.type) (ne (len .live.ports) (len .wanted.ports)) -}}
{{- range $index, $port := ternary list .wanted.ports $differ -}}
{{- range $key, $value := $port -}}
{{- if ne (toJson $value) (toJson (get (index $.live.ports $index) $key)) -}}{{- $differ = true -}}{{- end -}}
{{- end -}}
{{- end -}}
{{- if $differ -}}true{{- end -}}
{{- end }}

{{/* The name of the gateways' container. A patch identifies container ports by number alone, and would give a new hostPort
     to one protocol only. A container with another name is replaced as a whole, so XMPP ports are in the name too. */}}
{{- define "stentor.gatewayContainer" -}}
{{- $name := "gateway" -}}
{{- with .Values.gateway.hostPort -}}{{- $name = printf "gateway-%d" (int .) -}}{{- end -}}
{{- range (include "stentor.xmpp" . | fromJson).listeners -}}{{- $name = printf "%s-%d" $name (int .containerPort) -}}{{- end -}}
{{- $name -}}
{{- end }}
