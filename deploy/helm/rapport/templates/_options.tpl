{{- /* The node options that each entry of .Values.secrets sets. */ -}}
{{- define "rapport.secret-files" -}}
admin: {admin_token_file: /admin/token}
peers: {peer_tls_authority: /peers/ca.crt, peer_tls_certificate: /peers/tls.crt, peer_tls_key: /peers/tls.key}
http: {http_tls_certificate: /http/tls.crt, http_tls_key: /http/tls.key}
channels: {channel_secrets_dir: /channels}
channelClient: {channel_tls_certificate: /channel-client/tls.crt, channel_tls_key: /channel-client/tls.key}
scyllaTls: {scylla_tls_authority: /scylla-tls/ca.crt}
scyllaClient: {scylla_tls_certificate: /scylla-client/tls.crt, scylla_tls_key: /scylla-client/tls.key}
oidc: {oidc_client_secret_file: /oidc/client-secret}
attention: {attention_webhook_file: /attention/url}
journalKey: {journal_key_file: /journal-key/key}
journalOldKeys: {journal_old_keys_file: /journal-old-keys/keys}
{{- end }}

{{- /* The secrets in a map of options, as JSON. They go into a Secret instead of the pod spec. */ -}}
{{- define "rapport.inline-secrets" -}}
{{ pick (. | default dict) "attention_webhook" "journal_key" "journal_old_keys" "oidc_client_secret" "scylla_password" "scylla_bulk_password" | toJson }}
{{- end }}

{{- /* An option as the text of its variable. */ -}}
{{- define "rapport.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else if kindIs "slice" . }}{{ join "," . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}

{{- /*
A container's variables, each once. In rising priority: the options in `.defaults`, those of `.secrets`, `.values.options` and
`.values.extraEnv`.
*/ -}}
{{- define "rapport.env" -}}
{{- $layers := list .defaults }}
{{- range $what, $files := include "rapport.secret-files" . | fromYaml }}
  {{- if get $.secrets $what }}{{ $layers = append $layers $files }}{{ end }}
{{- end }}
{{- $env := dict }}
{{- range $prefix, $secret := dict "SCYLLA_" .secrets.scylla "SCYLLA_BULK_" .secrets.scyllaBulk }}
  {{- if $secret }}
    {{- range list "user" "password" }}
      {{- $_ := set $env (print $prefix . | upper) (printf "valueFrom: {secretKeyRef: {name: %q, key: %s}}" $secret .) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range append $layers .values.options }}
  {{- range $key, $value := . }}
    {{- if not (kindIs "invalid" $value) }}
      {{- $_ := set $env (upper $key) (include "rapport.text" $value | printf "value: %q") }}
    {{- end }}
  {{- end }}
{{- end }}
{{- range $key, $value := include "rapport.inline-secrets" .values.options | fromJson }}
  {{- if $value }}
    {{- $_ := set $env (upper $key) (printf "valueFrom: {secretKeyRef: {name: %s-options, key: %s}}" $.root.Release.Name $key) }}
  {{- end }}
{{- end }}
{{- /* First, so that options can refer to them as $(NAME). */}}
{{- range .values.extraEnv }}
{{- if hasPrefix "RAPPORT_" .name }}{{ $_ := unset $env (trimPrefix "RAPPORT_" .name) }}{{ end }}
- {{ toJson . }}
{{- end }}
{{- range $name, $source := $env }}
- {name: RAPPORT_{{ $name }}, {{ $source }}}
{{- end }}
{{- end }}
