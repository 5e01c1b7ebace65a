# Rapport node configuration. Every key is also an environment variable (RAPPORT_NODE_ID), and the most
# common ones are flags (--node-id). Flags override variables, and variables override this file. Remove
# the # to change a value.

# This node's name, unique in the cluster: 1 to 64 letters, digits, dots, dashes or underscores.
# The data directory remembers it. Default n1.
#node_id: n1

# The directory for this node's persistent data; created if missing. One process at a time. Default
# data.
#data_dir: data

# The address of the HTTP API, as host:port; port 0 picks a free one. Default 127.0.0.1:8080, so that a
# node is not exposed by accident.
#http: 127.0.0.1:8080

# The authentication mode. `auto`: a token is required, except from local programs when `http` listens
# only on loopback. Beyond loopback, a store that predates tokens needs one of the other modes.
# `tokens`: always required. `open`: disabled, for nodes behind an authenticating proxy. Default auto.
#access: auto

# A file with an admin token. It is read if it exists; otherwise the node writes a new token to it,
# unless an admin token exists already. Default none: the first start of a node that requires tokens
# prints one.
#admin_token_file: null

# The issuer of the OpenID Connect provider for single sign-on, such as
# `https://login.example/realms/telco`. Its JWTs are accepted in addition to stored tokens. Its
# certificate is verified against `channel_authorities`. Default none.
#oidc_issuer: null

# The required audience (`aud`) of the provider's tokens. Default rapport.
#oidc_audience: rapport

# The console's client id at the provider. Tokens that were issued for it are accepted too. Default none: `oidc_audience`.
#oidc_client_id: null

# The secret of that client. Default none: a public client.
#oidc_client_secret: null

# A file from which `oidc_client_secret` is read at startup. Default none.
#oidc_client_secret_file: null

# The scopes that the console requests, separated by spaces. Default none: `openid profile email`, and `offline_access` where the
# provider needs it to issue refresh tokens.
#oidc_scopes: null

# The claim with a user's role or list of roles; use a path such as realm_access.roles for a nested
# claim. Default role.
#oidc_role_claim: role

# The claim with a user's team. Default team.
#oidc_team_claim: team

# The TLS certificate of the HTTP API, a PEM file; with it the API serves only HTTPS. It is reloaded
# without a restart. Default none: plain HTTP.
#http_tls_certificate: null

# The key of that certificate, a PEM file. Default none.
#http_tls_key: null

# The certificate authorities for client certificates, a PEM file; with it every client must present one
# (mutual TLS). Default none: a token is enough.
#http_tls_client_authority: null

# Origins whose pages may call this node from a browser (CORS), as `https://app.example`, separated by
# commas. Default empty.
#web_origins: ''

# The public URL of this node or its proxy, as `https://go.example`. It enables short links with click
# tracking and one-click unsubscribe in e-mail. Only `/l/` needs to be reachable there. Default none.
#links_url: null

# A notice at the top of every page of the console, such as `Staging: test data only`. Default none.
#console_banner: null

# Holds all sending at every start, until `rapport message resume all`. Set it for the first start after a restore, and remove it
# afterwards. Default false.
#start_paused: false

# The secret, of at least 16 bytes, under which the journal hashes the ids of erased customers; the same for all nodes. Keep it
# apart from the store and its backups. Default none.
#journal_key: null

# A file from which `journal_key` is read at startup. Default none.
#journal_key_file: null

# Former values of `journal_key`, one per line, for replaying erasures from before a rotation. Default none.
#journal_old_keys: null

# A file from which `journal_old_keys` is read at startup. Default none.
#journal_old_keys_file: null

# Where customers are stored. `embedded` is SQLite in the data directory and needs nothing else;
# `scylla` is a ScyllaDB or Cassandra cluster, prepared with `rapport store migrate`. Default embedded.
#store: embedded

# Contact points of the scylla store, as host:port, separated by commas. Default 127.0.0.1:9042.
#scylla: 127.0.0.1:9042

# The keyspace of the scylla store. Default rapport.
#keyspace: rapport

# The role to log in as at the scylla store. Default none.
#scylla_user: null

# The password of `scylla_user`. Default none.
#scylla_password: null

# A file from which `scylla_password` is read at startup. Default none.
#scylla_password_file: null

# The role of imports, campaigns and scans, with the same permissions as `scylla_user`. Give it a lower service level, so that
# ScyllaDB serves live calls first. Default none: `scylla_user`.
#scylla_bulk_user: null

# The password of `scylla_bulk_user`. Default none.
#scylla_bulk_password: null

# A file from which `scylla_bulk_password` is read at startup. Default none.
#scylla_bulk_password_file: null

# The data centre whose servers are queried and whose quorum counts, the same for every node of a
# keyspace. Default that of the first server.
#scylla_datacenter: null

# A PEM file with the authorities that sign the servers' certificates. With it the connections to the scylla store use TLS. Default
# none.
#scylla_tls_authority: null

# A PEM file with this node's certificate, for servers that require one. Default none.
#scylla_tls_certificate: null

# A PEM file with the key of that certificate. Default none.
#scylla_tls_key: null

# Compress the traffic to the scylla store with LZ4, which saves bandwidth and costs CPU. Default false.
#scylla_compression: false

# The timeout of one request to the scylla store, in milliseconds. Default 2000; keep it below
# `deadline_ms`.
#scylla_timeout_ms: 2000

# Where this node listens for the other nodes of its cluster, as host:port. With it and the scylla store
# the node is a member of a cluster: the first one when `join` is empty. Default none: the node is
# standalone.
#peer: null

# The address advertised to other nodes, as host:port, if it differs from `peer`. Default none.
#peer_address: null

# Seed nodes to join through, as host:port, separated by commas; all nodes may use the same list. If the
# keyspace has no cluster yet, the first node in the list creates it and the others wait; a node without
# a list also creates it. Members discover each other afterwards. Default empty.
#join: ''

# Lets a starting node that was removed, or lost its data directory, join as a new member in place of the old one, once a
# majority has declared that one lost. After a recovery, the node discards its state of the abandoned cluster. Default false.
#auto_rejoin: false

# This node's failure domain, such as a rack, or two levels as `zone/machine`. Voters are spread over them. Default none.
#zone: null

# The authorities that sign the nodes' certificates, a PEM file. With it nodes talk to each other by
# mutual TLS, all or none. Default none: plaintext, for a private network.
#peer_tls_authority: null

# This node's certificate for the host by which others reach it, a PEM file. Default none.
#peer_tls_certificate: null

# The key of that certificate, a PEM file. Default none.
#peer_tls_key: null

# Lets a cluster that requires tokens use a peer address outside loopback without TLS. Whoever reaches
# that port needs no token, so set it only for a network that nobody else reaches. Default false.
#allow_plaintext_peers: false

# The hosts that webhooks, feeds, hubs and import jobs may call, separated by commas: `dwh.example`, `10.0.0.7:8443` or
# `*.gateways.example`. Default empty: any host.
#allowed_hosts: ''

# Directories besides the data directory in which a playbook may name files, separated by commas. Default empty.
#allowed_paths: ''

# Addresses that replace the playbook's in this environment, the same on all nodes, such as
# `{channels: {sms: {host: smsc.test, port: 2775}}}`. Also takes `feeds`, `sources`, `hubs` and `billing`. Default empty.
#endpoints: {}

# Disconnects every channel, feed, source and hub, and billing, unless `endpoints` gives it an address. A copy of production then
# reaches no customer. The store remembers it, and refuses nodes without it until `rapport store clear-staging`. Default false.
#staging: false

# The directory of the initial playbook, activated only if no playbook was ever active. Later starts
# keep the active playbook, which `rapport playbook apply` changes. Default none: the node is not ready until it has a playbook.
#playbook: null

# The directory of the secrets that sign what is sent to webhooks and Kafka, one file per channel, named
# after it. The variable RAPPORT_CHANNEL_SECRET_SMS overrides the file sms. An event source's password
# is the file source-ID here, or RAPPORT_SOURCE_SECRET_ID. Default none.
#channel_secrets_dir: null

# The certificate authorities trusted for https webhooks and for the brokers of sources, a PEM file.
# Default none: those of the system.
#channel_authorities: null

# Whether the system's authorities are trusted in addition to `channel_authorities`, except for Kafka.
# Default false.
#channel_system_authorities: false

# The client certificate for gateways and Kafka brokers that ask for one, a PEM file with its chain. It
# is read at startup. Default none.
#channel_tls_certificate: null

# The private key of `channel_tls_certificate`, a PEM file. Default none.
#channel_tls_key: null

# The number of shards, a power of two up to 65,536, fixed when the data directory is created. Default
# 16384: enough for hundreds of nodes to share evenly.
#shard_count: 16384

# Threads that serve HTTP requests; the same number again runs the turns of other nodes, loads and timers. The node's other
# threads and its concurrency follow this number. Default 0: one for each CPU that the process may use, from 2 to 64.
#thread_count: 0

# Maximum concurrent turns of imports, campaigns and their timers while other requests arrive. Fewer lower the latency of
# decisions, and slow that work. Default 0: eight for each of `thread_count`.
#bulk_turns_max: 0

# Bytes of idle customers kept in memory; beyond that the least recently used are evicted. Default
# 1073741824 (1 GiB): about 400,000 customers of 2.5 KB.
#resident_bytes_max: 1073741824

# Largest request body in bytes, except for playbooks, and for streams, which are read line by line. Default
# 16777216 (16 MiB): a batch of some 50,000 events.
#body_bytes_max: 16777216

# Largest playbook that is accepted over HTTP, in bytes. Default 134217728 (128 MiB): 40,000 offers as long as
# those of the sample playbook (1.3 KB each) fit twice.
#playbook_bytes_max: 134217728

# Longest line of a stream in bytes. Default 262144 (256 KiB): far above any event, and a few hundred streams
# of such lines still fit in memory.
#line_bytes_max: 262144

# Maximum events per batch: millions of tiny events would take many times their size in memory. Default 262144: as many as fit into 16
# MiB.
#batch_events_max: 262144

# The timeout for receiving a buffered request body, in milliseconds; streams have no total limit.
# Default 600000 (10 minutes): 16 MiB at a quarter of a megabit per second.
#body_ms_max: 600000

# How long a client may take to send the next 16 KiB of a body, or the next line of a stream, or to read
# the next 16 KiB of its response, in milliseconds. Then the connection is closed. Default 30000: half a
# kilobyte a second.
#stall_ms: 30000

# Maximum bytes of request and response bodies in memory, across all requests; beyond that callers
# get 429. A quarter is kept for those up to 64 KiB, and there is always room for the largest body.
# Default 268435456 (256 MiB): a dozen bodies of 16 MiB.
#waiting_bytes_max: 268435456

# Maximum calls in flight on the node; beyond that callers get 429. Bulk input is refused first, then
# events, then decisions, the care desk last. An overloaded node refuses calls earlier, by their waiting
# time. Default 0: 2048 for each of `thread_count`, from 4096 to 65536, for the calls that wait during a failover.
#in_flight_max: 0

# Maximum customer timers fired per second, such as journey steps and message retries. Default 0: 1000 for each of
# `thread_count`, and at least 2000, so that the backlog after a day of downtime leaves capacity for requests.
#wakes_per_second_max: 0

# The timeout of a call, in milliseconds. Default 5000: about as long as a customer in a shop will wait.
#deadline_ms: 5000

# How long a graceful shutdown waits for calls in flight, in milliseconds. Default 15000: three
# deadlines, and half of what a container is given before it is killed.
#drain_ms: 15000

# How long startup waits for the servers of the scylla store, and for another node to create the
# cluster, in seconds. Default 600: enough for machines that boot together. 0 does not wait.
#start_wait_s: 600

# The `Retry-After` of a refused call, in seconds. Default 1: a full queue holds about a second of work.
#retry_after_s: 1

# How long a contact's row is kept, in days, 35 to 7300. Caps, refusals and consents are stored with the customer and do not depend on
# it. Default 730 (two years).
#contact_rows_days: 730

# How long a decision's row is kept, in days, 35 to 7300: until then it can be explained and responses may name it.
# Default 400: the same day last year.
#decision_rows_days: 400

# How long the customer state that a decision read is kept, in days, 1 to 7300: until then the decision can be replayed and
# learned from. Default 7300: as long as its row.
#decision_inputs_days: 7300

# How long an entry in the ledger of issued plans is kept, in days, 366 to 7300; it should cover the period in which a bill can be
# queried. Default 3650 (ten years).
#plan_rows_days: 3650

# How long facts are kept (`GET /v1/facts`), in days, 1 to 7300: a reader that was away for longer has missed some.
# Default 400, as decisions.
#facts_days: 400

# How long the counts of reports are kept after their last change, in days, 35 to 7300. Default 1830 (five years).
#reports_days: 1830

# A URL to which each new item that needs attention is posted, as JSON with a `text` that chat tools show. Give all nodes the same.
# Default none.
#attention_webhook: null

# A file from which `attention_webhook` is read at startup, since such a URL is a secret. Default none.
#attention_webhook_file: null

# The format of those posts: `rapport`, which Slack and Mattermost show too, `google_chat`, `discord` or `teams`.
# Default: that of the chat which the URL names, or else `rapport`.
#attention_webhook_format: null

# How long the audit log (`rapport audit`) is kept, in days, 1 to 7300. Default 730 (two years).
#audit_days: 730

# Days after which an open erasure request is reported as overdue. Default 28, which is within the GDPR's one month.
#erasure_due_days: 28

# Minimum free bytes on the disk of the embedded store. Below it a write is refused, and nothing of it
# is applied; the node is not ready until there is more. Default 67108864 (64 MiB): room to erase, to
# purge and to change the playbook.
#free_disk_bytes_min: 67108864

# The log filter: a level (error, warn, info, debug, trace, off), or levels by module as in `info,storage=debug`. Default info.
#log: info

# How log lines are written to stderr: `text` for people, `json` for collectors. Default text.
#log_format: text
