{{/* The section [outbound], which all nodes share. Without values it is empty, so that no pod restarts for it. */}}
{{- define "stentor.outboundKeys" -}}
{{- $values := .Values.outbound -}}
{{- $keys := dict -}}
{{- range $key, $value := dict "allow" $values.allow "allow_for_users" $values.allowForUsers "ca" $values.ca "proxy" $values.proxy "no_proxy" $values.noProxy "proxy_resolves" $values.proxyResolves -}}
{{- if $value -}}{{- $_ := set $keys $key $value -}}{{- end -}}
{{- end -}}
{{- include "stentor.toml" (dict "prefix" "outbound." "values" $keys) -}}
{{- end }}

{{/* The configuration of `stentor worker`. Of: root, settings. */}}
{{- define "stentor.workerConfig" -}}
http_listen = "[::]:7490"
{{- include "stentor.locationKeys" .root }}
{{- include "stentor.seedsKey" .root }}
{{- include "stentor.toml" (dict "prefix" "" "values" .settings) }}
{{- include "stentor.outboundKeys" .root }}

[tls]
ca = "/etc/stentor/tls/ca.crt"
cert = "/etc/stentor/tls/tls.crt"
key = "/etc/stentor/tls/tls.key"
{{- include "stentor.brokerEntries" .root }}
{{- end }}

{{/* The pod template of `stentor worker`. Of: root, values, component, config, and name, a ConfigMap with worker.toml.
     Optional lists: env, ports, volumeMounts, volumes. */}}
{{- define "stentor.workerPod" -}}
{{- $root := .root -}}
{{- $pod := dict "root" $root "values" .values "component" .component -}}
metadata:
  {{- include "stentor.podMetadata" (merge (dict "config" .config) $pod) | nindent 2 }}
spec:
  automountServiceAccountToken: false
  {{- if $root.Values.zone.fromNode }}
  serviceAccountName: {{ include "stentor.fullname" $root }}-zone
  {{- end }}
  terminationGracePeriodSeconds: 15
  {{- include "stentor.podSecurity" $pod | nindent 2 }}
  {{- include "stentor.placement" $pod | nindent 2 }}
  {{- if $root.Values.zone.fromNode }}
  initContainers:
    {{- include "stentor.zoneInit" $pod | nindent 4 }}
  {{- end }}
  containers:
    - name: {{ .component }}
      {{- include "stentor.container" $pod | nindent 6 }}
      args: [worker, --config, /etc/stentor/config/worker.toml]
      env:
        - name: STENTOR__NAME
          valueFrom: { fieldRef: { fieldPath: metadata.name } }
        - name: POD_IP
          valueFrom: { fieldRef: { fieldPath: status.podIP } }
        - { name: STENTOR__GOSSIP__ADDRESS, value: "$(POD_IP):7490" }
        {{- range .env }}
        - {{ toJson . }}
        {{- end }}
        {{- include "stentor.env" $root | nindent 8 }}
      ports:
        - { name: http, containerPort: 7490 }
        - { name: gossip, containerPort: 7490, protocol: UDP }
        {{- range .ports }}
        - {{ toJson . }}
        {{- end }}
      {{- include "stentor.probes" $root | nindent 6 }}
      resources:
        {{- toYaml .values.resources | nindent 8 }}
      volumeMounts:
        - { name: config, mountPath: /etc/stentor/config, readOnly: true }
        - { name: tls, mountPath: /etc/stentor/tls, readOnly: true }
        {{- if $root.Values.zone.fromNode }}
        - { name: run, mountPath: /run/stentor, readOnly: true }
        {{- end }}
        {{- range .volumeMounts }}
        - {{ toJson . }}
        {{- end }}
        {{- include "stentor.extraVolumeMounts" $pod | nindent 8 }}
  volumes:
    - name: config
      configMap: { name: {{ .name }} }
    - name: tls # a worker has the gateways' role
      secret: { secretName: {{ include "stentor.gatewaySecret" $root }}, defaultMode: 0440 }
    {{- if $root.Values.zone.fromNode }}
    {{- include "stentor.initVolumes" $root | nindent 4 }}
    {{- end }}
    {{- range .volumes }}
    - {{ toJson . }}
    {{- end }}
    {{- include "stentor.extraVolumes" $pod | nindent 4 }}
{{- end }}
