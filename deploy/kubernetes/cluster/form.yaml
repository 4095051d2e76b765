# Generated from deploy/helm/kvasir by "npm run manifests". Copy deploy/kubernetes to adapt it.
# Creates the cluster. On later runs it adds the pods that are new or have lost their volume.
apiVersion: batch/v1
kind: Job
metadata:
  name: kvasir-form
spec:
  # Once the Job is deleted, the next "kubectl apply" runs it again.
  ttlSecondsAfterFinished: 120
  backoffLimit: 10
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kvasir-form
    spec:
      restartPolicy: Never
      # As PID 1 the command would ignore SIGTERM, and run on after the Job is deleted.
      shareProcessNamespace: true
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: form
          image: kvasir
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          command: [kvasir, cluster, form]
          args:
            - --replicas=1
            - kvasir-0.kvasir-nodes:6379
            - kvasir-1.kvasir-nodes:6379
            - kvasir-2.kvasir-nodes:6379
            - kvasir-3.kvasir-nodes:6379
            - kvasir-4.kvasir-nodes:6379
            - kvasir-5.kvasir-nodes:6379
          env:
            - name: KVASIR_PASSWORD
              valueFrom:
                secretKeyRef: { name: "kvasir", key: "password" }
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 256Mi }
