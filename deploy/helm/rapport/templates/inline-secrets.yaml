{{- $secrets := include "rapport.inline-secrets" .Values.options | fromJson }}
{{- if $secrets }}
# Only for secrets that are given in `options` instead of `secrets`.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-options
  labels: {{- include "rapport.labels" . | nindent 4 }}
data:
  {{- range $key, $value := $secrets }}
  {{ $key }}: {{ include "rapport.text" $value | b64enc | quote }}
  {{- end }}
{{- end }}
