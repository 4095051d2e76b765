{{/* "helm upgrade --reuse-values" supplies only the values of the installed chart, so any that the schema does not require may be missing. */}}

{{- define "kvasir.name" -}}
{{- $base := .Values.nameOverride | default "kvasir" -}}
{{- $name := .Values.fullnameOverride | default (contains $base .Release.Name | ternary .Release.Name (print .Release.Name "-" $base)) -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,47}[a-z0-9])?$" $name) -}}
{{- fail (printf "The name %s must start with a letter, end with a letter or digit, and have no dot and at most 49 characters. Choose another release name, or set fullnameOverride." $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{- define "kvasir.pods" -}}
{{- if eq .Values.mode "cluster" -}}
{{- mul .Values.cluster.shards (add1 .Values.cluster.replicasPerShard) -}}
{{- else -}}
{{- eq .Values.mode "group" | ternary .Values.group.nodes 1 -}}
{{- end -}}
{{- end -}}

{{/* Names the changed values that belong to another mode. */}}
{{- define "kvasir.unusedValues" -}}
{{- range $mode, $defaults := dict "cluster" (dict "shards" 3 "replicasPerShard" 1) "group" (dict "name" "main" "nodes" 3) -}}
{{- if and (ne $mode $.Values.mode) (ne (get $.Values $mode | toJson) (toJson $defaults)) -}}
The values under "{{ $mode }}" have no effect with mode={{ $.Values.mode }}. {{ end -}}
{{- end -}}
{{- end -}}

{{- define "kvasir.image" -}}
{{- $repository := required "Set image.repository to the image's name in your registry. No image is published." .Values.image.repository -}}
{{- with (.Values.global).imageRegistry | default .Values.image.registry -}}
{{- $repository = print (trimSuffix "/" .) "/" (regexReplaceAll "^(localhost|[^/]*[.:][^/]*)/" (trimPrefix (print (trimSuffix "/" .) "/") $repository) "") -}}
{{- end -}}
{{- $repository -}}
:{{ .Values.image.tag | default .Chart.AppVersion -}}
{{- end -}}

{{- define "kvasir.sharesUsers" -}}
{{- if and .Values.auth.sharedUsers (ne .Values.mode "server") }}yes{{ end -}}
{{- end -}}

{{/* What a rolling update cannot change. */}}
{{- define "kvasir.layout" -}}
{{- .Values.mode -}}
{{- if eq .Values.mode "group" }} {{ .Values.group.name }}{{ end -}}
{{- if and .Values.tls.existingSecret (ne .Values.mode "server") }} with TLS{{ end -}}
{{- if and (not .Values.auth.sharedUsers) (ne .Values.mode "server") }} without shared users{{ end -}}
{{- if eq .Values.mode "cluster" }}{{ with include "kvasir.firstWholeDatabase" . }} with whole databases from {{ . }}{{ end }}{{ end -}}
{{- end -}}

{{- define "kvasir.isPersistent" -}}
{{- if dig "enabled" true .Values.persistence }}yes{{ end -}}
{{- end -}}

{{/* The class of a claim as values name it: "" is the default class, and "-" is none. */}}
{{- define "kvasir.claimClass" -}}
{{- .spec.storageClassName | default (hasKey .spec "storageClassName" | ternary "-" "") -}}
{{- end -}}

{{/* An installed StatefulSet cannot change its class, so a global one applies only to a new release. */}}
{{- define "kvasir.storageClass" -}}
{{- $class := (.Values.global).storageClass | default (.Values.global).defaultStorageClass | default "" -}}
{{- if $class -}}
{{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kvasir.name" .)) -}}
{{- $class = include "kvasir.claimClass" . -}}
{{- end -}}
{{- end -}}
{{- .Values.persistence.storageClass | default $class -}}
{{- end -}}

{{- define "kvasir.sentinelPort" -}}
{{- with get .Values.config "failover-sentinel-port" | int }}{{ . }}{{ end -}}
{{- end -}}

{{- define "kvasir.restPort" -}}
{{- with get .Values.config "rest-port" | int }}{{ . }}{{ end -}}
{{- end -}}

{{/* Takes a database's number. The port on which the pods serve it. */}}
{{- define "kvasir.databasePort" -}}
{{- add 20000 . -}}
{{- end -}}

{{/* Empty if no database is whole. */}}
{{- define "kvasir.firstWholeDatabase" -}}
{{- $first := get .Values.config "first-whole-database" | toString -}}
{{- if regexMatch "^[0-9]+$" $first }}{{ $first }}{{ end -}}
{{- end -}}

{{- define "kvasir.secretName" -}}
{{- .Values.auth.existingSecret | default (include "kvasir.name" .) | quote -}}
{{- end -}}

{{/* Takes an indentation and a dict. Prints the entries that are not empty, each on a new line. */}}
{{- define "kvasir.fields" -}}
{{- range $key, $value := last . }}
{{- if $value }}{{ dict $key $value | toYaml | nindent (first $) }}{{ end }}
{{- end }}
{{- end -}}

{{/* Takes the root context, and an object's own labels and annotations. */}}
{{- define "kvasir.metadata" -}}
{{- $values := (first .).Values -}}
{{- $labels := merge dict (index . 1 | default dict) ($values.commonLabels | default dict) -}}
{{- $annotations := merge dict (index . 2 | default dict) ($values.commonAnnotations | default dict) -}}
{{- include "kvasir.fields" (list 2 (dict "labels" $labels "annotations" $annotations)) -}}
{{- end -}}

{{/* Takes the root context and the name by which the pod is selected. */}}
{{- define "kvasir.podLabels" -}}
{{- $values := (first .).Values -}}
{{- merge (dict "app.kubernetes.io/name" (last .)) ($values.podLabels | default dict) ($values.commonLabels | default dict) | toYaml -}}
{{- end -}}

{{/* Takes defaults and overrides. An override that is null or "" removes its field. */}}
{{- define "kvasir.override" -}}
{{- $result := first . -}}
{{- range $key, $value := last . -}}
{{- $_ := set $result $key $value -}}
{{- if has (toJson $value) (list "null" `""`) }}{{ $_ = unset $result $key }}{{ end -}}
{{- end -}}
{{- toYaml $result -}}
{{- end -}}

{{- define "kvasir.containerSettings" -}}
image: {{ include "kvasir.image" . }}
{{- include "kvasir.fields" (list 0 (dict "imagePullPolicy" .Values.image.pullPolicy)) }}
securityContext:
  {{- $defaults := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
  {{- include "kvasir.override" (list $defaults .Values.securityContext) | nindent 2 }}
{{- end -}}

{{- define "kvasir.password" -}}
- name: KVASIR_PASSWORD
  valueFrom:
    secretKeyRef: { name: {{ include "kvasir.secretName" . }}, key: {{ quote .Values.auth.passwordKey }} }
{{- end -}}

{{/* The ServiceMonitor logs in as the chart's own user, unless it is given a Secret with another. */}}
{{- define "kvasir.hasMetricsUser" -}}
{{- $monitor := (.Values.metrics).serviceMonitor | default dict -}}
{{- if and $monitor.enabled (not $monitor.existingSecret) }}yes{{ end -}}
{{- end -}}

{{/* They read no secret and no value. */}}
{{- define "kvasir.metricsRules" -}}
+info +latency|histogram +latency|latest +slowlog|len +cluster|info +cluster|getslotmigrations
{{- end -}}

{{- define "kvasir.metricsPassword" -}}
{ name: {{ include "kvasir.secretName" . }}, key: {{ .Values.auth.metricsPasswordKey | default "metrics-password" | quote }} }
{{- end -}}

{{- define "kvasir.toolTlsOptions" -}}
- --tls
- --cacert=/tls/ca.crt
- --cert=/tls/tls.crt
- --key=/tls/tls.key
{{- end -}}

{{- define "kvasir.tlsVolume" -}}
# The mode is 0440.
- { name: tls, secret: { secretName: {{ quote .Values.tls.existingSecret }}, defaultMode: 288 } }
{{- end -}}

{{- define "kvasir.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $secrets := list }}
{{- range concat .Values.imagePullSecrets ((.Values.global).imagePullSecrets | default list) }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- $settings := pick .Values "serviceAccountName" "nodeSelector" "tolerations" "priorityClassName" }}
{{- include "kvasir.fields" (list 0 (set $settings "imagePullSecrets" (uniq $secrets))) }}
securityContext:
  {{- $defaults := dict "runAsNonRoot" true "fsGroup" 1000 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- include "kvasir.override" (list $defaults .Values.podSecurityContext) | nindent 2 }}
{{- end -}}
