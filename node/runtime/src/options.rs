//! Node configuration: one flat list of keys, the same in the config file, the environment and the command line.
//!
//! Flags override the environment, the environment overrides the file, the file overrides the defaults. Each field's doc comment also
//! appears in the sample config file ([`NodeOptions::sample`]).

mod check;
pub mod endpoints;
mod file;
mod keys;
mod secrets;
mod threads;

use crate::error::NodeError;
use endpoints::Endpoints;
use playbook::base::nearest::typo_correction;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use storage::ScyllaOptions;

/// Node options. Every limit is here, with its unit in its name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct NodeOptions {
    /// This node's name, unique in the cluster: 1 to 64 letters, digits, dots, dashes or underscores.
    /// The data directory remembers it. Default n1.
    pub node_id: String,
    /// The directory for this node's persistent data; created if missing. One process at a time. Default
    /// data.
    pub data_dir: PathBuf,
    /// The address of the HTTP API, as host:port; port 0 picks a free one. Default 127.0.0.1:8080, so that a
    /// node is not exposed by accident.
    pub http: String,
    /// The authentication mode. `auto`: a token is required, except from local programs when `http` listens
    /// only on loopback. Beyond loopback, a store that predates tokens needs one of the other modes.
    /// `tokens`: always required. `open`: disabled, for nodes behind an authenticating proxy. Default auto.
    pub access: AccessMode,
    /// A file with an admin token. It is read if it exists; otherwise the node writes a new token to it,
    /// unless an admin token exists already. Default none: the first start of a node that requires tokens
    /// prints one.
    pub admin_token_file: Option<PathBuf>,
    /// The issuer of the OpenID Connect provider for single sign-on, such as
    /// `https://login.example/realms/telco`. Its JWTs are accepted in addition to stored tokens. Its
    /// certificate is verified against `channel_authorities`. Default none.
    pub oidc_issuer: Option<String>,
    /// The required audience (`aud`) of the provider's tokens. Default rapport.
    pub oidc_audience: String,
    /// The console's client id at the provider. Tokens that were issued for it are accepted too. Default none: `oidc_audience`.
    pub oidc_client_id: Option<String>,
    /// The secret of that client. Default none: a public client.
    pub oidc_client_secret: Option<String>,
    /// A file from which `oidc_client_secret` is read at startup. Default none.
    pub oidc_client_secret_file: Option<PathBuf>,
    /// The scopes that the console requests, separated by spaces. Default none: `openid profile email`, and `offline_access` where the
    /// provider needs it to issue refresh tokens.
    pub oidc_scopes: Option<String>,
    /// The claim with a user's role or list of roles; use a path such as realm_access.roles for a nested
    /// claim. Default role.
    pub oidc_role_claim: String,
    /// The claim with a user's team. Default team.
    pub oidc_team_claim: String,
    /// The TLS certificate of the HTTP API, a PEM file; with it the API serves only HTTPS. It is reloaded
    /// without a restart. Default none: plain HTTP.
    pub http_tls_certificate: Option<PathBuf>,
    /// The key of that certificate, a PEM file. Default none.
    pub http_tls_key: Option<PathBuf>,
    /// The certificate authorities for client certificates, a PEM file; with it every client must present one
    /// (mutual TLS). Default none: a token is enough.
    pub http_tls_client_authority: Option<PathBuf>,
    /// Origins whose pages may call this node from a browser (CORS), as `https://app.example`, separated by
    /// commas. Default empty.
    pub web_origins: String,
    /// The public URL of this node or its proxy, as `https://go.example`. It enables short links with click
    /// tracking and one-click unsubscribe in e-mail. Only `/l/` needs to be reachable there. Default none.
    pub links_url: Option<String>,
    /// A notice at the top of every page of the console, such as `Staging: test data only`. Default none.
    pub console_banner: Option<String>,
    /// Holds all sending at every start, until `rapport message resume all`. Set it for the first start after a restore, and remove it
    /// afterwards. Default false.
    pub start_paused: bool,
    /// The secret, of at least 16 bytes, under which the journal hashes the ids of erased customers; the same for all nodes. Keep it
    /// apart from the store and its backups. Default none.
    pub journal_key: Option<String>,
    /// A file from which `journal_key` is read at startup. Default none.
    pub journal_key_file: Option<PathBuf>,
    /// Former values of `journal_key`, one per line, for replaying erasures from before a rotation. Default none.
    pub journal_old_keys: Option<String>,
    /// A file from which `journal_old_keys` is read at startup. Default none.
    pub journal_old_keys_file: Option<PathBuf>,
    /// Where customers are stored. `embedded` is SQLite in the data directory and needs nothing else;
    /// `scylla` is a ScyllaDB or Cassandra cluster, prepared with `rapport store migrate`. Default embedded.
    pub store: StoreKind,
    /// Contact points of the scylla store, as host:port, separated by commas. Default 127.0.0.1:9042.
    pub scylla: String,
    /// The keyspace of the scylla store. Default rapport.
    pub keyspace: String,
    /// The role to log in as at the scylla store. Default none.
    pub scylla_user: Option<String>,
    /// The password of `scylla_user`. Default none.
    pub scylla_password: Option<String>,
    /// A file from which `scylla_password` is read at startup. Default none.
    pub scylla_password_file: Option<PathBuf>,
    /// The role of imports, campaigns and scans, with the same permissions as `scylla_user`. Give it a lower service level, so that
    /// ScyllaDB serves live calls first. Default none: `scylla_user`.
    pub scylla_bulk_user: Option<String>,
    /// The password of `scylla_bulk_user`. Default none.
    pub scylla_bulk_password: Option<String>,
    /// A file from which `scylla_bulk_password` is read at startup. Default none.
    pub scylla_bulk_password_file: Option<PathBuf>,
    /// The data centre whose servers are queried and whose quorum counts, the same for every node of a
    /// keyspace. Default that of the first server.
    pub scylla_datacenter: Option<String>,
    /// A PEM file with the authorities that sign the servers' certificates. With it the connections to the scylla store use TLS. Default
    /// none.
    pub scylla_tls_authority: Option<PathBuf>,
    /// A PEM file with this node's certificate, for servers that require one. Default none.
    pub scylla_tls_certificate: Option<PathBuf>,
    /// A PEM file with the key of that certificate. Default none.
    pub scylla_tls_key: Option<PathBuf>,
    /// Compress the traffic to the scylla store with LZ4, which saves bandwidth and costs CPU. Default false.
    pub scylla_compression: bool,
    /// The timeout of one request to the scylla store, in milliseconds. Default 2000; keep it below
    /// `deadline_ms`.
    pub scylla_timeout_ms: u64,
    /// Where this node listens for the other nodes of its cluster, as host:port. With it and the scylla store
    /// the node is a member of a cluster: the first one when `join` is empty. Default none: the node is
    /// standalone.
    pub peer: Option<String>,
    /// The address advertised to other nodes, as host:port, if it differs from `peer`. Default none.
    pub peer_address: Option<String>,
    /// Seed nodes to join through, as host:port, separated by commas; all nodes may use the same list. If the
    /// keyspace has no cluster yet, the first node in the list creates it and the others wait; a node without
    /// a list also creates it. Members discover each other afterwards. Default empty.
    pub join: String,
    /// Lets a starting node that was removed, or lost its data directory, join as a new member in place of the old one, once a
    /// majority has declared that one lost. After a recovery, the node discards its state of the abandoned cluster. Default false.
    pub auto_rejoin: bool,
    /// This node's failure domain, such as a rack, or two levels as `zone/machine`. Voters are spread over them. Default none.
    pub zone: Option<String>,
    /// The authorities that sign the nodes' certificates, a PEM file. With it nodes talk to each other by
    /// mutual TLS, all or none. Default none: plaintext, for a private network.
    pub peer_tls_authority: Option<PathBuf>,
    /// This node's certificate for the host by which others reach it, a PEM file. Default none.
    pub peer_tls_certificate: Option<PathBuf>,
    /// The key of that certificate, a PEM file. Default none.
    pub peer_tls_key: Option<PathBuf>,
    /// Lets a cluster that requires tokens use a peer address outside loopback without TLS. Whoever reaches
    /// that port needs no token, so set it only for a network that nobody else reaches. Default false.
    pub allow_plaintext_peers: bool,
    /// The hosts that webhooks, feeds, hubs and import jobs may call, separated by commas: `dwh.example`, `10.0.0.7:8443` or
    /// `*.gateways.example`. Default empty: any host.
    pub allowed_hosts: String,
    /// Directories besides the data directory in which a playbook may name files, separated by commas. Default empty.
    pub allowed_paths: String,
    /// Addresses that replace the playbook's in this environment, the same on all nodes, such as
    /// `{channels: {sms: {host: smsc.test, port: 2775}}}`. Also takes `feeds`, `sources`, `hubs` and `billing`. Default empty.
    pub endpoints: Endpoints,
    /// Disconnects every channel, feed, source and hub, and billing, unless `endpoints` gives it an address. A copy of production then
    /// reaches no customer. The store remembers it, and refuses nodes without it until `rapport store clear-staging`. Default false.
    pub staging: bool,
    /// The directory of the initial playbook, activated only if no playbook was ever active. Later starts
    /// keep the active playbook, which `rapport playbook apply` changes. Default none: the node is not ready until it has a playbook.
    #[serde(rename = "playbook")]
    pub playbook_dir: Option<PathBuf>,
    /// The directory of the secrets that sign what is sent to webhooks and Kafka, one file per channel, named
    /// after it. The variable RAPPORT_CHANNEL_SECRET_SMS overrides the file sms. An event source's password
    /// is the file source-ID here, or RAPPORT_SOURCE_SECRET_ID. Default none.
    pub channel_secrets_dir: Option<PathBuf>,
    /// The certificate authorities trusted for https webhooks and for the brokers of sources, a PEM file.
    /// Default none: those of the system.
    pub channel_authorities: Option<PathBuf>,
    /// Whether the system's authorities are trusted in addition to `channel_authorities`, except for Kafka.
    /// Default false.
    pub channel_system_authorities: bool,
    /// The client certificate for gateways and Kafka brokers that ask for one, a PEM file with its chain. It
    /// is read at startup. Default none.
    pub channel_tls_certificate: Option<PathBuf>,
    /// The private key of `channel_tls_certificate`, a PEM file. Default none.
    pub channel_tls_key: Option<PathBuf>,
    /// The number of shards, a power of two up to 65,536, fixed when the data directory is created. Default
    /// 16384: enough for hundreds of nodes to share evenly.
    pub shard_count: u32,
    /// Threads that serve HTTP requests; the same number again runs the turns of other nodes, loads and timers. The node's other
    /// threads and its concurrency follow this number. Default 0: one for each CPU that the process may use, from 2 to 64.
    pub thread_count: usize,
    /// Maximum concurrent turns of imports, campaigns and their timers while other requests arrive. Fewer lower the latency of
    /// decisions, and slow that work. Default 0: eight for each of `thread_count`.
    pub bulk_turns_max: usize,
    /// Bytes of idle customers kept in memory; beyond that the least recently used are evicted. Default
    /// 1073741824 (1 GiB): about 400,000 customers of 2.5 KB.
    pub resident_bytes_max: u64,
    /// Largest request body in bytes, except for playbooks, and for streams, which are read line by line. Default
    /// 16777216 (16 MiB): a batch of some 50,000 events.
    pub body_bytes_max: usize,
    /// Largest playbook that is accepted over HTTP, in bytes. Default 134217728 (128 MiB): 40,000 offers as long as
    /// those of the sample playbook (1.3 KB each) fit twice.
    pub playbook_bytes_max: usize,
    /// Longest line of a stream in bytes. Default 262144 (256 KiB): far above any event, and a few hundred streams
    /// of such lines still fit in memory.
    pub line_bytes_max: usize,
    /// Maximum events per batch: millions of tiny events would take many times their size in memory. Default 262144: as many as fit into 16
    /// MiB.
    pub batch_events_max: usize,
    /// The timeout for receiving a buffered request body, in milliseconds; streams have no total limit.
    /// Default 600000 (10 minutes): 16 MiB at a quarter of a megabit per second.
    pub body_ms_max: u64,
    /// How long a client may take to send the next 16 KiB of a body, or the next line of a stream, or to read
    /// the next 16 KiB of its response, in milliseconds. Then the connection is closed. Default 30000: half a
    /// kilobyte a second.
    pub stall_ms: u64,
    /// Maximum bytes of request and response bodies in memory, across all requests; beyond that callers
    /// get 429. A quarter is kept for those up to 64 KiB, and there is always room for the largest body.
    /// Default 268435456 (256 MiB): a dozen bodies of 16 MiB.
    pub waiting_bytes_max: usize,
    /// Maximum calls in flight on the node; beyond that callers get 429. Bulk input is refused first, then
    /// events, then decisions, the care desk last. An overloaded node refuses calls earlier, by their waiting
    /// time. Default 0: 2048 for each of `thread_count`, from 4096 to 65536, for the calls that wait during a failover.
    pub in_flight_max: usize,
    /// Maximum customer timers fired per second, such as journey steps and message retries. Default 0: 1000 for each of
    /// `thread_count`, and at least 2000, so that the backlog after a day of downtime leaves capacity for requests.
    pub wakes_per_second_max: u32,
    /// The timeout of a call, in milliseconds. Default 5000: about as long as a customer in a shop will wait.
    pub deadline_ms: u64,
    /// How long a graceful shutdown waits for calls in flight, in milliseconds. Default 15000: three
    /// deadlines, and half of what a container is given before it is killed.
    pub drain_ms: u64,
    /// How long startup waits for the servers of the scylla store, and for another node to create the
    /// cluster, in seconds. Default 600: enough for machines that boot together. 0 does not wait.
    pub start_wait_s: u64,
    /// The `Retry-After` of a refused call, in seconds. Default 1: a full queue holds about a second of work.
    pub retry_after_s: u64,
    /// How long a contact's row is kept, in days, 35 to 7300. Caps, refusals and consents are stored with the customer and do not depend on
    /// it. Default 730 (two years).
    pub contact_rows_days: u32,
    /// How long a decision's row is kept, in days, 35 to 7300: until then it can be explained and responses may name it.
    /// Default 400: the same day last year.
    pub decision_rows_days: u32,
    /// How long the customer state that a decision read is kept, in days, 1 to 7300: until then the decision can be replayed and
    /// learned from. Default 7300: as long as its row.
    pub decision_inputs_days: u32,
    /// How long an entry in the ledger of issued plans is kept, in days, 366 to 7300; it should cover the period in which a bill can be
    /// queried. Default 3650 (ten years).
    pub plan_rows_days: u32,
    /// How long facts are kept (`GET /v1/facts`), in days, 1 to 7300: a reader that was away for longer has missed some.
    /// Default 400, as decisions.
    pub facts_days: u32,
    /// How long the counts of reports are kept after their last change, in days, 35 to 7300. Default 1830 (five years).
    pub reports_days: u32,
    /// A URL to which each new item that needs attention is posted, as JSON with a `text` that chat tools show. Give all nodes the same.
    /// Default none.
    pub attention_webhook: Option<String>,
    /// A file from which `attention_webhook` is read at startup, since such a URL is a secret. Default none.
    pub attention_webhook_file: Option<PathBuf>,
    /// The format of those posts: `rapport`, which Slack and Mattermost show too, `google_chat`, `discord` or `teams`.
    /// Default: that of the chat which the URL names, or else `rapport`.
    pub attention_webhook_format: Option<WebhookFormat>,
    /// How long the audit log (`rapport audit`) is kept, in days, 1 to 7300. Default 730 (two years).
    pub audit_days: u32,
    /// Days after which an open erasure request is reported as overdue. Default 28, which is within the GDPR's one month.
    pub erasure_due_days: u32,
    /// Minimum free bytes on the disk of the embedded store. Below it a write is refused, and nothing of it
    /// is applied; the node is not ready until there is more. Default 67108864 (64 MiB): room to erase, to
    /// purge and to change the playbook.
    pub free_disk_bytes_min: u64,
    /// The log filter: a level (error, warn, info, debug, trace, off), or levels by module as in `info,storage=debug`. Default info.
    pub log: String,
    /// How log lines are written to stderr: `text` for people, `json` for collectors. Default text.
    pub log_format: LogFormat,
}

/// The authentication mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum AccessMode {
    /// Depends on the node's address and its store.
    Auto,
    /// A token is always required.
    Tokens,
    /// Authentication is disabled.
    Open,
}

/// Where customers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum StoreKind {
    /// SQLite in the data directory.
    Embedded,
    /// A ScyllaDB or Cassandra cluster.
    Scylla,
}

/// The body that `attention_webhook` receives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum WebhookFormat {
    /// The item, with an id and a text.
    Rapport,
    /// A message for Google Chat.
    GoogleChat,
    /// A message for Discord.
    Discord,
    /// A card for a workflow of Microsoft Teams.
    Teams,
}

/// How log lines are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum LogFormat {
    /// Human-readable text.
    Text,
    /// One JSON object per line, for log collectors.
    Json,
}

impl Default for NodeOptions {
    fn default() -> Self {
        NodeOptions {
            node_id: "n1".into(),
            data_dir: "data".into(),
            http: "127.0.0.1:8080".into(),
            access: AccessMode::Auto,
            admin_token_file: None,
            oidc_issuer: None,
            oidc_audience: "rapport".into(),
            oidc_client_id: None,
            oidc_client_secret: None,
            oidc_client_secret_file: None,
            oidc_scopes: None,
            oidc_role_claim: "role".into(),
            oidc_team_claim: "team".into(),
            http_tls_certificate: None,
            http_tls_key: None,
            http_tls_client_authority: None,
            web_origins: String::new(),
            links_url: None,
            console_banner: None,
            start_paused: false,
            journal_key: None,
            journal_key_file: None,
            journal_old_keys: None,
            journal_old_keys_file: None,
            store: StoreKind::Embedded,
            scylla: "127.0.0.1:9042".into(),
            keyspace: "rapport".into(),
            scylla_user: None,
            scylla_password: None,
            scylla_password_file: None,
            scylla_bulk_user: None,
            scylla_bulk_password: None,
            scylla_bulk_password_file: None,
            scylla_datacenter: None,
            scylla_tls_authority: None,
            scylla_tls_certificate: None,
            scylla_tls_key: None,
            scylla_compression: false,
            scylla_timeout_ms: ScyllaOptions::default().request_timeout_ms,
            peer: None,
            peer_address: None,
            join: String::new(),
            auto_rejoin: false,
            zone: None,
            peer_tls_authority: None,
            peer_tls_certificate: None,
            peer_tls_key: None,
            allow_plaintext_peers: false,
            allowed_hosts: String::new(),
            allowed_paths: String::new(),
            endpoints: Endpoints::default(),
            staging: false,
            playbook_dir: None,
            channel_secrets_dir: None,
            channel_authorities: None,
            channel_system_authorities: false,
            channel_tls_certificate: None,
            channel_tls_key: None,
            shard_count: 16_384,
            thread_count: 0,
            bulk_turns_max: 0,
            resident_bytes_max: 1 << 30,
            body_bytes_max: 16 << 20,
            playbook_bytes_max: 128 << 20,
            line_bytes_max: 256 << 10,
            batch_events_max: 256 << 10,
            body_ms_max: 600_000,
            stall_ms: 30_000,
            waiting_bytes_max: 256 << 20,
            in_flight_max: 0,
            wakes_per_second_max: 0,
            deadline_ms: 5000,
            drain_ms: 15_000,
            start_wait_s: 600,
            retry_after_s: 1,
            contact_rows_days: 730,
            decision_rows_days: 400,
            decision_inputs_days: 7_300,
            plan_rows_days: 3650,
            facts_days: 400,
            reports_days: 1_830,
            attention_webhook: None,
            attention_webhook_file: None,
            attention_webhook_format: None,
            audit_days: 730,
            erasure_due_days: 28,
            free_disk_bytes_min: 64 << 20,
            log: "info".into(),
            log_format: LogFormat::Text,
        }
    }
}

/// The prefix of environment variables, as in `RAPPORT_NODE_ID`.
pub const ENVIRONMENT_PREFIX: &str = "RAPPORT_";

impl NodeOptions {
    /// The defaults, overridden by a YAML file.
    pub fn from_file(path: &Path) -> Result<NodeOptions, NodeError> {
        let text = std::fs::read(path)
            .map_err(|error| error.to_string())
            .and_then(|bytes| playbook::base::typed_text::decode(&bytes))
            .map_err(|error| NodeError::Options(format!("{}: {error}", path.display())))?;
        NodeOptions::default().with_yaml(&text, &path.display().to_string())
    }

    /// Applies overrides from YAML. `name` identifies the source in error messages.
    pub fn with_yaml(self, text: &str, name: &str) -> Result<NodeOptions, NodeError> {
        file::read(text)
            .and_then(|entries| {
                entries.into_iter().try_fold(self, |options, entry| {
                    keys::set(&options, &entry.key, entry.value)
                        .map_err(|message| file::FileError { line: entry.line, message })
                })
            })
            .map_err(|error| NodeError::Options(format!("{name}:{}: {}", error.line, error.message)))
    }

    /// Applies overrides from `RAPPORT_*` variables. Unknown variables are ignored.
    pub fn with_environment(
        self,
        variables: impl IntoIterator<Item = (String, String)>,
    ) -> Result<NodeOptions, NodeError> {
        variables.into_iter().try_fold(self, |options, (name, text)| {
            let key = name.strip_prefix(ENVIRONMENT_PREFIX).map(str::to_ascii_lowercase);
            match key.filter(|key| keys::names().contains(key)) {
                Some(key) => keys::set_text(&options, &key, &text)
                    .map_err(|message| NodeError::Options(format!("{name}: {message}"))),
                None => Ok(options),
            }
        })
    }

    /// A warning for a `RAPPORT_*` variable that is nearly an option. Other unknown ones may be meant for the command line, or come from
    /// Kubernetes.
    pub fn check_variable_name(name: &str) -> Option<String> {
        let key = name.strip_prefix(ENVIRONMENT_PREFIX)?.to_ascii_lowercase();
        let mut known = keys::names();
        known.push("config".to_owned());
        let meant =
            typo_correction(&key, known.iter().map(String::as_str)).filter(|_| !known.contains(&key))?;
        Some(format!(
            "the variable {name} is ignored; did you mean {ENVIRONMENT_PREFIX}{}?",
            meant.to_ascii_uppercase()
        ))
    }

    /// A config file with every key described and commented out at its default.
    pub fn sample() -> String {
        include_str!("../../../docs/rapport.sample.yaml").to_owned()
    }

    /// Whether `peer` or `peer_address` is set.
    pub fn has_peer_options(&self) -> bool {
        self.peer.is_some() || self.peer_address.is_some()
    }

    /// Whether this node is configured as a cluster member.
    pub fn is_member(&self) -> bool {
        self.peer.is_some() && self.store == StoreKind::Scylla
    }

    /// The address outside loopback at which other nodes reach this one without TLS, unless the operator allows that.
    pub fn exposed_peer_address(&self) -> Option<&str> {
        let is_loopback = |address: &str| {
            let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
            host.eq_ignore_ascii_case("localhost") || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
        };
        let mut addresses = self.peer.iter().chain(&self.peer_address).map(String::as_str);
        let is_plaintext = self.peer_tls_authority.is_none() && !self.allow_plaintext_peers;
        addresses.find(|address| is_plaintext && !is_loopback(address))
    }

    /// The files and directories that the options name for the node's own use.
    pub fn protected_paths(&self) -> impl Iterator<Item = &Path> {
        let http = [&self.http_tls_certificate, &self.http_tls_key, &self.http_tls_client_authority];
        let peer = [&self.peer_tls_authority, &self.peer_tls_certificate, &self.peer_tls_key];
        let others = [&self.admin_token_file, &self.channel_secrets_dir, &self.oidc_client_secret_file];
        let secrets = [&self.journal_key_file, &self.journal_old_keys_file, &self.scylla_password_file];
        let channel = [&self.channel_authorities, &self.channel_tls_certificate, &self.channel_tls_key];
        let store = [&self.scylla_tls_authority, &self.scylla_tls_certificate, &self.scylla_tls_key];
        let files = [http, peer, store, channel, others, secrets].into_iter().flatten();
        files
            .chain([&self.scylla_bulk_password_file, &self.attention_webhook_file])
            .filter_map(Option::as_deref)
    }

    /// The connection and retention options of the CQL store.
    pub fn scylla_options(&self) -> ScyllaOptions {
        let hosts = self.scylla.split(',').map(|host| host.trim().to_owned()).collect();
        let identity = self.scylla_tls_certificate.clone().zip(self.scylla_tls_key.clone());
        ScyllaOptions {
            hosts,
            keyspace: self.keyspace.clone(),
            user: self.scylla_user.clone(),
            password: self.scylla_password.clone(),
            datacenter: self.scylla_datacenter.clone(),
            tls: self
                .scylla_tls_authority
                .clone()
                .map(|authority| storage::ScyllaTls { authority, identity }),
            is_compressed: self.scylla_compression,
            #[cfg(feature = "test-util")]
            has_test_schema: playbook::base::version::ClusterVersion::TEST.is_supported(),
            request_timeout_ms: self.scylla_timeout_ms,
            contact_row_ttl_s: days_to_seconds(self.contact_rows_days),
            decision_row_ttl_s: days_to_seconds(self.decision_rows_days),
            decision_inputs_ttl_s: days_to_seconds(self.decision_inputs_days),
            plan_row_ttl_s: days_to_seconds(self.plan_rows_days),
            fact_row_ttl_s: days_to_seconds(self.facts_days),
            ..ScyllaOptions::default()
        }
    }

    /// The seed addresses without this node's own, so that all nodes can share one list.
    pub fn seed_addresses(&self) -> Vec<String> {
        let others = self.join_list().filter(|host| Some(*host) != self.advertised_address());
        others.map(str::to_owned).collect()
    }

    /// The node that creates the cluster if none exists, or `None` if that is this node.
    pub fn bootstrap_node(&self) -> Option<&str> {
        self.join_list().next().filter(|first| Some(*first) != self.advertised_address())
    }

    fn join_list(&self) -> impl Iterator<Item = &str> {
        self.join.split(',').map(str::trim).filter(|host| !host.is_empty())
    }

    /// The configured address at which other nodes reach this one.
    pub(crate) fn advertised_address(&self) -> Option<&str> {
        self.peer_address.as_deref().or(self.peer.as_deref())
    }
}

fn days_to_seconds(days: u32) -> i32 {
    i32::try_from(u64::from(days) * 86_400).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_overrides_defaults_and_the_environment_overrides_the_file() {
        let file = "node_id: n7\nhttp: 0.0.0.0:9000\nplaybook: /etc/rapport/playbook\nlog_format: json\n";
        let options = NodeOptions::default().with_yaml(file, "rapport.yaml").unwrap();
        let variables =
            [("RAPPORT_HTTP", "[::1]:80"), ("RAPPORT_DEADLINE_MS", "250"), ("RAPPORT_SERVER", "x")];
        let variables = variables.map(|(name, text)| (name.to_string(), text.to_string()));
        let options = options.with_environment(variables).unwrap();
        let expected = NodeOptions {
            node_id: "n7".into(),
            http: "[::1]:80".into(),
            playbook_dir: Some("/etc/rapport/playbook".into()),
            deadline_ms: 250,
            log_format: LogFormat::Json,
            ..NodeOptions::default()
        };
        assert_eq!(options, expected);
    }

    #[test]
    fn config_file_error_names_file_line_and_key() {
        let check = |text: &str, expected: &str| {
            let error = NodeOptions::default().with_yaml(text, "r.yaml").unwrap_err().to_string();
            assert!(error.contains(expected), "{text:?}: {error}");
        };
        check("node_id: n1\nhtpp: a:1\n", "r.yaml:2: unknown key htpp; did you mean http?");
        check("node_id: n1\nzzzzzz: 1\n", "r.yaml:2: unknown key zzzzzz");
        check("\n\nshard_count: many\n", "r.yaml:3: shard_count: ");
        check("deadline_ms: -1\n", "r.yaml:1: deadline_ms: ");
        check("store: redis\n", "r.yaml:1: store: ");
        check("deadline_ms: 1.5\n", "r.yaml:1: deadline_ms: ");
        check("http: [a, b]\n", "r.yaml:1: http: ");
        check("\nendpoints:\n  channels:\n    sms: {ulr: x}\n", "r.yaml:2: endpoints: unknown field `ulr`");
        check("endpoints: {billing: {brokers: [a, b]}}", "r.yaml:1: endpoints: billing: brokers: ");
        check("node_id: n1\nnode_id: n2\n", "r.yaml:2: ");
        check("node_id: 'n1\n", "r.yaml:");
        check("- node_id\n", "r.yaml:1: ");
    }

    #[test]
    fn environment_error_names_the_variable() {
        let variables = [("RAPPORT_THREAD_COUNT".to_string(), "two".to_string())];
        let error = NodeOptions::default().with_environment(variables).unwrap_err().to_string();
        assert!(error.contains("RAPPORT_THREAD_COUNT"), "{error}");
    }

    #[test]
    fn seed_addresses_exclude_own_address() {
        let check = |peer: &str, peer_address: Option<&str>, expected: &[&str]| {
            let options = NodeOptions {
                peer: Some(peer.into()),
                peer_address: peer_address.map(str::to_owned),
                join: "a:7080, b:7080".into(),
                ..NodeOptions::default()
            };
            assert_eq!(options.seed_addresses(), expected, "{peer}");
        };
        check("c:7080", None, &["a:7080", "b:7080"]);
        check("a:7080", None, &["b:7080"]);
        check("0.0.0.0:7080", Some("b:7080"), &["a:7080"]);
    }

    #[test]
    fn the_sample_names_every_key_and_changes_nothing() {
        let sample = NodeOptions::sample();
        assert_eq!(NodeOptions::default().with_yaml(&sample, "sample").unwrap(), NodeOptions::default());
        let uncommented: String = sample
            .lines()
            .filter_map(|line| line.strip_prefix('#'))
            .filter(|line| !line.starts_with(' '))
            .fold(String::new(), |text, line| text + line + "\n");
        assert_eq!(uncommented.lines().count(), keys::names().len());
        assert_eq!(NodeOptions::default().with_yaml(&uncommented, "sample").unwrap(), NodeOptions::default());
    }
}
