{{/* The command line of a broker. Kubernetes replaces each $(NAME) by that variable of the container. */}}

{{- define "thalweg.serveArgs" -}}
- serve
- --data-dir=/var/lib/thalweg/data
- --listen={{ .Values.bindAddress }}:9092?advertised=$(POD_NAME).{{ include "thalweg.podDomain" . }}:9092
{{- if .Values.external.enabled }}
- --listen={{ .Values.bindAddress }}:9094?advertised={{ include "thalweg.externalAddress" . }}
{{- end }}
- --http={{ .Values.bindAddress }}:9644
{{- if gt (int .Values.replicas) 1 }}
- --join={{ include "thalweg.firstBrokers" . }}
{{- end }}
- --cluster-secret-file=/etc/thalweg/cluster.secret
{{- range $key, $value := include "thalweg.settings" . | fromJson }}
- {{ printf "--set=%s=%s" $key $value | quote }}
{{- end }}
{{- end -}}

{{- define "thalweg.externalAddress" -}}
{{- with .Values.external -}}
{{- if .domain }}$(POD_NAME).{{ .domain }}{{ else }}$(NODE_IP){{ end -}}
:{{ if eq .type "NodePort" }}{{ div .firstNodePort 10 }}$(THALWEG_NODE_ID){{ else }}{{ int .port }}{{ end -}}
{{- end -}}
{{- end -}}

{{/* The settings of the chart and of the user, as JSON with dotted keys and texts as values. */}}
{{- define "thalweg.settings" -}}
{{- $all := dict -}}
{{- with .Values.clusterId -}}
{{- $_ := set $all "cluster_id" . -}}
{{- end -}}
{{- if .Values.tls.existingSecret -}}
{{- $_ := set $all "tls.cert_file" "/etc/thalweg/tls.crt" -}}
{{- $_ := set $all "tls.key_file" "/etc/thalweg/tls.key" -}}
{{- if .Values.tls.caKey -}}
{{- $_ := set $all "tls.ca_file" "/etc/thalweg/ca.crt" -}}
{{- end -}}
{{- end -}}
{{- if include "thalweg.hasLogins" . -}}
{{- $_ := set $all "access.mode" "enforce" -}}
{{- $_ := set $all "access.admin_password_file" "/etc/thalweg/admin.password" -}}
{{- else if and (kindIs "bool" .Values.auth.enabled) (not (toJson .Values.extraEnv | contains "THALWEG_ACCESS__MODE")) -}}
{{- /* Only a decision sets this mode. Without it, brokers neither form an open cluster nor open a cluster that has users. */ -}}
{{- $_ := set $all "access.mode" "open" -}}
{{- end -}}
{{- with .Values.tiering -}}
{{- range $name, $value := pick . "url" "endpoint" "region" -}}
{{- if $value -}}
{{- $_ := set $all (print "tiering." $name) $value -}}
{{- end -}}
{{- end -}}
{{- if .existingSecret -}}
{{- $_ := set $all "tiering.credentials_file" "/etc/thalweg/store.credentials" -}}
{{- if .caKey -}}
{{- $_ := set $all "tiering.ca_file" "/etc/thalweg/store-ca.crt" -}}
{{- end -}}
{{- end -}}
{{- if .cloudIdentity -}}
{{- $_ := set $all "tiering.cloud_identity" "true" -}}
{{- end -}}
{{- end -}}
{{- $hosts := list -}}
{{- if ne .Values.console.mode "off" -}}
{{- $_ := set $all "http_api" .Values.console.mode -}}
{{- $hosts = concat $hosts (.Values.console.hosts | default list) -}}
{{- end -}}
{{- if (.Values.schemaRegistry).enabled -}}
{{- $_ := set $all "schema_registry.listen" (print .Values.bindAddress ":8081") -}}
{{- $name := include "thalweg.name" . -}}
{{- $inNamespace := print $name "." .Release.Namespace -}}
{{- $service := list $name $inNamespace (print $inNamespace ".svc") (include "thalweg.bootstrapHost" .) -}}
{{- $hosts = concat $hosts $service (.Values.schemaRegistry.hosts | default list) -}}
{{- end -}}
{{- with $hosts -}}
{{- $_ := set $all "http_hosts" (join "," .) -}}
{{- end -}}
{{- include "thalweg.flatten" (dict "into" $all "prefix" "" "from" .Values.settings) -}}
{{- toJson $all -}}
{{- end -}}

{{/* Adds the nested map `from` to the map `into`. Numbers pass through JSON, because Helm would print a million as 1e+06. */}}
{{- define "thalweg.flatten" -}}
{{- range $name, $value := .from -}}
{{- $key := print $.prefix $name -}}
{{- if kindIs "map" $value -}}
{{- include "thalweg.flatten" (dict "into" $.into "prefix" (print $key ".") "from" $value) -}}
{{- else if kindIs "slice" $value -}}
{{- $_ := set $.into $key (join (eq $key "access.super_users" | ternary ";" ",") $value) -}}
{{- else if kindIs "string" $value -}}
{{- $_ := set $.into $key $value -}}
{{- else if not (kindIs "invalid" $value) -}}
{{- $_ := set $.into $key (toJson $value) -}}
{{- end -}}
{{- end -}}
{{- end -}}
