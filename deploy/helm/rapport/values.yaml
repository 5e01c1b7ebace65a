# See deploy/README.md for the installation steps, and docs/rapport.sample.yaml for all node options.

image:
  repository: rapport
  tag: ""                       # default: the chart's appVersion
  pullPolicy: ""                # Always, IfNotPresent or Never. Empty: the default of Kubernetes
  pullSecrets: []               # for example [{name: registry}]

# At least three, so that the cluster tolerates the loss of one node. 0 stops the cluster and keeps its members.
replicas: 3
# `preferred` spreads nodes over machines where possible; `required` leaves a pod pending otherwise.
antiAffinity: preferred
# The same choice for zones (topology.kubernetes.io/zone).
zoneSpread: preferred
# For the nodes and the jobs, as in a pod spec.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# A podAntiAffinity replaces that of `antiAffinity`. The jobs get only the nodeAffinity.
affinity: {}
# Set a key to null to remove it, such as runAsUser and fsGroup on OpenShift.
podSecurityContext: {runAsNonRoot: true, runAsUser: 999, fsGroup: 999, seccompProfile: {type: RuntimeDefault}}
securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}

scylla:
  servers: scylla:9042          # host:port, separated by commas
  keyspace: rapport
  copies: 3                     # replication factor, if the chart creates the keyspace; use 1 with a single server

# Secrets that must exist before the installation.
secrets:
  scylla: rapport-scylla        # keys `user` and `password`; the role needs CREATE, SELECT and MODIFY. Empty: no password
  scyllaBulk: ""                # keys `user` and `password`: the role of bulk work and scans. Empty: the same role
  scyllaTls: ""                 # key `ca.crt`: the CA of the servers' certificates. Empty: no TLS
  scyllaClient: ""              # keys `tls.crt` and `tls.key`, for servers that require a client certificate
  admin: rapport-admin          # key `token`: the admin token
  # Peer certificates for mutual TLS: keys `ca.crt`, `tls.crt` and `tls.key`, as cert-manager issues them, for
  # *.RELEASE-nodes.NAMESPACE.svc.cluster.local. Empty: plaintext, for an isolated network.
  peers: rapport-peers
  # The HTTPS certificate: keys `tls.crt` and `tls.key`. Empty: plain HTTP, for an ingress that terminates TLS.
  http: ""
  httpAuthority: ""             # key `ca.crt`: its CA, for the rollout job. Empty: a public CA
  # Channel secrets, one key per channel (`channel_secrets_dir`). Empty: none.
  channels: ""
  channelClient: ""             # keys `tls.crt` and `tls.key`, for gateways that require a client certificate
  oidc: ""                      # key `client-secret`: the console's secret at the single sign-on provider
  attention: ""                 # key `url`: the chat webhook that receives what needs attention
  journalKey: ""                # key `key`: the journal's key
  journalOldKeys: ""            # key `keys`: its former keys, one per line

# A volume for the journal that outlives nodes and the release. Not needed if the journal goes to Kafka or a webhook.
journal:
  enabled: false
  size: 10Gi
  class: ""                     # must support ReadWriteMany. Empty: the default class
  existingClaim: ""             # use this claim instead of creating one

# The initial playbook, a directory in the image. Change it later with `rapport playbook apply`; an upgrade does not change it.
playbook: /usr/share/rapport/playbooks/telco
# Or a volume with your own files, mounted at /playbook, such as {configMap: {name: my-playbook}}.
playbookVolume: {}
# Additional node options, as in docs/rapport.sample.yaml, for example {thread_count: 4, allowed_hosts: [a.example, b.example]}.
# An unknown name is refused.
options: {}
# For the nodes, as in a pod spec.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
podAnnotations: {}
podLabels: {}

# The job that runs `rapport store migrate`. It and the rollout job also take extraEnv, extraVolumes, extraVolumeMounts, podAnnotations and podLabels.
migration:
  options: {}                   # for example {scylla_timeout_ms: 10000}; only scylla_datacenter is inherited from the nodes
  extraArgs: []                 # for example [--tablets]
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
# The job that runs `rapport cluster prepare-rollout`. If no node answers, it reads the keyspace with migration.options,
# so give it any volumes that those need.
rollout:
  force: false                  # upgrade even if the quorum is at risk, or can't be checked
  server: ""                    # the API's URL, if the HTTPS certificate is not valid for RELEASE.NAMESPACE.svc.cluster.local
  resources:
    requests: {cpu: 100m, memory: 64Mi}
    limits: {memory: 256Mi}
# The job that runs a command on the keyspace after an upgrade to `replicas: 0`, with the nodes' options, secrets and extra volumes.
maintenance:
  command: ""                   # for example `cluster recover --yes`; --scylla and --keyspace are added
  resources: {}                 # default: those of a node

# The API's Service. It also takes nodePort, loadBalancerClass, loadBalancerSourceRanges and externalTrafficPolicy.
service:
  type: ClusterIP
  port: 8080
  annotations: {}
  labels: {}

# Rapport does not call the Kubernetes API, so no token is mounted.
serviceAccount:
  create: true
  name: ""                      # default: the release's name if it is created, otherwise `default`
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []                     # for example [{host: rapport.example}, {host: go.example, paths: [/l/]}]
  tls: []                       # as in an Ingress

# Admits only this release's nodes to the peer port. The API port stays open.
networkPolicy:
  enabled: false

resources:
  requests: {cpu: "2", memory: 3Gi}
  limits: {memory: 4Gi}
storage:
  size: 1Gi                     # customers are in ScyllaDB; this volume holds the node's Raft state
  class: ""                     # empty: the default class

clusterDomain: cluster.local

# Needs the Prometheus operator (ServiceMonitor, PrometheusRule).
monitoring:
  enabled: false
  # A secret with the key `token`, for scraping /metrics. The token needs the role `operator`.
  tokenSecret: rapport-metrics
  # Labels by which your Prometheus finds monitors and rules, such as {release: kube-prometheus-stack}.
  labels: {}
  # The URL of the directory that contains your copy of docs/, for runbook links, such as https://wiki.example/rapport/
  runbookUrl: ""
  # Labels by which Grafana's sidecar finds dashboards.
  dashboardLabels: {grafana_dashboard: "1"}
