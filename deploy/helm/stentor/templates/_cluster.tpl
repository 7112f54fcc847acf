{{/* How many brokers create the cluster. They have their numbers from the configuration and the others from the cluster, so the
     number must stay what it was at the first install. In a release that joins, so many are seeds. */}}
{{- define "stentor.founders" -}}
{{- $known := lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-broker" (include "stentor.fullname" .)) | default dict -}}
{{- $recorded := dig "metadata" "annotations" "stentor/founders" "" $known -}}
{{- $founders := .Values.broker.founders | default $recorded | default (min 3 .Values.broker.replicas) | int -}}
{{- if include "stentor.joins" . -}}{{- $founders = min 3 .Values.broker.replicas | int -}}{{- end -}}
{{- if gt $founders (int .Values.broker.replicas) -}}
{{- fail (printf "broker.replicas is %v, but the %d brokers that created the cluster stay: its shards have their replicas there" .Values.broker.replicas $founders) -}}
{{- end -}}
{{ $founders }}
{{- end }}

{{/* Whether the cluster exists. Brokers whose volumes are lost must then never create another one. */}}
{{- define "stentor.founded" -}}
{{- $name := printf "%s-broker" (include "stentor.fullname" .) -}}
{{- if include "stentor.joins" . -}}true
{{- else if kindIs "bool" .Values.cluster.founded -}}{{ .Values.cluster.founded }}
{{- else -}}
{{- $config := lookup "v1" "ConfigMap" .Release.Namespace $name | default dict -}}
{{- $brokers := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | default dict -}}
{{- $were := ge (dig "status" "readyReplicas" 0 $brokers | int) (include "stentor.founders" . | int) -}}
{{ or $were (eq (dig "metadata" "annotations" "stentor/founded" "" $config) "true") }}
{{- end -}}
{{- end }}

{{/* Whether an init container decides on [bootstrap]: "true" or "". It does when nobody has said whether the cluster exists.
     It then stays, since its removal would restart the brokers, and a rollback brings [bootstrap] back. */}}
{{- define "stentor.guarded" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-broker" (include "stentor.fullname" .)) | default dict -}}
{{- $founded := eq (include "stentor.founded" .) "true" -}}
{{- $guarded := not (or $founded (kindIs "bool" .Values.cluster.founded)) -}}
{{- /* The pods outlive their StatefulSet while the volumes are enlarged. */ -}}
{{- $pod := dig "spec" "template" dict $live | default (lookup "v1" "Pod" .Release.Namespace (printf "%s-broker-0" (include "stentor.fullname" .))) | default dict -}}
{{- range dig "spec" "initContainers" list $pod -}}
{{- if and $founded (eq .name "bootstrap") -}}{{- $guarded = true -}}{{- end -}}
{{- end -}}
{{- if $guarded -}}true{{- end -}}
{{- end }}

{{/* Whether brokers leave with this upgrade: "true" or "". */}}
{{- define "stentor.removes" -}}
{{- if and .Values.gitOps (eq .Values.broker.removal "always") -}}
{{- fail "broker.removal=always needs a hook, and gitOps renders none: run `admin remove-broker` before a scale-in" -}}
{{- else if eq .Values.broker.removal "always" -}}true
{{- else if eq .Values.broker.removal "auto" -}}
{{- $brokers := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-broker" (include "stentor.fullname" .)) | default dict -}}
{{- if gt (dig "spec" "replicas" 0 $brokers | int) (int .Values.broker.replicas) -}}true{{- end -}}
{{- end -}}
{{- end }}

{{/* Refuses an upgrade while a part of the brokers is down. With `Parallel`, Kubernetes restarts the highest broker first,
     whether or not a lower one is ready. Nothing is lost when none is. */}}
{{- define "stentor.requireReady" -}}
{{- $brokers := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-broker" (include "stentor.fullname" .)) | default dict -}}
{{- $wanted := dig "spec" "replicas" 0 $brokers | int -}}
{{- $ready := dig "status" "readyReplicas" 0 $brokers | int -}}
{{- if and .Values.broker.requireReady (gt $ready 0) (lt $ready $wanted) -}}
{{- fail (printf "%d of %d brokers are ready, and an upgrade may restart one of them: wait for the others or repair them; broker.requireReady=false upgrades nevertheless" $ready $wanted) -}}
{{- end -}}
{{- end }}

{{/* Nested values as TOML's dotted keys, since YAML's numbers would become TOML's floats. Of: prefix, values. */}}
{{- define "stentor.toml" -}}
{{- range $key, $value := .values }}
{{- if kindIs "map" $value }}
{{- include "stentor.toml" (dict "prefix" (printf "%s%s." $.prefix $key) "values" $value) }}
{{- else if not (kindIs "invalid" $value) }}
{{ $.prefix }}{{ $key }} = {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "stentor.locationKeys" -}}
{{- if .Values.zone.fromNode }}
zone_file = "/run/stentor/zone"
{{- else if .Values.zone.name }}
zone = {{ .Values.zone.name | toJson }}
{{- end }}
{{- with .Values.region.name }}
region = {{ toJson . }}
{{- end }}
{{- end }}

{{/* The folder of an app's keys. */}}
{{- define "stentor.appFolder" -}}
app-{{ sha256sum . | trunc 10 }}
{{- end }}

{{/* The configuration that all brokers share. Each adds its name and addresses by the environment. */}}
{{- define "stentor.brokerConfig" -}}
{{- $name := printf "%s-broker" (include "stentor.fullname" .) -}}
{{- $domain := include "stentor.peerDomain" . -}}
data_dir = "/var/lib/stentor"
{{- if .Values.broker.logPersistence.enabled }}
log_dir = "/var/lib/stentor-log"
{{- end }}
http_listen = "[::]:7490"
{{- include "stentor.locationKeys" . }}
{{- with .Values.region.seeds }}
{{- /* Its own brokers too, for the time when the other regions are lost. */}}
seeds = {{ concat . (include "stentor.ownSeeds" $ | fromJsonArray) | toJson }}
{{- end }}
{{- include "stentor.toml" (dict "prefix" "" "values" .Values.broker.settings) }}
{{- include "stentor.outboundKeys" . }}
{{- include "stentor.callKeys" . }}

[tls]
ca = "/etc/stentor/tls/ca.crt"
cert = "/etc/stentor/tls/tls.crt"
key = "/etc/stentor/tls/tls.key"

[[apps]]
app = "operator"
keys = "/etc/stentor/operator/operator.pub"
{{- range .Values.apps }}

[[apps]]
app = {{ toJson .name }}
{{- if or .url .keys }}
keys = {{ .url | default (printf "/etc/stentor/%s" (include "stentor.appFolder" .name)) | toJson }}
{{- end }}
{{- include "stentor.toml" (dict "prefix" "" "values" (omit . "name" "keys" "url")) }}
{{- end }}
{{- if not (include "stentor.joins" .) }}

# The brokers that created the cluster. All others join by them.
{{- range until (include "stentor.founders" . | int) }}

[[peers]]
broker = {{ add1 . }}
name = "{{ $name }}-{{ . }}"
peer_addr = "{{ $name }}-{{ . }}.{{ $domain }}:7411"
api_addr = "{{ $name }}-{{ . }}.{{ $domain }}:7410"
{{- end }}
{{- end }}
{{- end }}

{{- define "stentor.gatewayConfig" -}}
quic_listen = "[::]:7443"
http_listen = "[::]:7490"
{{- include "stentor.locationKeys" . }}
{{- include "stentor.seedsKey" . }}
{{- include "stentor.toml" (dict "prefix" "" "values" (include "stentor.gatewaySettings" . | fromJson)) }}
{{- include "stentor.outboundKeys" . }}
{{- include "stentor.callKeys" . }}
{{- $ownWorker := dig "worker" dict (.Values.gateway.settings | default dict) }}
{{- if and .Values.worker.replicas (not (hasKey $ownWorker "enabled")) }}
worker.enabled = false
{{- end }}
{{- with (include "stentor.files" . | fromJson).store }}
files.store = {{ toJson . }}
{{- end }}
{{- include "stentor.xmppKeys" . }}

[tls]
ca = "/etc/stentor/tls/ca.crt"
cert = "/etc/stentor/tls/tls.crt"
key = "/etc/stentor/tls/tls.key"
{{- if .Values.gateway.publicCertificate }}

[public_tls]
cert = "/etc/stentor/public/tls.crt"
key = "/etc/stentor/public/tls.key"
{{- end }}
{{- include "stentor.brokerEntries" . }}
{{- end }}
