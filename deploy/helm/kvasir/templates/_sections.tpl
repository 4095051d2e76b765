{{/*
A section whose entries are all commented out is null, for which Helm also removes the section's defaults. This puts them back,
so every template includes it first. Templates cannot read values.yaml, to which defaults.yaml is a link.
*/}}
{{- define "kvasir.restoreEmptySections" -}}
{{- $defaults := .Files.Get "defaults.yaml" | required "The chart lacks defaults.yaml, a link to its values.yaml." | fromYaml -}}
{{- range $name, $default := $defaults -}}
{{- if and (has (kindOf $default) (list "map" "slice")) (kindIs "invalid" (index $.Values $name)) -}}
{{- $_ := set $.Values $name $default -}}
{{- end -}}
{{- end -}}
{{- end -}}
