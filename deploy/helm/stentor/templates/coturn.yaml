{{- $values := include "stentor.coturn" . | fromJson }}
{{- if $values }}
{{- $name := printf "%s-coturn" (include "stentor.fullname" .) }}
{{- $script := .Files.Get "files/coturn.sh" }}
{{- $common := dict "root" . "component" "coturn" "name" $name }}
{{- $pod := dict "root" . "values" $values "component" "coturn" }}
{{- $selector := set (include "stentor.selector" . | fromYaml) "app.kubernetes.io/component" "coturn" }}
{{- /* The image's binary does not start without this capability. Pod Security `restricted` allows it. */}}
{{- $capabilities := dict "drop" (list "ALL") "add" (list "NET_BIND_SERVICE") }}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" $capabilities }}
{{- $args := ternary (list "--no-tls") (list "--cert=/etc/stentor/tls/tls.crt" "--pkey=/etc/stentor/tls/tls.key") (not $values.tlsSecret) }}
{{- range $values.allowedPeers }}{{ $args = append $args (printf "--allowed-peer-ip=%s" .) }}{{ end }}
{{- if and $values.tlsSecret (eq (int $values.service.port) (int $values.service.tlsPort)) }}
{{- fail "calls.coturn.service.port and tlsPort must differ" }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
data:
  coturn.sh: |
    {{- $script | trim | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  # Relays have the pod's address and reach each other inside the pod, so all devices must use the same one.
  replicas: 1
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      {{- include "stentor.podMetadata" (merge (dict "config" $script) $pod) | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "stentor.podSecurity" $pod | nindent 6 }}
      {{- include "stentor.scheduling" $pod | nindent 6 }}
      containers:
        - name: coturn
          image: {{ quote $values.image }}
          securityContext: {{ include "stentor.override" (dict "defaults" $security "with" (include "stentor.podOptions" $pod | fromJson).securityContext) }}
          # The image's own command asks a public server for the pod's address.
          command: [sh, /etc/stentor/config/coturn.sh, /etc/stentor/turn/secret]
          args: {{ concat $args ($values.extraArgs | default list) | toJson }}
          env:
            - name: TURN_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
          ports:
            - { name: turn-udp, containerPort: 3478, protocol: UDP }
            - { name: turn-tcp, containerPort: 3478 }
            {{- if $values.tlsSecret }}
            - { name: turn-tls, containerPort: 5349 }
            {{- end }}
          readinessProbe:
            tcpSocket: { port: turn-tcp }
          livenessProbe:
            tcpSocket: { port: turn-tcp }
            failureThreshold: 6
          resources:
            {{- toYaml $values.resources | nindent 12 }}
          volumeMounts:
            - { name: config, mountPath: /etc/stentor/config, readOnly: true }
            - { name: turn, mountPath: /etc/stentor/turn, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if $values.tlsSecret }}
            - { name: tls, mountPath: /etc/stentor/tls, readOnly: true }
            {{- end }}
            {{- include "stentor.extraVolumeMounts" $pod | nindent 12 }}
      volumes:
        - name: config
          configMap: { name: {{ $name }} }
        - name: turn
          secret: { secretName: {{ quote .Values.calls.turnSecret }}, defaultMode: 0440 }
        - name: tmp
          emptyDir: { medium: Memory, sizeLimit: 8Mi }
        {{- with $values.tlsSecret }}
        - name: tls
          secret: { secretName: {{ quote . }}, defaultMode: 0440 }
        {{- end }}
        {{- include "stentor.extraVolumes" $pod | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "stentor.metadata" (merge (dict "annotations" $values.service.annotations) $common) | nindent 2 }}
spec:
  type: {{ $values.service.type }}
  {{- if eq $values.service.type "LoadBalancer" }}
  externalTrafficPolicy: Local # STUN reports the address that a request came from
  {{- with $values.service.loadBalancerClass }}
  loadBalancerClass: {{ quote . }}
  {{- end }}
  {{- end }}
  selector: {{ toJson $selector }}
  ports:
    - { name: turn-udp, port: {{ int $values.service.port }}, targetPort: turn-udp, protocol: UDP }
    - { name: turn-tcp, port: {{ int $values.service.port }}, targetPort: turn-tcp }
    {{- if $values.tlsSecret }}
    - { name: turn-tls, port: {{ int $values.service.tlsPort }}, targetPort: turn-tls }
    {{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "stentor.metadata" $common | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{ toJson $selector }}
  policyTypes: [Ingress]
  ingress:
    - ports: # devices come from anywhere
        - { port: turn-udp, protocol: UDP }
        - { port: turn-tcp }
        {{- if $values.tlsSecret }}
        - { port: turn-tls }
        {{- end }}
{{- end }}
{{- end }}
