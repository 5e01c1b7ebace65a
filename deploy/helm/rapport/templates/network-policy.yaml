{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "rapport.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "rapport.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8080}]
    # The peer port checks no tokens.
    - ports: [{port: 7080}]
      from:
        - podSelector:
            matchLabels: {{- include "rapport.labels" . | nindent 14 }}
{{- end }}
