# The cluster with TLS on every port. The Secret kvasir-tls must have ca.crt, tls.crt and tls.key.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../cluster
patches:
  - path: statefulset-patch.yaml
    target: { kind: StatefulSet, name: kvasir }
  - path: form-patch.yaml
    target: { kind: Job, name: kvasir-form }
