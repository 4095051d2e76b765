{{- if and .Values.backup.s3 .Values.backup.existingClaim }}
{{- fail "Set only one of backup.s3 and backup.existingClaim." }}
{{- end }}
{{- if and .Values.backup.existingSecret (not .Values.backup.s3) }}
{{- fail "backup.existingSecret needs backup.s3." }}
{{- end }}
{{- if and (include "kvasir.sharesUsers" .) (hasKey .Values.config "cluster-bus-password") }}
{{- fail "With auth.sharedUsers, cluster-bus-password grants every command. Put it into the Secret, under auth.busPasswordKey." }}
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
{{- else if .Values.persistence.storageClass }}
{{- fail "persistence.storageClass needs persistence.enabled." }}
{{- end }}
{{- end }}
{{- if and .Values.topologySpreadConstraints (eq .Values.spreadOverZones "required") }}
{{- fail "topologySpreadConstraints replaces spreadOverZones. Set only one." }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kvasir.name" .) }}
{{- $layout := include "kvasir.layout" $ }}
{{- $installed := dig "annotations" "kvasir/layout" $layout .metadata }}
{{- if ne $installed $layout }}
{{- fail (printf "An upgrade cannot change '%s' into '%s'. Install a second release, and copy the data with kvasir import." $installed $layout) }}
{{- end }}
{{- $pods := include "kvasir.pods" $ | int }}
{{- if and (lt $pods (int .spec.replicas)) (ne $pods (int $.Values.confirmScaleDownTo)) }}
{{- fail (printf "This upgrade removes pods, which may hold slots or votes. Follow docs/guides/helm.md, then set confirmScaleDownTo=%d." $pods) }}
{{- end }}
{{- end }}
