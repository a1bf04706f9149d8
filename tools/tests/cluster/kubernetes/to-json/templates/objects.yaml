{{- $objects := list }}
{{- range splitList "\n---\n" .Values.yaml }}
{{- $objects = append $objects (fromYaml .) }}
{{- end }}
{{ dict "kind" "List" "items" $objects | toJson }}
