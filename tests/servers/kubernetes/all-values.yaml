# The chart with every option on.
image: {repository: registry.example/rapport, tag: custom, pullPolicy: Always, pullSecrets: [{name: registry}]}
replicas: 5
antiAffinity: required
zoneSpread: required
nodeSelector: {pool: crm}
tolerations: [{key: crm, operator: Exists}]
priorityClassName: crm
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: {matchExpressions: [{key: ssd, operator: Exists}]}}]
podSecurityContext: {runAsUser: 1001, fsGroup: null}
securityContext: {readOnlyRootFilesystem: true}
scylla: {servers: "db1:9042,db2:9042", keyspace: crm, copies: 1}
secrets:
  scyllaBulk: db-bulk
  scyllaTls: db-ca
  scyllaClient: db-client
  http: front
  httpAuthority: front-ca
  channels: channels
  channelClient: gateways
  oidc: sign-on
  attention: chat
  journalKey: journal
  journalOldKeys: journal
journal: {enabled: true, class: nfs}
playbookVolume: {configMap: {name: playbook}}
options:
  allowed_hosts: [a.example, "*.b.example"]
  allowed_paths: [/imports]
  resident_bytes_max: 2147483648
  oidc_issuer: https://login.example
  scylla_datacenter: east
  log: debug
  staging: true
  endpoints: {channels: {sms: {host: a.example, port: 2775}}}
extraEnv: [{name: RAPPORT_LOG, value: warn}, {name: OTEL_EXPORTER_OTLP_ENDPOINT, value: "http://collector:4318"}]
extraVolumes: &volumes [{name: imports, emptyDir: {}}]
extraVolumeMounts: &mounts [{name: imports, mountPath: /imports}]
podAnnotations: &annotations {example.com/owner: crm}
podLabels: &labels {team: crm, app.kubernetes.io/name: must-not-break-the-selector}
migration:
  options: {scylla_timeout_ms: 4000}
  extraArgs: [--tablets]
  extraEnv: [{name: TZ, value: UTC}]
  extraVolumes: *volumes
  extraVolumeMounts: *mounts
  podAnnotations: *annotations
  podLabels: *labels
rollout: {force: true, server: "https://rapport.example", podAnnotations: *annotations, podLabels: *labels}
service:
  type: LoadBalancer
  port: 443
  nodePort: 30443
  annotations: *annotations
  labels: *labels
  loadBalancerClass: example.com/internal
  loadBalancerSourceRanges: [10.0.0.0/8]
  externalTrafficPolicy: Local
serviceAccount: {name: crm, annotations: *annotations}
ingress:
  enabled: true
  className: traefik
  annotations: *annotations
  hosts: [{host: rapport.example}, {host: go.example, paths: [/l/]}]
  tls: [{secretName: front, hosts: [rapport.example]}]
networkPolicy: {enabled: true}
storage: {class: ssd}
monitoring: {enabled: true, labels: {release: prometheus}, runbookUrl: "https://wiki.example/"}
