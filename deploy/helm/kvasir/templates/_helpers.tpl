{{- define "kvasir.name" -}}
{{- $name := contains "kvasir" .Release.Name | ternary .Release.Name (print .Release.Name "-kvasir") -}}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,48}$" $name) -}}
{{- fail (printf "The name %s must start with a letter, and have no dot and at most 49 characters. Choose another release name." $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "kvasir.pods" -}}
{{- if eq .Values.mode "cluster" -}}
{{- mul .Values.cluster.shards (add1 .Values.cluster.replicasPerShard) -}}
{{- else -}}
{{- eq .Values.mode "group" | ternary .Values.group.nodes 1 -}}
{{- end -}}
{{- end -}}

{{- define "kvasir.image" -}}
{{- required "Set image.repository to the image's name in your registry. No image is published." .Values.image.repository -}}
:{{ .Values.image.tag | default .Chart.AppVersion -}}
{{- end -}}

{{- define "kvasir.sharesUsers" -}}
{{- if and .Values.auth.sharedUsers (ne .Values.mode "server") }}yes{{ end -}}
{{- end -}}

{{/* What a rolling update cannot change. */}}
{{- define "kvasir.layout" -}}
{{- .Values.mode -}}
{{- if eq .Values.mode "group" }} {{ .Values.group.name }}{{ end -}}
{{- if and .Values.tls.existingSecret (ne .Values.mode "server") }} with TLS{{ end -}}
{{- if and (not .Values.auth.sharedUsers) (ne .Values.mode "server") }} without shared users{{ end -}}
{{- end -}}

{{- define "kvasir.password" -}}
- name: KVASIR_PASSWORD
  valueFrom:
    secretKeyRef: { name: {{ .Values.auth.existingSecret | default (include "kvasir.name" .) | quote }}, key: {{ quote .Values.auth.passwordKey }} }
{{- end -}}

{{- define "kvasir.toolTlsOptions" -}}
- --tls
- --cacert=/tls/ca.crt
- --cert=/tls/tls.crt
- --key=/tls/tls.key
{{- end -}}

{{- define "kvasir.tlsVolume" -}}
# The mode is 0440.
- { name: tls, secret: { secretName: {{ quote .Values.tls.existingSecret }}, defaultMode: 288 } }
{{- end -}}

{{- define "kvasir.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- range $key, $value := pick .Values "imagePullSecrets" "serviceAccountName" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end -}}
