{{- $name := include "kvasir.name" . -}}
# The name of each pod. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    - { name: client, port: 6379, targetPort: client }
    - { name: http, port: 9121, targetPort: http }
---
# Any ready node, for clients and the console.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  # The console's requests must stay on one node.
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: {{ $name }}
  ports:
    {{- if eq .Values.mode "group" }}
    # Port 6379 leads to the primary, and 26379 is for clients in Sentinel mode.
    - { name: primary, port: 6379, targetPort: primary }
    - { name: sentinel, port: 26379, targetPort: client }
    {{- else }}
    - { name: client, port: 6379, targetPort: client }
    {{- end }}
    - { name: http, port: 9121, targetPort: http }
{{- if eq .Values.mode "cluster" }}
---
# The cluster bus has no password unless cluster-bus-password is set, so only the nodes may reach it.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: 6379
        - port: 9121
    - ports:
        - port: 16379
      from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: {{ $name }}
{{- end }}
