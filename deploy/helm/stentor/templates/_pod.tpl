{{/* Where the pods of brokers or gateways run. Of: root, values, component. */}}
{{- define "stentor.placement" -}}
{{- $labels := fromYaml (include "stentor.selector" .root) | merge (dict "app.kubernetes.io/component" .component) -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) -}}
{{- $apart := dict "preferredDuringSchedulingIgnoredDuringExecution" (list (dict "weight" 100 "podAffinityTerm" $term)) -}}
{{- include "stentor.scheduling" (dict "root" .root "values" .values "affinity" (dict "podAntiAffinity" $apart)) }}
topologySpreadConstraints:
  {{- with .values.topologySpreadConstraints }}
  {{- toYaml . | nindent 2 }}
  {{- else }}
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    labelSelector:
      matchLabels: {{ toJson $labels }}
    {{- if not .root.Values.zone.required }}
    whenUnsatisfiable: ScheduleAnyway
    {{- else if eq .component "broker" }}
    whenUnsatisfiable: DoNotSchedule
    minDomains: {{ int .root.Values.zone.count }} # or one zone with all brokers would count as even
    {{- else }}
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor # the gateways of a failed zone start in the others
    matchLabelKeys: [pod-template-hash]
    {{- end }}
  {{- end }}
{{- end }}

{{/* A start may take long: a large log is read again, or a new broker waits for the cluster. */}}
{{- define "stentor.probes" -}}
startupProbe:
  httpGet: { path: /startupz, port: http }
  periodSeconds: 2
  failureThreshold: 1800
livenessProbe:
  httpGet: { path: /livez, port: http }
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: { path: /readyz, port: http }
  periodSeconds: 2
  timeoutSeconds: 2
  failureThreshold: 2
{{- end }}

{{- define "stentor.env" -}}
{{- range $name, $value := .Values.env }}
- { name: {{ $name }}, value: {{ $value | toString | quote }} }
{{- end }}
{{- end }}

{{/* The init container that writes the zone of the pod's node into a file. Of: root, values. */}}
{{- define "stentor.zoneInit" -}}
- name: zone
  {{- include "stentor.container" . | nindent 2 }}
  args: [kubernetes, zone, --node, $(NODE_NAME), --to, /run/stentor/zone]
  env:
    - name: NODE_NAME
      valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
  resources:
    requests: { cpu: 10m, memory: 16Mi }
    limits: { memory: 64Mi }
  volumeMounts:
    - { name: run, mountPath: /run/stentor }
    - { name: kubernetes, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
{{- end }}

{{/* What init containers write, and the token for the Kubernetes API that only they mount. */}}
{{- define "stentor.initVolumes" -}}
- name: run
  emptyDir: { sizeLimit: 1Mi }
- name: kubernetes
  projected:
    sources:
      - serviceAccountToken: { path: token, expirationSeconds: 3600 }
      - configMap:
          name: kube-root-ca.crt
          items: [{ key: ca.crt, path: ca.crt }]
      - downwardAPI:
          items: [{ path: namespace, fieldRef: { fieldPath: metadata.namespace } }]
{{- end }}
