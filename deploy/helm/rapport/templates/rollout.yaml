{{- /* `lookup` finds nothing before the installation, and in `helm template`. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $stopped := and $running (not ($running.spec).replicas) }}
{{- $values := .Values.rollout | default dict }}
{{- if and $running (not $stopped) (not $values.force) (not (dig "metadata" "labels" "app.kubernetes.io/version" "" $running)) }}
{{- fail (printf "The upgrade from 0.1.0 needs a full stop. Back up, run `kubectl -n %s scale statefulset %s --replicas=0`, and wait until the pods are gone." .Release.Namespace .Release.Name) }}
{{- end }}

{{- /* `replicas: 0` stops the cluster and keeps its members. */}}
{{- if int .Values.replicas }}
{{- $scheme := empty .Values.secrets.http | ternary "http" "https" }}
{{- $server := $values.server | default (printf "%s://%s.%s.svc.%s:8080" $scheme .Release.Name .Release.Namespace .Values.clusterDomain) }}
{{- $args := list "cluster" "prepare-rollout" (print "--server=" $server) (printf "--prefix=%s-" .Release.Name) (print "--replicas=" .Values.replicas) }}
{{- if .Values.secrets.httpAuthority }}{{ $args = append $args "--authority=/http-authority/ca.crt" }}{{ end }}
{{- $forced := append $args "--force" }}
{{- $job := dict "root" . "weight" 1 "retries" 1 "secrets" (pick .Values.secrets "admin" "httpAuthority") "values" $values }}
{{- if not $stopped }}
---
# Refuses a rollout that would lose the quorum, and removes the members that a lower `replicas` drops. It follows the migration, so
# that a failed migration removes nobody.
{{ include "rapport.job" (merge (dict "name" "rollout" "hook" "pre-upgrade" "args" (empty $values.force | ternary $args $forced)) $job) }}
{{- end }}
---
# A rollback may lower `replicas` too. It is never refused, because it is the way out of a failed rollout.
{{ include "rapport.job" (merge (dict "name" "rollback" "hook" "pre-rollback" "args" $forced) $job) }}
{{- end }}
