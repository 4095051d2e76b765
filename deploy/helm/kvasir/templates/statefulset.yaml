{{- include "kvasir.restoreEmptySections" . -}}
{{- $name := include "kvasir.name" . -}}
{{- $needsTmp := true -}}
{{- range .Values.extraVolumeMounts }}{{ if eq (clean .mountPath) "/tmp" }}{{ $needsTmp = false }}{{ end }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "kvasir.metadata" (list $ dict (dict "kvasir/layout" (include "kvasir.layout" .))) }}
spec:
  {{- if eq .Values.mode "cluster" }}
  # The Job in form.yaml must list this many nodes.
  {{- else if eq .Values.mode "group" }}
  # Further pods join by themselves. After scaling down, send GROUP FORGET for each pod that is gone.
  {{- end }}
  replicas: {{ include "kvasir.pods" . }}
  serviceName: {{ $name }}-nodes
  # No pod is ready without the others, so they must start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  # Gives clients time to find a restarted pod before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
  template:
    metadata:
      labels:
        {{- include "kvasir.podLabels" (list . $name) | nindent 8 }}
      annotations:
        checksum/config: {{ include "kvasir.config" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      # Covers a primary's handover and the final save.
      terminationGracePeriodSeconds: 600
      # Makes the pause container PID 1. The kernel discards a signal to PID 1 that has no handler.
      shareProcessNamespace: true
      {{- include "kvasir.podSettings" . | nindent 6 }}
      affinity:
        {{- include "kvasir.fields" (list 8 .Values.affinity) }}
        {{- if not (.Values.affinity).podAntiAffinity }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: {{ $name }}
        {{- end }}
      {{- if .Values.topologySpreadConstraints }}
      {{- include "kvasir.fields" (list 6 (pick .Values "topologySpreadConstraints")) }}
      {{- else if ne .Values.spreadOverZones "none" }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: {{ eq .Values.spreadOverZones "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: {{ $name }}
      {{- end }}
      containers:
        - name: kvasir
          {{- include "kvasir.containerSettings" . | nindent 10 }}
          args:
            - /etc/kvasir/kvasir.conf
            {{- if eq .Values.mode "group" }}
            - --failover-peers
            {{- range until (int .Values.group.nodes) }}
            - {{ $name }}-{{ . }}.{{ $name }}-nodes:6379
            {{- end }}
            {{- end }}
            {{- if ne .Values.mode "server" }}
            - --cluster-announce-hostname
            - $(POD_NAME).{{ $name }}-nodes.$(POD_NAMESPACE).svc
            - --cluster-announce-ip
            - $(POD_IP)
            - --machine-name
            - $(NODE_NAME)
            - --availability-zone
            - $(ZONE)
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - --port 0
            - --tls-port 6379
            - --tls-cluster yes
            - --tls-replication yes
            - --http-tls yes
            - --tls-ca-cert-file /tls/ca.crt
            - --tls-cert-file /tls/tls.crt
            - --tls-key-file /tls/tls.key
            - --tls-auto-reload-interval 60
            {{- end }}
            {{- if or .Values.backup.s3 .Values.backup.existingClaim }}
            - --backup-to
            - {{ .Values.backup.s3 | default "/backups/" | quote }}
            {{- end }}
            {{- if include "kvasir.hasMetricsUser" . }}
            - --user
            {{- range concat (list "prometheus" "on" ">$(METRICS_PASSWORD)") (include "kvasir.metricsRules" . | splitList " ") }}
            - {{ quote . }}
            {{- end }}
            {{- end }}
          {{- with .Values.backup.existingSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          env:
            {{- include "kvasir.password" . | nindent 12 }}
            {{- if include "kvasir.hasMetricsUser" . }}
            - name: METRICS_PASSWORD
              valueFrom:
                secretKeyRef: {{ include "kvasir.metricsPassword" . }}
            {{- end }}
            {{- if include "kvasir.sharesUsers" . }}
            - name: KVASIR_BUS_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ include "kvasir.secretName" . }}, key: {{ quote .Values.auth.busPasswordKey }} }
            {{- end }}
            {{- if ne .Values.mode "server" }}
            - name: POD_NAME
              valueFrom:
                fieldRef: { fieldPath: metadata.name }
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: { fieldPath: metadata.namespace }
            - name: POD_IP
              valueFrom:
                fieldRef: { fieldPath: status.podIP }
            - name: NODE_NAME
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # Empty unless Kubernetes copies this label from the node to the pod.
            - name: ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: client, containerPort: 6379 }
            {{- if eq .Values.mode "group" }}
            - { name: primary, containerPort: 6380 }
            {{- end }}
            {{- with include "kvasir.sentinelPort" . }}
            - { name: sentinel, containerPort: {{ . }} }
            {{- end }}
            {{- if ne .Values.mode "server" }}
            - { name: bus, containerPort: 16379 }
            {{- end }}
            - { name: http, containerPort: 9121 }
            {{- with include "kvasir.restPort" . }}
            - { name: rest, containerPort: {{ . }} }
            {{- end }}
            {{- range .Values.databaseServices }}
            - { name: db-{{ int . }}, containerPort: {{ include "kvasir.databasePort" . }} }
            {{- end }}
          # Passes while the node loads or synchronizes. Only five minutes without any answer fail it.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTP{{ if .Values.tls.existingSecret }}S{{ end }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTP{{ if .Values.tls.existingSecret }}S{{ end }} }
            {{- if include "kvasir.announcesNames" . }}
            # DNS may keep a pod's former address for this long. An update must not make the pod a primary before then.
            initialDelaySeconds: {{ dig "dnsCacheSeconds" 30 .Values.AsMap }}
            {{- end }}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          {{- if eq .Values.mode "cluster" }}
          lifecycle:
            preStop:
              exec:
                command:
                  - kvasir
                  - cluster
                  - hand-over
                  - localhost:6379
                  - --wait=240
                  - --timeout=3000
                  {{- if .Values.tls.existingSecret }}
                  {{- include "kvasir.toolTlsOptions" . | nindent 18 }}
                  {{- end }}
          {{- else if eq .Values.mode "group" }}
          # The Service sends new connections here until every machine has learned that the pod is stopping.
          lifecycle:
            preStop:
              exec: { command: [sleep, "3"] }
          {{- end }}
          resources:
            {{- include "kvasir.resources" . | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/kvasir, readOnly: true }
            {{- if $needsTmp }}
            # For the files of "kvasir import" and other tools.
            - { name: kvasir-tmp, mountPath: /tmp }
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - { name: backups, mountPath: /backups }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        {{- if $needsTmp }}
        - { name: kvasir-tmp, emptyDir: {} }
        {{- end }}
        {{- if .Values.tls.existingSecret }}
        {{- include "kvasir.tlsVolume" . | nindent 8 }}
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if not (include "kvasir.isPersistent" .) }}
        # No sizeLimit: all pods would pass it, and be evicted, at the same time.
        - { name: data, emptyDir: {} }
  {{- else }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
        {{- with include "kvasir.storageClass" . }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
  {{- end }}
{{- if and .Values.disruptionBudget (ne .Values.mode "server") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  {{- include "kvasir.metadata" (list $ dict dict) }}
spec:
  maxUnavailable: 1
  {{- if eq .Values.mode "cluster" }}
  # A pod that is not ready does not hold up the drain of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ $name }}
{{- end }}
