# Creates the schema before the first node starts. Before an upgrade it migrates the schema while the old nodes serve.
{{- $scylla := .Values.scylla }}
{{ include "rapport.job" (dict
  "root" . "name" "migrate" "hook" "pre-install,pre-upgrade" "weight" 0 "retries" 6
  "args" (list "store" "migrate" (print "--scylla=" $scylla.servers) (print "--keyspace=" $scylla.keyspace) (print "--replicas=" $scylla.copies))
  "defaults" (pick (.Values.options | default dict) "scylla_datacenter")
  "secrets" (pick .Values.secrets "scylla" "scyllaTls" "scyllaClient")
  "values" (.Values.migration | default dict)) }}
