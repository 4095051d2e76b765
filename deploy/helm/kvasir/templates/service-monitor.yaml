{{- include "kvasir.restoreEmptySections" . -}}
{{- $monitor := (.Values.metrics).serviceMonitor | default dict }}
{{- if $monitor.enabled }}
{{- $name := include "kvasir.name" . }}
{{- if not $monitor.existingSecret }}
# A ServiceMonitor takes even the user's name from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-metrics
  {{- include "kvasir.metadata" (list $ dict dict) }}
stringData:
  username: prometheus
---
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- include "kvasir.metadata" (list $ $monitor.labels dict) }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}-nodes
  endpoints:
    - port: http
      {{- include "kvasir.fields" (list 6 (pick $monitor "interval" "scrapeTimeout" "relabelings" "metricRelabelings")) }}
      basicAuth:
        {{- with $monitor.existingSecret }}
        username: { name: {{ quote . }}, key: username }
        password: { name: {{ quote . }}, key: password }
        {{- else }}
        username: { name: {{ $name }}-metrics, key: username }
        password: {{ include "kvasir.metricsPassword" . }}
        {{- end }}
      {{- with .Values.tls.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $name }}
        ca: { secret: { name: {{ quote . }}, key: ca.crt } }
        cert: { secret: { name: {{ quote . }}, key: tls.crt } }
        keySecret: { name: {{ quote . }}, key: tls.key }
      {{- end }}
{{- end }}
