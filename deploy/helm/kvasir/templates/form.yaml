{{- include "kvasir.restoreEmptySections" . -}}
{{- $name := include "kvasir.name" . -}}
{{- if eq .Values.mode "cluster" }}
# Creates the cluster. On later runs it adds the pods that are new or have lost their volume.
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* A Job cannot be changed, so each revision has its own. A hook would not do: --wait runs it only once the pods are ready. */}}
  name: {{ $name }}-form-{{ list .Release.Revision .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
  {{- include "kvasir.metadata" (list $ dict dict) }}
spec:
  backoffLimit: 10
  template:
    metadata:
      labels:
        {{- include "kvasir.podLabels" (list . (print $name "-form")) | nindent 8 }}
    spec:
      restartPolicy: Never
      # As PID 1 the command would ignore SIGTERM, and run on after the Job is deleted.
      shareProcessNamespace: true
      {{- include "kvasir.podSettings" . | nindent 6 }}
      {{- include "kvasir.fields" (list 6 (dict "affinity" (and .Values.affinity.nodeAffinity (pick .Values.affinity "nodeAffinity")))) }}
      containers:
        - name: form
          {{- include "kvasir.containerSettings" . | nindent 10 }}
          command: [kvasir, cluster, form]
          args:
            - --replicas={{ .Values.cluster.replicasPerShard }}
            {{- range include "kvasir.pods" . | int | until }}
            - {{ $name }}-{{ . }}.{{ $name }}-nodes:6379
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            {{- include "kvasir.toolTlsOptions" . | nindent 12 }}
            {{- end }}
          env:
            {{- include "kvasir.password" . | nindent 12 }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 256Mi }
      {{- if .Values.tls.existingSecret }}
          volumeMounts:
            - { name: tls, mountPath: /tls, readOnly: true }
      volumes:
        {{- include "kvasir.tlsVolume" . | nindent 8 }}
      {{- end }}
{{- end }}
