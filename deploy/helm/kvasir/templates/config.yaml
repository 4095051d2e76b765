apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kvasir.name" . }}
data:
  kvasir.conf: |
    {{- include "kvasir.config" . | nindent 4 }}
