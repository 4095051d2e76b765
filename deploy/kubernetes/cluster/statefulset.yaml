# Generated from deploy/helm/kvasir by "npm run manifests". Copy deploy/kubernetes to adapt it.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kvasir
spec:
  maxUnavailable: 1
  # A pod that is not ready does not hold up the drain of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: kvasir
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kvasir
spec:
  # The Job in form.yaml must list this many nodes.
  replicas: 6
  serviceName: kvasir-nodes
  # No pod is ready without the others, so they must start together. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  # Gives clients time to find a restarted pod before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: kvasir
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvasir
    spec:
      # Covers a primary's handover and the final save.
      terminationGracePeriodSeconds: 600
      # Makes the pause container PID 1. The kernel discards a signal to PID 1 that has no handler.
      shareProcessNamespace: true
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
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
                    app.kubernetes.io/name: kvasir
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: kvasir
      containers:
        - name: kvasir
          image: kvasir
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          args:
            - /etc/kvasir/kvasir.conf
            - --cluster-announce-hostname
            - $(POD_NAME).kvasir-nodes.$(POD_NAMESPACE).svc
            - --cluster-announce-ip
            - $(POD_IP)
            - --machine-name
            - $(NODE_NAME)
            - --availability-zone
            - $(ZONE)
          env:
            - name: KVASIR_PASSWORD
              valueFrom:
                secretKeyRef: { name: "kvasir", key: "password" }
            - name: KVASIR_BUS_PASSWORD
              valueFrom:
                secretKeyRef: { name: "kvasir", key: "bus-password" }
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
          ports:
            - { name: client, containerPort: 6379 }
            - { name: bus, containerPort: 16379 }
            - { name: http, containerPort: 9121 }
          # Passes while the node loads or synchronizes. Only five minutes without any answer fail it.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: HTTP }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: HTTP }
            # DNS may keep a pod's former address for this long. An update must not make the pod a primary before then.
            initialDelaySeconds: 30
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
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
          resources:
            limits:
              memory: 1536Mi
            requests:
              cpu: 500m
              memory: 1536Mi
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/kvasir, readOnly: true }
            # For the files of "kvasir import" and other tools.
            - { name: kvasir-tmp, mountPath: /tmp }
      volumes:
        - name: config
          configMap:
            name: kvasir
        - { name: kvasir-tmp, emptyDir: {} }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 8Gi
