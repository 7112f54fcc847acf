{{/* `search` with its defaults, as JSON; empty unless it is enabled. `helm upgrade --reuse-values` does not read values.yaml. */}}
{{- define "stentor.search" -}}
{{- $search := deepCopy (.Values.search | default dict) -}}
{{- if not $search.enabled -}}
{}
{{- else -}}
{{- if not (include "stentor.hasCommands" .) -}}
{{- fail "search needs an image of 0.3.0 or later" -}}
{{- end -}}
{{- $_ := set $search "opensearch" ($search.opensearch | default dict) -}}
{{- $_ := set $search "persistence" ($search.persistence | default dict) -}}
{{- $_ := set $search "replicas" ($search.replicas | default 1) -}}
{{- $resources := dict "requests" (dict "cpu" "100m" "memory" "256Mi") "limits" (dict "memory" "1Gi") -}}
{{- $_ := set $search "resources" ($search.resources | default $resources) -}}
{{- if and (gt (int $search.replicas) 1) (not $search.opensearch.url) -}}
{{- fail "one pod holds the embedded index: search.replicas above 1 needs search.opensearch.url" -}}
{{- end -}}
{{- toJson $search -}}
{{- end -}}
{{- end }}
