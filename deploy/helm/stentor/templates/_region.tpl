{{/* Whether the cluster gives this release's brokers their numbers, and they never create one: "true" or "". */}}
{{- define "stentor.joins" -}}
{{- if .Values.region.seeds -}}true{{- end -}}
{{- end }}

{{/* The domain below which all nodes reach the brokers by their pods' names. */}}
{{- define "stentor.peerDomain" -}}
{{ .Values.region.domain | default (include "stentor.brokerDomain" .) }}
{{- end }}

{{/* The peer addresses of the release's first brokers: a JSON list. */}}
{{- define "stentor.ownSeeds" -}}
{{- $seeds := list -}}
{{- range until (include "stentor.founders" . | int) -}}
{{- $seeds = append $seeds (printf "%s-broker-%d.%s:7411" (include "stentor.fullname" $) . (include "stentor.peerDomain" $)) -}}
{{- end -}}
{{- toJson $seeds -}}
{{- end }}

{{/* `seeds` of gateways and workers in a release that joins, which does not know its brokers' numbers. It must stand before
     any table. */}}
{{- define "stentor.seedsKey" -}}
{{- with .Values.region.seeds }}
seeds = {{ concat (include "stentor.ownSeeds" $ | fromJsonArray) . | toJson }}
{{- end }}
{{- end }}

{{/* `[[brokers]]` of gateways and workers in any other release. */}}
{{- define "stentor.brokerEntries" -}}
{{- if not (include "stentor.joins" .) }}
{{- range $index, $address := include "stentor.ownSeeds" . | fromJsonArray }}

[[brokers]]
broker = {{ add1 $index }}
name = "{{ include "stentor.fullname" $ }}-broker-{{ $index }}"
peer_addr = {{ toJson $address }}
{{- end }}
{{- end }}
{{- end }}

{{/* A device that connects ends its older connection, so each region's canary is another user: a JSON list of arguments. */}}
{{- define "stentor.canaryUser" -}}
{{- with .Values.region.name -}}{{ toJson (list "--user" (printf "canary-%s" .)) }}{{- else -}}[]{{- end -}}
{{- end }}

{{/* Refuses values with which the release would stay apart from the other regions, or take their brokers' places. */}}
{{- define "stentor.checkRegion" -}}
{{- $region := .Values.region -}}
{{- $brokers := printf "%s-broker" (include "stentor.fullname" .) -}}
{{- $certificates := .Values.certificates -}}
{{- $creates := and (kindIs "bool" .Values.cluster.founded) (not .Values.cluster.founded) -}}
{{- if and (or $region.seeds $region.domain) (not $region.name) -}}
{{- fail "region.seeds and region.domain need region.name" -}}
{{- end -}}
{{- if and $certificates.authoritySecret (ne $certificates.source "chart") -}}
{{- fail "certificates.authoritySecret needs certificates.source=chart" -}}
{{- end -}}
{{- if $region.seeds -}}
{{- range $region.seeds -}}
{{- if regexMatch (printf "^%s(-[0-9]+)?[.:]" (regexQuoteMeta $brokers)) . -}}
{{- fail (printf "the seed %s has the name of this release's brokers: region.seeds names other regions only, and each release needs its own name or fullnameOverride" .) -}}
{{- end -}}
{{- end -}}
{{- if $creates -}}
{{- fail "cluster.founded=false creates a cluster, and region.seeds joins one: remove one of them" -}}
{{- end -}}
{{- if and (eq $certificates.source "chart") (not $certificates.authoritySecret) -}}
{{- fail "region.seeds needs the authority that all regions share: name its Secret in certificates.authoritySecret" -}}
{{- end -}}
{{- if and (eq $certificates.source "certManager") (not $certificates.certManager.issuer) -}}
{{- fail "region.seeds needs the authority that all regions share: name it in certificates.certManager.issuer" -}}
{{- end -}}
{{- if not .Values.operatorSecret -}}
{{- fail "region.seeds needs the operator's key that all regions share: name its Secret in operatorSecret" -}}
{{- end -}}
{{- if and .Values.networkPolicy.enabled (not .Values.networkPolicy.regionsFrom) -}}
{{- fail "region.seeds needs networkPolicy.regionsFrom: the network policies would keep the other regions out" -}}
{{- end -}}
{{- if and (include "stentor.files" . | fromJson).claim (not .Values.files.persistence.claim) -}}
{{- fail "all regions share the files, and a new volume would serve only this one: set files.url, or files.persistence.claim" -}}
{{- end -}}
{{- else if not $creates -}}
{{- $known := lookup "v1" "ConfigMap" .Release.Namespace $brokers | default dict -}}
{{- if dig "metadata" "annotations" "stentor/joined" "" $known -}}
{{- fail "this release has joined by region.seeds, and its brokers do not start without them: keep the seeds, also those of a lost region. For a restore into empty volumes, set cluster.founded=false" -}}
{{- end -}}
{{- end -}}
{{- end }}
