{{- /* Refuses values that do not fit together. values.schema.json checks each value alone. */ -}}
{{- $settings := include "thalweg.settings" . | fromJson -}}

{{- range $key := list "node_id" "data_dirs" "listeners" "http_address" "join" "cluster_secret_file" -}}
{{- if hasKey $settings $key -}}
{{- fail (printf "settings.%s cannot be changed: the chart's volumes, Services and probes depend on it" $key) -}}
{{- end -}}
{{- end -}}

{{- range $key, $_ := $settings -}}
{{- if hasSuffix "_password" $key -}}
{{- fail (printf "settings.%s would show a password in the pod's arguments: mount a Secret with extraVolumes, and set %s_file" $key $key) -}}
{{- end -}}
{{- end -}}

{{- if eq (get $settings "tls.mode") "mutual" -}}
{{- fail "settings.tls.mode cannot be mutual: the check before a stop and the drain have no client certificate. Use auth.enabled, and settings.tls.client_ca_file for logins with certificates" -}}
{{- end -}}

{{- if and (eq (get $settings "access.mode") "enforce") (not (include "thalweg.hasLogins" .)) -}}
{{- fail "settings.access.mode=enforce needs auth.enabled: the check before a stop and the drain log in as admin" -}}
{{- end -}}

{{- with get $settings "tiering.url" -}}
{{- if hasPrefix "file:" . -}}
{{- if not $.Values.extraVolumeMounts -}}
{{- fail "a folder in tiering.url must be shared by all pods: mount a ReadWriteMany volume with extraVolumes and extraVolumeMounts" -}}
{{- end -}}
{{- else if not (or (get $settings "tiering.credentials_file") (eq (get $settings "tiering.cloud_identity") "true")) -}}
{{- fail "the bucket in tiering.url needs credentials: set tiering.existingSecret, or tiering.cloudIdentity" -}}
{{- end -}}
{{- end -}}

{{- if (.Values.backup).url -}}
{{- with .Values.backup -}}
{{- if not (or .existingSecret .cloudIdentity) -}}
{{- fail "the bucket in backup.url needs credentials: set backup.existingSecret, or backup.cloudIdentity" -}}
{{- end -}}
{{- if hasPrefix (print (get $settings "tiering.url" | default "none" | trimSuffix "/") "/") (print .url "/") -}}
{{- fail "backup.url is inside of tiering.url: give the backup a prefix of its own" -}}
{{- end -}}
{{- if and (include "thalweg.hasLogins" $) (not $.Values.tls.existingSecret) (not (has "--without-users" .extraArgs)) -}}
{{- fail "a backup copies users only over TLS: set tls.existingSecret, or add --without-users to backup.extraArgs" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- range $name, $store := pick .Values "tiering" "backup" -}}
{{- if and $store.caKey (not $store.existingSecret) -}}
{{- fail (printf "%s.caKey needs %s.existingSecret, whose key it is" $name $name) -}}
{{- end -}}
{{- end -}}

{{- if and (.Values.migrate).tokenKey (not .Values.migrate.existingSecret) -}}
{{- fail "migrate.tokenKey needs migrate.existingSecret, whose key it is" -}}
{{- end -}}

{{- with .Values.external -}}
{{- if .enabled -}}
{{- if not (or (include "thalweg.hasLogins" $) .allowWithoutLogin) -}}
{{- fail "external.enabled would let everybody who reaches the Services read and delete everything: set auth.enabled, or external.allowWithoutLogin" -}}
{{- end -}}
{{- if and (eq .type "LoadBalancer") (not .domain) -}}
{{- fail "external.type=LoadBalancer needs external.domain: each broker advertises POD.DOMAIN" -}}
{{- end -}}
{{- if and $.Values.tls.existingSecret (not .domain) -}}
{{- fail "external.enabled with TLS needs external.domain, which the certificate must name" -}}
{{- end -}}
{{- if and (eq .type "NodePort") (gt (int $.Values.replicas) 10) -}}
{{- fail "external.type=NodePort serves at most 10 brokers, because the last digit of a port is the broker's id: use LoadBalancer" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- with .Values.serviceMonitor -}}
{{- if and .enabled (include "thalweg.hasLogins" $) (not .existingSecret) (ne (get $settings "access.open_metrics") "true") -}}
{{- fail "with logins, Prometheus needs a login: set serviceMonitor.existingSecret, or settings.access.open_metrics=true" -}}
{{- end -}}
{{- end -}}
