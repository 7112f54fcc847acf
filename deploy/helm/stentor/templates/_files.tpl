{{/* `files` as JSON; empty while it is off. `store` is what commands and gateways are given, `claim` the volume,
     and `isSingle` says that only one node can mount it. */}}
{{- define "stentor.files" -}}
{{- $files := .Values.files -}}
{{- if $files.enabled -}}
{{- $volume := $files.persistence -}}
{{- $found := dict "store" $files.url "secret" $files.credentialsSecret "account" $files.serviceAccount "backup" $files.backup -}}
{{- if not $files.url -}}
{{- $_ := set $found "store" "/var/lib/stentor-files/store" -}}
{{- $_ := set $found "claim" ($volume.claim | default (printf "%s-files" (include "stentor.fullname" .))) -}}
{{- $_ := set $found "isSingle" (eq $volume.accessMode "ReadWriteOnce") -}}
{{- $_ := set $found "sharesDefaultClass" (not (or $found.isSingle $volume.claim $volume.storageClass)) -}}
{{- end -}}
{{- toJson $found -}}
{{- else -}}{}{{- end -}}
{{- end }}
