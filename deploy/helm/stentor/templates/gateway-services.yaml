{{- $name := printf "%s-gateway" (include "stentor.fullname" .) }}
{{- $service := .Values.gateway.service }}
{{- $protocols := ternary (list "TCP") (list "TCP" "UDP") $service.separateUdp }}
{{- $spec := include "stentor.serviceSpec" (dict "root" . "protocols" $protocols "nodePort" $service.nodePort) | fromJson }}
{{- $live := lookup "v1" "Service" .Release.Namespace $name | default dict }}
{{- /* Helm 3 sends patches that identify ports by number alone. Server-side apply tells TCP from UDP. */}}
{{- $isPatched := not (empty $live) }}
{{- range dig "metadata" "managedFields" list $live }}
{{- if and (eq .manager "helm") (eq .operation "Apply") }}{{ $isPatched = false }}{{ end }}
{{- end }}
{{- $port := $service.port | int | toString }}
{{- $wasShared := eq (dig "metadata" "annotations" "stentor/shared-port" "" $live) $port }}
{{- range dig "spec" "ports" list $live }}
{{- if and (eq .protocol "UDP") (eq (.port | int | toString) $port) }}{{ $wasShared = true }}{{ end }}
{{- end }}
{{- $repeats := and $service.separateUdp $isPatched $wasShared }}
{{- $annotations := deepCopy ($service.annotations | default dict) }}
{{- if or $repeats (not $service.separateUdp) }}{{ $_ := set $annotations "stentor/shared-port" $port }}{{ end }}
{{- /* The Service itself does not show whether its node port was chosen or allocated. */}}
{{- $nodePort := ternary "" ($service.nodePort | default "allocated" | toString) (eq $service.type "ClusterIP") }}
{{- with $nodePort }}{{ $_ := set $annotations "stentor/node-port" . }}{{ end }}
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "gateway" "name" $name "annotations" $annotations) | nindent 2 }}
spec:
  {{- omit $spec "ports" | toYaml | nindent 2 }}
  ports:
    {{- toYaml $spec.ports | nindent 4 }}
    {{- if $repeats }}
    # Repeated in place of UDP. Helm's patch would remove both protocols if this number had fewer entries than before.
    {{- toYaml $spec.ports | nindent 4 }}
    {{- end }}
{{- if $service.separateUdp }}
{{- if and $service.udpNodePort (eq (int $service.udpNodePort) (int $service.nodePort)) }}
{{- fail "gateway.service.udpNodePort must differ from nodePort: two Services cannot share a node port" }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "gateway" "name" (printf "%s-udp" $name) "annotations" $service.annotations) | nindent 2 }}
spec:
  {{- include "stentor.serviceSpec" (dict "root" . "protocols" (list "UDP") "nodePort" $service.udpNodePort) | fromJson | toYaml | nindent 2 }}
{{- end }}

{{- if or $isPatched (and (not .Values.gitOps) (hasPrefix "v3." .Capabilities.HelmVersion.Version)) }}
{{- $changes := and $isPatched (include "stentor.portsDiffer" (dict "live" $live.spec "wanted" $spec)) }}
{{- $changes = or $changes (and $isPatched (ne $nodePort (dig "metadata" "annotations" "stentor/node-port" "" $live))) }}
{{- /* A rollback runs the hooks of the revision that it returns to, so every revision has them. Under server-side apply
       (gitOps, Helm 4) the Job would only take fields away from their manager. */}}
{{- $events := print (ternary "" "pre-upgrade,post-upgrade," (not $changes)) "pre-rollback,post-rollback" }}
{{- $job := printf "%s-ports" (include "stentor.fullname" .) }}
{{- $hook := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $rules := list (dict "apiGroups" (list "") "resources" (list "services") "verbs" (list "get" "update") "resourceNames" (list $name)) }}
{{- include "stentor.account" (dict "root" . "name" $job "rules" $rules "annotations" (merge (dict "helm.sh/hook-weight" "-10") $hook)) }}
---
# Sets the ports before Helm's patch, which then has nothing to merge. Afterwards it gives both protocols one node port.
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "ports" "name" $job "annotations" $hook) | nindent 2 }}
spec:
  backoffLimit: 1
  activeDeadlineSeconds: 240
  template:
    {{- $args := list "kubernetes" "service" "--name" $name "--spec" (toJson $spec) "--annotations" (toJson $annotations) }}
    {{- include "stentor.apiPod" (dict "root" . "component" "ports" "account" $job "args" $args) | nindent 4 }}
{{- end }}
