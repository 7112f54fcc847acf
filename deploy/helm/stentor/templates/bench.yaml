{{- $bench := .Values.bench }}
{{- if $bench.enabled }}
{{- $name := printf "%s-bench" (include "stentor.fullname" .) }}
{{- $suffix := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $selector := include "stentor.selector" . | fromYaml }}
{{- $of := dict }}
{{- range list "bench" "bench-worker" "broker" "gateway" "search" "worker" }}
{{- $_ := set $of . (merge (dict "app.kubernetes.io/component" .) $selector) }}
{{- end }}
{{- $workers := int $bench.workers }}
{{- $wait := printf "%ds" (int $bench.waitSeconds) }}
{{- $server := list "--server" (printf "%s-gateways.%s:7443" $name $suffix) }}
{{- $metrics := printf "%s:7490,%s-gateways.%s:7490" (include "stentor.brokerDomain" .) $name $suffix }}
{{- $extensions := list }}
{{- if .Values.search.enabled }}{{ $extensions = append $extensions "search" }}{{ end }}
{{- if .Values.worker.replicas }}{{ $extensions = append $extensions "worker" }}{{ end }}
{{- range $extensions }}{{ $metrics = printf "%s,%s-of-%s.%s:7490" $metrics $name . $suffix }}{{ end }}
{{- $args := list "bench" }}
{{- /* toString would write a million as 1e+06. */}}
{{- range $bench.args }}{{ $args = append $args (ternary . (toJson .) (kindIs "string" .)) }}{{ end }}
{{- $args = concat $args $server (list "--metrics" $metrics) }}
{{- if $bench.json }}{{ $args = append $args "--json" }}{{ end }}
{{- $jobs := dict }}
{{- if $workers }}
{{- $addresses := list }}
{{- range until $workers }}
{{- $addresses = append $addresses (printf "%s-worker-%d.%s-worker.%s:7600" $name . $name $suffix) }}
{{- end }}
{{- $args = concat $args (list "--workers" (join "," $addresses) "--wait" $wait) }}
{{- $_ := set $jobs "bench-worker" (concat (list "bench" "worker" "--listen" "[::]:7600" "--once-within" $wait) $server) }}
{{- end }}
{{- $_ := set $jobs "bench" $args }}
# The addresses of the gateways' pods: devices are spread evenly over them, and each has its own metrics.
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "bench" "name" (printf "%s-gateways" $name)) | nindent 2 }}
spec:
  clusterIP: None
  selector: {{ toJson $of.gateway }}
  ports:
    - { name: https, port: 7443, targetPort: https }
{{- range $extensions }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (dict "root" $ "component" "bench" "name" (printf "%s-of-%s" $name .)) | nindent 2 }}
spec:
  clusterIP: None
  selector: {{ get $of . | toJson }}
  ports:
    - { name: http, port: 7490, targetPort: http }
{{- end }}
{{- if $workers }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "bench" "name" (printf "%s-worker" $name)) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{ get $of "bench-worker" | toJson }}
  ports:
    - { name: worker, port: 7600, targetPort: worker }
{{- end }}
{{- $env := list (dict "name" "STENTOR_CA" "value" "/etc/stentor/client/ca.crt") (dict "name" "STENTOR_APP" "value" "operator") }}
{{- $env = append $env (dict "name" "STENTOR_SIGNING_KEY" "value" "/etc/stentor/client/operator.key") }}
{{- with include "stentor.audience" . }}
{{- $env = append $env (dict "name" "STENTOR_AUDIENCE" "value" .) }}
{{- end }}
{{- $ca := dict "name" (include "stentor.gatewaySecret" .) "items" (list (dict "key" "ca.crt" "path" "ca.crt")) }}
{{- $key := dict "name" (include "stentor.operatorSecret" .) "items" (list (dict "key" "operator.key" "path" "operator.key")) }}
{{- $volumes := list (dict "name" "client" "projected" (dict "sources" (list (dict "secret" $ca) (dict "secret" $key)))) }}
{{- $volumes = append $volumes (dict "name" "scratch" "emptyDir" (dict "sizeLimit" "16Mi")) }}
{{- $mounts := list (dict "name" "client" "mountPath" "/etc/stentor/client" "readOnly" true) (dict "name" "scratch" "mountPath" "/tmp") }}
{{- range $component, $jobArgs := $jobs }}
{{- $isWorker := eq $component "bench-worker" }}
{{- $job := ternary (printf "%s-worker" $name) $name $isWorker }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stentor.metadata" (dict "root" $ "component" "bench" "name" $job) | nindent 2 }}
spec:
  backoffLimit: 0 # a second attempt would put the cluster under load again
  activeDeadlineSeconds: {{ int $bench.deadlineSeconds }}
  {{- if $isWorker }}
  completionMode: Indexed
  completions: {{ $workers }}
  parallelism: {{ $workers }}
  {{- end }}
  template:
    metadata:
      {{- include "stentor.podMetadata" (dict "root" $ "values" $bench "component" $component) | nindent 6 }}
    spec:
      {{- $pod := dict "root" $ "values" $bench "name" $component "args" $jobArgs "alone" true "resources" $bench.resources "env" $env "mounts" $mounts "volumes" $volumes }}
      {{- if $isWorker }}
      {{- $_ := set $pod "container" (dict "ports" (list (dict "name" "worker" "containerPort" 7600))) }}
      subdomain: {{ $job }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ get $of $component | toJson }}
      {{- else }}
      terminationGracePeriodSeconds: {{ int $bench.cleanupSeconds }}
      {{- end }}
      {{- include "stentor.client" $pod | nindent 6 }}
{{- end }}
{{- if .Values.networkPolicy.enabled }}
{{- $coordinator := list (dict "podSelector" (dict "matchLabels" $of.bench)) }}
{{- $all := append $coordinator (dict "podSelector" (dict "matchLabels" (get $of "bench-worker"))) }}
{{- $scrapes := dict "from" $coordinator "ports" (list (dict "port" "http")) }}
{{- $rules := dict "gateway" (list $scrapes) "broker" (list $scrapes (dict "from" $all "ports" (list (dict "port" "api")))) }}
{{- if $workers }}
{{- $_ := set $rules "bench-worker" (list (dict "from" $coordinator "ports" (list (dict "port" "worker")))) }}
{{- end }}
{{- range $extensions }}{{ $_ := set $rules . (list $scrapes) }}{{ end }}
{{- range $component, $ingress := $rules }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- $policy := printf "%s-%s" $name (ternary (printf "of-%s" $component) (trimPrefix "bench-" $component) (has $component $extensions)) }}
  {{- include "stentor.metadata" (dict "root" $ "component" "bench" "name" $policy) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ get $of $component | toJson }}
  policyTypes: [Ingress]
  ingress: {{ toJson $ingress }}
{{- end }}
{{- end }}
{{- end }}
