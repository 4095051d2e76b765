{{/* The bytes of a Kubernetes quantity or of a server's size. */}}
{{- define "kvasir.bytes" -}}
{{- $text := include "kvasir.parameterValue" . | lower -}}
{{- $number := regexFind "^[0-9.]+(e[+]?[0-9]+)?" $text -}}
{{- $units := dict "" 1 "b" 1 "k" 1e3 "m" 1e6 "g" 1e9 "t" 1e12 "ki" 1024 "kb" 1024 "mi" 1048576 "mb" 1048576 "gi" 1073741824 "gb" 1073741824 "ti" 1099511627776 -}}
{{- $unit := get $units (trimPrefix $number $text) -}}
{{- if not (and $number $unit) }}{{ fail (printf "%v is not a size for maxmemory or a memory limit." .) }}{{ end -}}
{{- mulf $number $unit | int64 -}}
{{- end -}}

{{/* For Kubernetes, unlike the server, "m" is a thousandth. */}}
{{- define "kvasir.quantity" -}}
{{- if hasSuffix "m" (toString .) }}{{ div (trimSuffix "m" .) 1000 }}{{ else }}{{ include "kvasir.bytes" . }}{{ end -}}
{{- end -}}

{{- define "kvasir.millicores" -}}
{{- if hasSuffix "m" (toString .) }}{{ trimSuffix "m" . }}{{ else }}{{ mulf . 1000 | int64 }}{{ end -}}
{{- end -}}

{{/* Two thirds of the memory limit, but at least 96 MiB less, because Node's own memory does not shrink with the data. */}}
{{- define "kvasir.maxmemory" -}}
{{- $limit := (.Values.resources.limits).memory -}}
{{- $request := (.Values.resources.requests).memory | default 0 | include "kvasir.quantity" -}}
{{- $bytes := $limit | default (max $request (mul 1536 1048576)) | include "kvasir.quantity" | int64 -}}
{{- if hasKey .Values.config "maxmemory" -}}
{{- $given := include "kvasir.parameterValue" (kindIs "invalid" .Values.config.maxmemory | ternary 0 .Values.config.maxmemory) -}}
{{- if and $limit (ge (include "kvasir.bytes" $given | int64) $bytes) -}}
{{- fail (printf "config.maxmemory (%s) is not below the memory limit (%v), so the kernel would kill the pods. Set it to about two thirds of the limit. If you have not set it, replace --reuse-values with --reset-then-reuse-values." $given $limit) -}}
{{- end -}}
{{- $given -}}
{{- else -}}
{{- $mb := div $bytes 1048576 -}}
{{- if lt $mb 128 }}{{ fail "A pod needs at least 128Mi of memory to leave room for maxmemory." }}{{ end -}}
{{- min (div (mul $mb 2) 3) (sub $mb 96) }}mb
{{- end -}}
{{- end -}}

{{/* In MiB: two thirds of what maxmemory and Node leave of the memory limit. Empty if the server's default fits. */}}
{{- define "kvasir.replicaBuffer" -}}
{{- with (.Values.resources.limits).memory -}}
{{- $limit := include "kvasir.quantity" . | int64 -}}
{{- $data := include "kvasir.maxmemory" $ | include "kvasir.bytes" | int64 | default (div (mul $limit 2) 3) -}}
{{- $room := sub (div (sub $limit $data) 1048576) 64 -}}
{{- $mb := max 16 (div (mul $room 2) 3) -}}
{{- if lt $mb 256 }}{{ $mb }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* Kubernetes refuses a request above the limit, so the default request follows a lower limit. */}}
{{- define "kvasir.resources" -}}
{{- $resources := deepCopy .Values.resources -}}
{{- range $name, $default := dict "cpu" "500m" "memory" "1536Mi" -}}
{{- $request := get ($resources.requests | default dict) $name -}}
{{- $limit := get ($resources.limits | default dict) $name -}}
{{- $amount := eq $name "cpu" | ternary "kvasir.millicores" "kvasir.quantity" -}}
{{- if and $request $limit (gt (include $amount $request | int64) (include $amount $limit | int64)) -}}
{{- if ne (toString $request) $default }}{{ fail (printf "The %s request (%v) is above the %s limit (%v)." $name $request $name $limit) }}{{ end -}}
{{- $_ := set $resources.requests $name $limit -}}
{{- end -}}
{{- end -}}
{{- toYaml $resources -}}
{{- end -}}
