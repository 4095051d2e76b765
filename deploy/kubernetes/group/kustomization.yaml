# A primary with two replicas that fails over by itself. docs/guides/group.md explains how to install and change it.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - statefulset.yaml
  - network.yaml
images:
  - name: kvasir
    # Add newName with the image's name in your registry.
    newTag: 0.11.0
# The generated name has a hash, so a change of the file starts a rolling update.
configMapGenerator:
  - name: kvasir
    files: [kvasir.conf]
