{{- $name := include "kvasir.name" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  annotations:
    kvasir/layout: {{ include "kvasir.layout" . | quote }}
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
        app.kubernetes.io/name: {{ $name }}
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
      securityContext:
        runAsNonRoot: true
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: {{ $name }}
      {{- if ne .Values.spreadOverZones "none" }}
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
          image: {{ include "kvasir.image" . }}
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
            {{- end }}
            {{- if eq .Values.mode "cluster" }}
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
          {{- with .Values.backup.existingSecret }}
          envFrom:
            - secretRef: { name: {{ quote . }} }
          {{- end }}
          env:
            {{- include "kvasir.password" . | nindent 12 }}
            {{- if include "kvasir.sharesUsers" . }}
            - name: KVASIR_BUS_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ .Values.auth.existingSecret | default $name | quote }}, key: {{ quote .Values.auth.busPasswordKey }} }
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
            {{- end }}
            {{- if eq .Values.mode "cluster" }}
            - name: NODE_NAME
              valueFrom:
                fieldRef: { fieldPath: spec.nodeName }
            # Empty unless Kubernetes copies this label from the node to the pod.
            - name: ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            {{- end }}
          ports:
            - { name: client, containerPort: 6379 }
            {{- if eq .Values.mode "group" }}
            - { name: primary, containerPort: 6380 }
            {{- end }}
            {{- if ne .Values.mode "server" }}
            - { name: bus, containerPort: 16379 }
            {{- end }}
            - { name: http, containerPort: 9121 }
          # Passes while the node loads or synchronizes. Only five minutes without any answer fail it.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTP{{ if .Values.tls.existingSecret }}S{{ end }} }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTP{{ if .Values.tls.existingSecret }}S{{ end }} }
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
          {{- end }}
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/kvasir, readOnly: true }
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /tls, readOnly: true }
            {{- end }}
            {{- if .Values.backup.existingClaim }}
            - { name: backups, mountPath: /backups }
            {{- end }}
      volumes:
        - name: config
          configMap:
            name: {{ $name }}
        {{- if .Values.tls.existingSecret }}
        {{- include "kvasir.tlsVolume" . | nindent 8 }}
        {{- end }}
        {{- with .Values.backup.existingClaim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- if and .Values.disruptionBudget (ne .Values.mode "server") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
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
