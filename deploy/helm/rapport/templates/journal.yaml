{{- if and (.Values.journal).enabled (not (.Values.journal).existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-journal
  labels: {{- include "rapport.labels" . | nindent 4 }}
  # The journal is needed when everything else has been lost.
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}
spec:
  accessModes: [ReadWriteMany]
  {{- with .Values.journal.class }}
  storageClassName: {{ . }}
  {{- end }}
  resources: {requests: {storage: {{ required "journal.size is missing" .Values.journal.size }}}}
{{- end }}
