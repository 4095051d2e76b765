# Generated from deploy/helm/kvasir by "npm run manifests". Copy deploy/kubernetes to adapt it.
# Only the nodes need the cluster bus.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: kvasir
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: kvasir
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
              app.kubernetes.io/name: kvasir
---
# The name of each pod. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: kvasir-nodes
  labels:
    app.kubernetes.io/name: kvasir-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: kvasir
  # A service mesh lets pods reach each other only on the ports that are listed here.
  ports:
    - { name: client, port: 6379, targetPort: client }
    - { name: bus, port: 16379, targetPort: bus }
    - { name: http, port: 9121, targetPort: http }
---
# Any ready node, for clients.
apiVersion: v1
kind: Service
metadata:
  name: kvasir
spec:
  selector:
    app.kubernetes.io/name: kvasir
  ports:
    - { name: client, port: 6379, targetPort: client }
    - { name: http, port: 9121, targetPort: http }
---
# The console's requests must stay on one node.
apiVersion: v1
kind: Service
metadata:
  name: kvasir-console
spec:
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: kvasir
  ports:
    - { name: http, port: 9121, targetPort: http }
