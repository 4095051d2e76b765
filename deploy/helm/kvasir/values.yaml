# README.md explains each value.

# For a parent chart's "condition: kvasir.enabled".
enabled: true
# A new name makes new pods with empty volumes.
nameOverride: ''
fullnameOverride: ''
commonLabels: {}
commonAnnotations: {}

# "server", "group" or "cluster". It cannot change after the installation.
mode: group
group:
  # The name that Sentinel clients ask for.
  name: main
  nodes: 3
cluster:
  shards: 3
  replicasPerShard: 1
# An upgrade that removes pods is refused, unless this is the number of pods that remain.
confirmScaleDownTo: 0

image:
  registry: ''
  # Required: the image's name in your registry. No image is published.
  repository: ''
  # The chart's appVersion by default.
  tag: ''
  pullPolicy: ''
imagePullSecrets: []

auth:
  # The Secret with the default user's password. By default it has the StatefulSet's name.
  existingSecret: ''
  passwordKey: password
  # The nodes of a group or cluster share their users. It cannot change after the installation.
  sharedUsers: true
  # The key of the same Secret with the password of the bus, which shared users need.
  busPasswordKey: bus-password
  # The key of the same Secret with the password of the user "prometheus", which the ServiceMonitor needs.
  metricsPasswordKey: metrics-password

tls:
  # A Secret with ca.crt, tls.crt and tls.key. It turns on TLS for every port.
  existingSecret: ''

# Server parameters, as in a configuration file. A list repeats the parameter.
# maxmemory is two thirds of the memory limit by default.
config: {}

resources:
  requests: { cpu: 500m, memory: 1536Mi }
  limits: { memory: 1536Mi }

# Kubernetes refuses to change these in an existing StatefulSet.
persistence:
  enabled: true
  size: 8Gi
  storageClass: ''

# Set either s3 or existingClaim.
backup:
  # s3://bucket/prefix
  s3: ''
  # A Secret with variables for S3, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  existingSecret: ''
  # A PersistentVolumeClaim that all pods can write to. It is mounted at /backups.
  existingClaim: ''

# Lets a drain take one pod of a group or cluster at a time.
disruptionBudget: true
# "preferred", "required" or "none".
spreadOverZones: preferred
# How long DNS may keep a pod's former address. Where clients are told names, a new pod is not ready sooner.
dnsCacheSeconds: 30

service:
  port: 6379
  annotations: {}
  labels: {}

# The numbers of the whole databases that get a Service each. It needs config.first-whole-database.
databaseServices: []

# It needs the Prometheus Operator.
metrics:
  serviceMonitor:
    enabled: false
    labels: {}

# A PrometheusRule with the alert rules. It needs the Prometheus Operator.
alerts:
  enabled: false
  labels: {}

podAnnotations: {}
affinity: {}
topologySpreadConstraints: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
# These also apply to the cluster's Job.
serviceAccountName: ''
nodeSelector: {}
tolerations: []
priorityClassName: ''
podLabels: {}
# Each field replaces the chart's own, which meet the restricted Pod Security Standard.
podSecurityContext: {}
securityContext: {}
