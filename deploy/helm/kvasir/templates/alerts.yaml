{{- include "kvasir.restoreEmptySections" . -}}
{{- if .Values.alerts.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "kvasir.name" . }}
  {{- include "kvasir.metadata" (list $ .Values.alerts.labels dict) }}
spec:
  groups:
    {{- range $path, $_ := .Files.Glob "rules/*.{yaml,yml}" }}
    {{- with ($.Files.Get $path | fromYaml).groups }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    {{- else }}
    {{- fail "The chart's folder rules is empty. It must link to deploy/prometheus." }}
    {{- end }}
{{- end }}
