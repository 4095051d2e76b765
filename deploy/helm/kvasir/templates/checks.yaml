{{- include "kvasir.restoreEmptySections" . -}}
{{- if and .Values.backup.s3 .Values.backup.existingClaim }}
{{- fail "Set only one of backup.s3 and backup.existingClaim." }}
{{- end }}
{{- if and .Values.backup.existingSecret (not .Values.backup.s3) }}
{{- fail "backup.existingSecret needs backup.s3." }}
{{- end }}
{{- if and (include "kvasir.sharesUsers" .) (hasKey .Values.config "cluster-bus-password") }}
{{- fail "With auth.sharedUsers, cluster-bus-password grants every command. Put it into the Secret, under auth.busPasswordKey." }}
{{- end }}
{{- if and (include "kvasir.hasMetricsUser" .) (hasKey .Values.config "aclfile") }}
{{- fail "With config.aclfile, put a user for Prometheus into that file, and its login into metrics.serviceMonitor.existingSecret." }}
{{- end }}
{{- if eq (toString .Values.enabled) "false" }}
{{- fail "enabled is false. Give the parent chart's dependency the condition kvasir.enabled." }}
{{- end }}
{{- if and (include "kvasir.sentinelPort" .) (ne .Values.mode "group") }}
{{- fail "config.failover-sentinel-port needs the mode group." }}
{{- end }}
{{- if not (include "kvasir.isPersistent" .) }}
{{- if eq .Values.mode "cluster" }}
{{- fail "A cluster's pod does not join again by itself without its volume. Keep persistence.enabled; a cache needs only a small persistence.size." }}
{{- else if or .Values.persistence.storageClass (ne .Values.persistence.size "8Gi") }}
{{- fail "persistence.size and persistence.storageClass need persistence.enabled." }}
{{- else if and (eq .Values.mode "server") (or .Values.backup.s3 .Values.backup.existingClaim) }}
{{- fail "A server's backup needs persistence.enabled. Each new pod would start another backup, and none would expire." }}
{{- end }}
{{- end }}
{{- if and .Values.topologySpreadConstraints (eq .Values.spreadOverZones "required") }}
{{- fail "topologySpreadConstraints replaces spreadOverZones. Set only one." }}
{{- end }}
{{- if regexMatch "^[^@]*:[^/@]*$" .Values.image.repository }}
{{- fail "image.repository has a tag. Move it to image.tag." }}
{{- end }}
{{- if has (include "kvasir.sentinelPort" .) (list "6379" "6380" "9121" "16379") }}
{{- fail "The pods already use the port in config.failover-sentinel-port." }}
{{- end }}
{{- with include "kvasir.restPort" . }}
{{- if eq $.Values.mode "cluster" }}
{{- fail "config.rest-port needs the mode server or group." }}
{{- else if has . (list "6379" "6380" "9121" "16379" "26379" (include "kvasir.sentinelPort" $) (get ($.Values.service | default dict) "port" | int | toString)) }}
{{- fail "The pods or their Service already use the port in config.rest-port." }}
{{- end }}
{{- end }}
{{- $firstWhole := include "kvasir.firstWholeDatabase" . }}
{{- $countName := eq .Values.mode "cluster" | ternary "cluster-databases" "databases" }}
{{- $count := get .Values.config $countName | default (eq .Values.mode "cluster" | ternary 1 16) | int }}
{{- range .Values.databaseServices }}
{{- if or (not $firstWhole) (lt (int .) (int $firstWhole)) }}
{{- fail (printf "databaseServices names database %d, which is not whole. Set config.first-whole-database." (int .)) }}
{{- else if ge (int .) $count }}
{{- fail (printf "databaseServices names database %d, but there are only %d. Raise config.%s." (int .) $count $countName) }}
{{- end }}
{{- end }}

{{- /* When Kubernetes refuses a StatefulSet, Helm has already changed the ConfigMap, so these checks come first. */}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kvasir.name" .) }}
{{- $layout := include "kvasir.layout" $ }}
{{- $installed := dig "annotations" "kvasir/layout" $layout .metadata }}
{{- if ne $installed $layout }}
{{- fail (printf "An upgrade cannot change '%s' into '%s'. Install a second release, and copy the data with kvasir import." $installed $layout) }}
{{- end }}
{{- if ne (empty .spec.volumeClaimTemplates) (empty (include "kvasir.isPersistent" $)) }}
{{- fail "An upgrade cannot change persistence.enabled. Install a second release, and copy the data with kvasir import." }}
{{- end }}
{{- range .spec.volumeClaimTemplates }}
{{- $resized := ne (include "kvasir.quantity" .spec.resources.requests.storage) (include "kvasir.quantity" $.Values.persistence.size) }}
{{- if or $resized (ne (include "kvasir.claimClass" .) (include "kvasir.storageClass" $)) }}
{{- fail "An upgrade cannot change persistence.size or the storage class. To enlarge the volumes, edit their claims." }}
{{- end }}
{{- end }}
{{- $pods := include "kvasir.pods" $ | int }}
{{- if and (lt $pods (int .spec.replicas)) (ne $pods (int $.Values.confirmScaleDownTo)) }}
{{- fail (printf "This upgrade removes pods, which may hold slots or votes. Follow docs/guides/helm.md, then set confirmScaleDownTo=%d." $pods) }}
{{- end }}
{{- end }}
