{{- $files := include "stentor.files" . | fromJson }}
{{- $settings := dig "files" dict (.Values.gateway.settings | default dict) }}
{{- if and $files (hasKey $settings "store") }}
{{- fail "files.enabled sets the store: remove gateway.settings.files.store, and use files.url" }}
{{- end }}
{{- if and $files.isSingle (or (gt (int .Values.gateway.replicas) 1) .Values.gateway.autoscaling.enabled) }}
{{- fail "all gateways share the files: a ReadWriteOnce volume needs gateway.replicas=1 without autoscaling; use ReadWriteMany or files.url" }}
{{- end }}
{{- /* Such a claim would stay Pending, and `helm install --wait` would only time out. */}}
{{- if and $files.sharesDefaultClass (not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $files.claim)) }}
{{- $disks := "ebs\\.csi\\.|aws-ebs|pd\\.csi\\.|gce-pd|disk\\.csi\\.azure|azure-disk|cinder|rbd\\.csi\\.|dobs\\.csi\\.|csi\\.hetzner|topolvm|local-path" }}
{{- $default := dict "metadata" dict "provisioner" "" }}
{{- /* Of several default classes, Kubernetes takes the newest. */}}
{{- range (lookup "storage.k8s.io/v1" "StorageClass" "" "").items }}
{{- $isDefault := eq (dig "annotations" "storageclass.kubernetes.io/is-default-class" "" .metadata) "true" }}
{{- if and $isDefault (ge (get .metadata "creationTimestamp") (get $default.metadata "creationTimestamp")) }}{{ $default = . }}{{ end }}
{{- end }}
{{- if regexMatch $disks $default.provisioner }}
{{- fail (printf "gateways share the files, and the default storage class %s (%s) offers no ReadWriteMany: set files.url to a bucket, or files.persistence.storageClass to a class like NFS, or files.persistence.accessMode=ReadWriteOnce with gateway.replicas=1" $default.metadata.name $default.provisioner) }}
{{- end }}
{{- end }}
{{- $volume := .Values.files.persistence }}
{{- if and $files.claim (not $volume.claim) }}
{{- $kept := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false" }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "stentor.metadata" (dict "root" . "component" "files" "name" $files.claim "annotations" (merge dict ($volume.annotations | default dict) $kept)) | nindent 2 }}
spec:
  accessModes: [{{ $volume.accessMode }}]
  {{- with $volume.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests: { storage: {{ toJson $volume.size }} }
{{- end }}
