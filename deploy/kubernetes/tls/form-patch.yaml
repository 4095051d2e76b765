# Generated from deploy/helm/kvasir by "npm run manifests". Copy deploy/kubernetes to adapt it.
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --tls
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --cacert=/tls/ca.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --cert=/tls/tls.crt
- op: add
  path: /spec/template/spec/containers/0/args/-
  value: --key=/tls/tls.key
- op: add
  path: /spec/template/spec/containers/0/volumeMounts
  value:
    - name: tls
      mountPath: /tls
      readOnly: true
- op: add
  path: /spec/template/spec/volumes
  value:
    - name: tls
      secret:
        secretName: kvasir-tls
        defaultMode: 288
