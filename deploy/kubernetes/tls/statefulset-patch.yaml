# Generated from deploy/helm/kvasir by "npm run manifests". Copy deploy/kubernetes to adapt it.
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --port 0
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-port 6379
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-cluster yes
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-replication yes
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --http-tls yes
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-ca-cert-file /tls/ca.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-cert-file /tls/tls.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-key-file /tls/tls.key
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls-auto-reload-interval 60
- op: replace
  path: /spec/template/spec/containers/0/livenessProbe/httpGet/scheme
  value: HTTPS
- op: replace
  path: /spec/template/spec/containers/0/readinessProbe/httpGet/scheme
  value: HTTPS
- op: add
  path: /spec/template/spec/containers/0/lifecycle/preStop/exec/command/-
  value: --tls
- op: add
  path: /spec/template/spec/containers/0/lifecycle/preStop/exec/command/-
  value: --cacert=/tls/ca.crt
- op: add
  path: /spec/template/spec/containers/0/lifecycle/preStop/exec/command/-
  value: --cert=/tls/tls.crt
- op: add
  path: /spec/template/spec/containers/0/lifecycle/preStop/exec/command/-
  value: --key=/tls/tls.key
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value:
    name: tls
    mountPath: /tls
    readOnly: true
- op: add
  path: /spec/template/spec/volumes/-
  value:
    name: tls
    secret:
      secretName: kvasir-tls
      defaultMode: 288
