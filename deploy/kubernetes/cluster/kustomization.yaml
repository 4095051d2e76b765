# Three shards with one replica each. docs/guides/containers.md explains how to install and change them.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - statefulset.yaml
  - network.yaml
  - form.yaml
images:
  - name: kvasir
    # Add newName with the image's name in your registry.
    newTag: 0.11.0
# The generated name has a hash, so a change of the file starts a rolling update.
configMapGenerator:
  - name: kvasir
    files: [kvasir.conf]
