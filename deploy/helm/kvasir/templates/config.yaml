{{- include "kvasir.restoreEmptySections" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kvasir.name" . }}
  {{- include "kvasir.metadata" (list $ dict dict) }}
data:
  kvasir.conf: |
    {{- include "kvasir.config" . | nindent 4 }}
