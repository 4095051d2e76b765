{{/* YAML reads yes and no as booleans, and Helm would print a large number with an exponent. */}}
{{- define "kvasir.parameterValue" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}
{{- else if and (kindIs "string" .) . }}{{ . }}
{{- else }}{{ toJson . }}
{{- end -}}
{{- end -}}

{{/* Those of config.http-allowed-hosts are added. */}}
{{- define "kvasir.httpHosts" -}}
{{- $name := include "kvasir.name" . -}}
{{- $hosts := list -}}
{{- range $service := list (print $name "-console") $name -}}
{{- $inNamespace := print $service "." $.Release.Namespace -}}
{{- $hosts = concat $hosts (list $service $inNamespace (print $inNamespace ".svc") (print $inNamespace ".svc.cluster.local")) -}}
{{- end -}}
{{- $own := get .Values.config "http-allowed-hosts" -}}
{{- concat $hosts (kindIs "slice" $own | ternary $own (list $own)) | compact | join " " -}}
{{- end -}}

{{/* Whether clients are sent to the pods' names, and not to their addresses. */}}
{{- define "kvasir.announcesNames" -}}
{{- $types := regexFindAll "(?mi)^cluster-preferred-endpoint-type .*$" (include "kvasir.config" .) -1 -}}
{{- if and (ne .Values.mode "server") (last $types | default "" | lower | hasSuffix "hostname") }}yes{{ end -}}
{{- end -}}

{{- define "kvasir.config" -}}
# The parameters of every node. docs/reference/configuration.md lists them all.
{{- if eq .Values.mode "cluster" }}
cluster-enabled yes

# A pod keeps its name and changes its address, so clients are redirected by name.
cluster-preferred-endpoint-type hostname

# A failover after a crash loses no acknowledged write. Each write waits for the replica.
durable-replication yes

# A restarted pod is not ready before it has synchronized.
repl-diskless-sync-delay 0

# For a primary whose preStop hook has failed.
shutdown-on-sigterm failover
{{- else if eq .Values.mode "group" }}
failover-group {{ .Values.group.name }}

# The Service "{{ include "kvasir.name" . }}" uses this port, which leads to the primary.
failover-{{ if .Values.tls.existingSecret }}tls-{{ end }}port 6380
{{- if .Values.tls.existingSecret }}

# A certificate has the pods' names and not their addresses, so Sentinel clients are told names.
cluster-preferred-endpoint-type hostname
{{- end }}

# How long a lost host holds up writes.
cluster-node-timeout 5000
{{- end }}
{{- if include "kvasir.sharesUsers" . }}

# A change of users on one pod reaches all. This file and the Secret only supply the first users.
shared-users yes
{{- end }}
{{- with .Values.databaseServices }}

# Each of these ports has a Service, and leads to the owner of its database.
{{- range . }}
database-{{ if $.Values.tls.existingSecret }}tls-{{ end }}ports {{ int . }} {{ include "kvasir.databasePort" . }}
{{- end }}
{{- end }}

# The names under which the Services lead to the HTTP ports.
http-allowed-hosts {{ include "kvasir.httpHosts" . }}

{{- if and (eq .Values.mode "server") (not (include "kvasir.isPersistent" .)) }}

# The pod has no persistent volume.
{{- range $name, $value := dict "appendonly" "no" "save" `""` }}
{{- if not (hasKey $.Values.config $name) }}
{{ $name }} {{ $value }}
{{- end }}
{{- end }}
{{- end }}
{{- with include "kvasir.replicaBuffer" . }}

# The writes that a lost replica has not read must fit in the pod's memory limit.
client-output-buffer-limit replica {{ . }}mb {{ min . 64 }}mb 60
{{- end }}

# Keep maxmemory at about two thirds of the pod's memory limit.
{{- range $name, $value := set (omit (deepCopy .Values.config) "http-allowed-hosts") "maxmemory" (include "kvasir.maxmemory" .) }}
{{- range kindIs "slice" $value | ternary $value (list $value) }}
{{ $name }} {{ include "kvasir.parameterValue" . }}
{{- end }}
{{- end }}
{{- end -}}
