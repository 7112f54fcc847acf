{{/* What the operator may set for any pod. Each helper takes: root; optional: values, the component's part of the values. */}}

{{/* `pods` combined with the component's keys, as JSON: lists are joined, and the component's map entries win. */}}
{{- define "stentor.podOptions" -}}
{{- $all := (.root | default .).Values.pods -}}
{{- $own := .values | default dict -}}
{{- $options := dict -}}
{{- range list "tolerations" "extraVolumes" "extraVolumeMounts" -}}
{{- $_ := set $options . (concat (get $all . | default list) (get $own . | default list)) -}}
{{- end -}}
{{- range $key := list "nodeSelector" "podLabels" "podAnnotations" "podSecurityContext" "securityContext" -}}
{{- $merged := dict -}}
{{- range list $all $own -}}
{{- range $name, $value := get . $key | default dict -}}{{- $_ := set $merged $name $value -}}{{- end -}}
{{- end -}}
{{- $_ := set $options $key $merged -}}
{{- end -}}
{{- range list "affinity" "priorityClassName" -}}
{{- $_ := set $options . (get $own . | default (get $all .)) -}}
{{- end -}}
{{- $_ := set $options "fixedUser" $all.fixedUser -}}
{{- toJson $options -}}
{{- end }}

{{/* A map with entries replaced, as JSON. A null removes its entry. Of: defaults, with. */}}
{{- define "stentor.override" -}}
{{- $result := .defaults -}}
{{- range $name, $value := .with -}}
{{- if kindIs "invalid" $value -}}{{- $_ := unset $result $name -}}{{- else -}}{{- $_ := set $result $name $value -}}{{- end -}}
{{- end -}}
{{- toJson $result -}}
{{- end }}

{{/* By default Pod Security `restricted`. */}}
{{- define "stentor.podSecurity" -}}
{{- $options := include "stentor.podOptions" . | fromJson -}}
{{- $defaults := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if $options.fixedUser -}}
{{- range list "runAsUser" "runAsGroup" "fsGroup" -}}{{- $_ := set $defaults . 65532 -}}{{- end -}}
{{- end -}}
securityContext: {{ include "stentor.override" (dict "defaults" $defaults "with" $options.podSecurityContext) }}
{{- end }}

{{/* The image and the security context of a container. */}}
{{- define "stentor.container" -}}
{{- $root := .root | default . -}}
{{- $options := include "stentor.podOptions" . | fromJson -}}
{{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ include "stentor.image" $root | quote }}
imagePullPolicy: {{ $root.Values.image.pullPolicy }}
securityContext: {{ include "stentor.override" (dict "defaults" $defaults "with" $options.securityContext) }}
{{- end }}

{{/* The keys of a pod's spec that say where it runs. Optional: affinity, the default. */}}
{{- define "stentor.scheduling" -}}
{{- $options := include "stentor.podOptions" . | fromJson -}}
{{- with .root.Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- range $key := list "priorityClassName" "nodeSelector" "tolerations" }}
{{- with get $options $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- with $options.affinity | default .affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- end }}

{{/* `metadata` of a pod template. Also of: component; optional: config, whose change restarts the pod. */}}
{{- define "stentor.podMetadata" -}}
{{- $options := include "stentor.podOptions" . | fromJson -}}
{{- $annotations := $options.podAnnotations -}}
{{- with .config -}}{{- $_ := set $annotations "stentor/config" (sha256sum .) -}}{{- end -}}
{{- $selected := set (include "stentor.selector" .root | fromYaml) "app.kubernetes.io/component" .component -}}
labels:
  {{- merge $selected $options.podLabels (.root.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Further items for a pod's `volumes`, and for `volumeMounts` of its main container. */}}
{{- define "stentor.extraVolumes" -}}
{{- range (include "stentor.podOptions" . | fromJson).extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "stentor.extraVolumeMounts" -}}
{{- range (include "stentor.podOptions" . | fromJson).extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}
