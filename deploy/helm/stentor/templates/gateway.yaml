{{- $name := printf "%s-gateway" (include "stentor.fullname" .) }}
{{- $config := include "stentor.gatewayConfig" . }}
{{- $common := dict "root" . "component" "gateway" "name" $name }}
{{- $values := .Values.gateway }}
{{- $files := include "stentor.files" . | fromJson }}
{{- /* Without gateways there is nothing to scale. */}}
{{- $scales := and $values.autoscaling.enabled (gt (int $values.replicas) 0) }}
{{- if and $scales (gt (int $values.replicas) (int $values.autoscaling.maxReplicas)) }}
{{- fail (printf "gateway.replicas, the least number with autoscaling, is %v, and gateway.autoscaling.maxReplicas is %v" $values.replicas $values.autoscaling.maxReplicas) }}
{{- end }}
{{- $pod := dict "root" . "values" $values "component" "gateway" }}
{{- /* Kubernetes resets `replicas` to 1 when it leaves the manifest. With gitOps it is never there, and an autoscaler keeps even
       a fixed number. Otherwise it stays once it was there, with the autoscaler's current number. An autoscaler does not
       start from 0, so it also returns after `kubectl scale --replicas 0`. */}}
{{- $hasScaler := or $scales (and .Values.gitOps (gt (int $values.replicas) 0)) }}
{{- $max := ternary $values.autoscaling.maxReplicas $values.replicas $scales | int }}
{{- $live := lookup "apps/v1" "Deployment" .Release.Namespace $name | default dict }}
{{- $liveScaler := lookup "autoscaling/v2" "HorizontalPodAutoscaler" .Release.Namespace $name }}
{{- $isStopped := eq (dig "spec" "replicas" 1 $live | int) 0 }}
{{- $keeps := and $hasScaler $live (or (not $liveScaler) $isStopped (dig "metadata" "annotations" "stentor/replicas" "" $live)) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
data:
  gateway.toml: |
    {{- $config | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "stentor.metadata" (merge (dict "annotations" (ternary dict (dict "stentor/replicas" "kept") (not $keeps))) $common) | nindent 2 }}
spec:
  {{- if not $hasScaler }}
  replicas: {{ int $values.replicas }}
  {{- else if $keeps }}
  replicas: {{ dig "spec" "replicas" 0 $live | max $values.replicas | min $max }}
  {{- end }}
  strategy:
    # A port of a node has room for one pod, and a ReadWriteOnce volume for one node.
    rollingUpdate: {{ ternary "{ maxSurge: 0, maxUnavailable: 1 }" "{ maxSurge: 1, maxUnavailable: 0 }" (not (empty (or $values.hostPort $files.isSingle))) }}
  selector:
    matchLabels:
      {{- include "stentor.selector" . | nindent 6 }}
      app.kubernetes.io/component: gateway
  template:
    metadata:
      {{- include "stentor.podMetadata" (dict "root" . "component" "gateway" "values" $values "config" $config) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- if $files.account }}
      serviceAccountName: {{ $files.account }}
      {{- else if .Values.zone.fromNode }}
      serviceAccountName: {{ include "stentor.fullname" . }}-zone
      {{- end }}
      {{- /* Devices get 1.25 times drain_ms to leave. */}}
      {{- $drainMs := dig "limits" "drain_ms" 5000 $values.settings | int }}
      terminationGracePeriodSeconds: {{ add (int $values.forgetSeconds) (div (mul $drainMs 5) 4000) 11 }}
      {{- include "stentor.podSecurity" $pod | nindent 6 }}
      {{- include "stentor.placement" $pod | nindent 6 }}
      {{- if .Values.zone.fromNode }}
      initContainers:
        {{- include "stentor.zoneInit" $pod | nindent 8 }}
      {{- end }}
      containers:
        - name: {{ include "stentor.gatewayContainer" . }}
          {{- include "stentor.container" $pod | nindent 10 }}
          args: [gateway, --config, /etc/stentor/config/gateway.toml]
          env:
            - name: STENTOR__NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            # By itself it finds its address on the way to a broker, which has no name yet at the first install.
            - { name: STENTOR__GOSSIP__ADDRESS, value: "$(POD_IP):7490" }
            {{- if $values.address }}
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: HOST_IP
              valueFrom: { fieldRef: { fieldPath: status.hostIP } }
            - { name: STENTOR__ADDRESS, value: {{ $values.address | quote }} }
            {{- end }}
            {{- include "stentor.env" . | nindent 12 }}
          {{- with $files.secret }}
          envFrom: [{ secretRef: { name: {{ . }} } }]
          {{- end }}
          ports:
            - { name: quic, containerPort: 7443, protocol: UDP{{ with $values.hostPort }}, hostPort: {{ int . }}{{ end }} }
            - { name: https, containerPort: 7443{{ with $values.hostPort }}, hostPort: {{ int . }}{{ end }} }
            - { name: http, containerPort: 7490 }
            - { name: gossip, containerPort: 7490, protocol: UDP }
            {{- range (include "stentor.xmpp" . | fromJson).listeners }}
            - { name: {{ .name }}, containerPort: {{ int .containerPort }} }
            {{- end }}
          {{- if $values.forgetSeconds }}
          lifecycle:
            preStop: { sleep: { seconds: {{ int $values.forgetSeconds }} } }
          {{- end }}
          {{- include "stentor.probes" . | nindent 10 }}
          resources:
            {{- toYaml $values.resources | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/stentor/config, readOnly: true }
            - { name: tls, mountPath: /etc/stentor/tls, readOnly: true }
            {{- if $values.publicCertificate }}
            - { name: public, mountPath: /etc/stentor/public, readOnly: true }
            {{- end }}
            {{- if .Values.zone.fromNode }}
            - { name: run, mountPath: /run/stentor, readOnly: true }
            {{- end }}
            {{- if $files.claim }}
            - { name: files, mountPath: {{ dir $files.store }} }
            {{- end }}
            {{- include "stentor.callMounts" . | nindent 12 }}
            {{- include "stentor.extraVolumeMounts" $pod | nindent 12 }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        - name: tls
          secret: { secretName: {{ include "stentor.gatewaySecret" . }}, defaultMode: 0440 }
        {{- with $values.publicCertificate }}
        - name: public
          secret: { secretName: {{ . }}, defaultMode: 0440 }
        {{- end }}
        {{- if .Values.zone.fromNode }}
        {{- include "stentor.initVolumes" . | nindent 8 }}
        {{- end }}
        {{- with $files.claim }}
        - name: files
          persistentVolumeClaim: { claimName: {{ . }} }
        {{- end }}
        {{- include "stentor.callVolumes" . | nindent 8 }}
        {{- include "stentor.extraVolumes" $pod | nindent 8 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "stentor.selector" . | nindent 6 }}
      app.kubernetes.io/component: gateway
{{- if $hasScaler }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ $name }} }
  minReplicas: {{ int $values.replicas }}
  maxReplicas: {{ $max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: { type: Utilization, averageUtilization: {{ int $values.autoscaling.cpuPercent }} }
{{- end }}
