{{- include "kvasir.restoreEmptySections" . -}}
{{- $name := include "kvasir.name" . -}}
{{- $service := .Values.service | default dict -}}
# The name of each pod. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  {{- include "kvasir.metadata" (list $ (dict "app.kubernetes.io/name" (print $name "-nodes")) dict) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ $name }}
  # A service mesh lets pods reach each other only on the ports that are listed here.
  ports:
    - { name: client, port: 6379, targetPort: client }
    {{- if eq .Values.mode "group" }}
    - { name: primary, port: 6380, targetPort: primary }
    {{- end }}
    {{- with include "kvasir.sentinelPort" . }}
    - { name: sentinel, port: {{ . }}, targetPort: sentinel }
    {{- end }}
    {{- if ne .Values.mode "server" }}
    - { name: bus, port: 16379, targetPort: bus }
    {{- end }}
    - { name: http, port: 9121, targetPort: http }
    {{- with include "kvasir.restPort" . }}
    - { name: rest, port: {{ . }}, targetPort: rest }
    {{- end }}
---
# Any ready node, for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  {{- include "kvasir.metadata" (list $ $service.labels $service.annotations) }}
spec:
  {{- include "kvasir.fields" (list 2 (pick $service "type" "clusterIP" "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" "sessionAffinity")) }}
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    {{- $port := print "port: " ($service.port | default 6379 | int) }}
    {{- with $service.nodePort }}{{ $port = print $port ", nodePort: " (int .) }}{{ end }}
    {{- if eq .Values.mode "group" }}
    # The first port leads to the primary, and 26379 is for clients in Sentinel mode.
    - { name: primary, {{ $port }}, targetPort: primary }
    - { name: sentinel, port: 26379, targetPort: {{ if include "kvasir.sentinelPort" . }}sentinel{{ else }}client{{ end }} }
    {{- else }}
    - { name: client, {{ $port }}, targetPort: client }
    {{- end }}
    - { name: http, port: 9121, targetPort: http }
    {{- with include "kvasir.restPort" . }}
    - { name: rest, port: {{ . }}, targetPort: rest }
    {{- end }}
---
# The console's requests must stay on one node.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  {{- include "kvasir.metadata" (list $ dict dict) }}
spec:
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    - { name: http, port: 9121, targetPort: http }
{{- range .Values.databaseServices }}
---
# Database {{ int . }}, as a standalone server. The port's name leaves out the pods that an upgrade has not reached.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-db-{{ int . }}
  {{- include "kvasir.metadata" (list $ dict dict) }}
spec:
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    - { name: client, port: 6379, targetPort: db-{{ int . }} }
{{- end }}
{{- if eq .Values.mode "cluster" }}
---
# Only the nodes need the cluster bus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "kvasir.metadata" (list $ dict dict) }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 6379
        - port: 9121
        {{- range .Values.databaseServices }}
        - port: {{ include "kvasir.databasePort" . }}
        {{- end }}
    - ports:
        - port: 16379
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ $name }}
{{- end }}
