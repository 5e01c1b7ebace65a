//! Validates the node options before startup.

use super::{NodeOptions, StoreKind};
use crate::error::NodeError;
use crate::telemetry;

/// Twenty years: the longest TTL that CQL servers accept.
const ROWS_DAYS_MAX: u32 = 7_300;

impl NodeOptions {
    /// Rejects invalid or inconsistent options.
    ///
    /// # Errors
    /// [`NodeError::Options`] naming the option and what to do.
    pub fn check(&self) -> Result<(), NodeError> {
        let invalid = |message: &str| Err(NodeError::Options(message.to_string()));
        if cluster::NodeId::new(&self.node_id).is_none() {
            return invalid("node_id must be 1 to 64 letters, digits, dots, dashes or underscores");
        }
        if self.store == StoreKind::Scylla
            && let Err(error) = self.scylla_options().check()
        {
            return invalid(&error.to_string());
        }
        if self.journal_key.as_ref().is_some_and(|key| key.len() < 16) {
            return invalid("journal_key must have at least 16 bytes; `openssl rand -hex 32` generates one");
        }
        if self.scylla_bulk_password.is_some() && self.scylla_bulk_user.is_none() {
            return invalid("scylla_bulk_password needs scylla_bulk_user");
        }
        let is_url = |url: &String| ["https://", "http://"].iter().any(|scheme| url.starts_with(scheme));
        if !self.attention_webhook.iter().all(is_url) {
            return invalid("attention_webhook must begin with https:// or http://");
        }
        self.check_cluster()?;
        self.check_web_origins()?;
        self.check_allowed_hosts()?;
        self.check_links_url()?;
        self.check_tls()?;
        self.check_issuer()?;
        telemetry::log_filter(&self.log).map_err(NodeError::Options)?;
        if cluster::ShardCount::new(self.shard_count).is_none() {
            return invalid("shard_count must be a power of two up to 65536");
        }
        let retentions = [
            ("contact_rows_days", self.contact_rows_days, 35),
            ("decision_rows_days", self.decision_rows_days, 35),
            ("decision_inputs_days", self.decision_inputs_days, 1),
            ("plan_rows_days", self.plan_rows_days, 366),
            ("facts_days", self.facts_days, 1),
            ("reports_days", self.reports_days, 35),
            ("audit_days", self.audit_days, 1),
        ];
        if let Some((name, _, min)) =
            retentions.iter().find(|(_, days, min)| !(*min..=ROWS_DAYS_MAX).contains(days))
        {
            return invalid(&format!("{name} must be {min} to {ROWS_DAYS_MAX} days"));
        }
        let counts = [
            ("resident_bytes_max", self.resident_bytes_max),
            ("body_bytes_max", self.body_bytes_max as u64),
            ("playbook_bytes_max", self.playbook_bytes_max as u64),
            ("line_bytes_max", self.line_bytes_max as u64),
            ("batch_events_max", self.batch_events_max as u64),
            ("body_ms_max", self.body_ms_max),
            ("stall_ms", self.stall_ms),
            ("waiting_bytes_max", self.waiting_bytes_max as u64),
            ("deadline_ms", self.deadline_ms),
        ];
        match counts.iter().find(|(_, value)| *value == 0) {
            Some((name, _)) => invalid(&format!("{name} must be at least 1")),
            None => Ok(()),
        }
    }

    /// A man in the middle between node and provider could substitute its own signing keys.
    fn check_issuer(&self) -> Result<(), NodeError> {
        const SAFE_PREFIXES: [&str; 4] =
            ["https://", "http://127.0.0.1:", "http://localhost:", "http://[::1]:"];
        match self
            .oidc_issuer
            .as_ref()
            .filter(|issuer| !SAFE_PREFIXES.iter().any(|prefix| issuer.starts_with(prefix)))
        {
            Some(issuer) => {
                Err(NodeError::Options(format!("oidc_issuer: {issuer} must begin with https://")))
            }
            None => Ok(()),
        }
    }

    fn check_tls(&self) -> Result<(), NodeError> {
        let http = [&self.http_tls_client_authority, &self.http_tls_certificate, &self.http_tls_key];
        require(
            matches!(http, [None, None, None] | [_, Some(_), Some(_)]),
            "http_tls_certificate and http_tls_key must be set together, and are required by http_tls_client_authority",
        )?;
        let store = [&self.scylla_tls_authority, &self.scylla_tls_certificate, &self.scylla_tls_key];
        require(
            matches!(store, [_, None, None] | [Some(_), Some(_), Some(_)]),
            "scylla_tls_certificate and scylla_tls_key must be set together, and with scylla_tls_authority",
        )?;
        let peer = [&self.peer_tls_authority, &self.peer_tls_certificate, &self.peer_tls_key];
        require(
            matches!(peer, [None, None, None] | [Some(_), Some(_), Some(_)]),
            "peer_tls_authority, peer_tls_certificate and peer_tls_key must be set together or not at all",
        )
    }

    /// A mistyped origin would silently block a web site.
    fn check_web_origins(&self) -> Result<(), NodeError> {
        let is_origin = |site: &str| {
            let host = site.strip_prefix("https://").or_else(|| site.strip_prefix("http://"));
            host.is_some_and(|host| !host.is_empty() && !host.contains('/') && !host.contains('*'))
        };
        let sites = self.web_origins.split(',').map(str::trim).filter(|site| !site.is_empty());
        match sites.clone().find(|site| !is_origin(site)) {
            Some(site) => Err(NodeError::Options(format!(
                "web_origins: {site} is not an origin; write each as https://app.example, without a path, \
                 separated by commas"
            ))),
            None => Ok(()),
        }
    }

    /// An entry that can match no host would refuse a destination that the operator meant to allow.
    fn check_allowed_hosts(&self) -> Result<(), NodeError> {
        let is_invalid =
            |entry: &&str| entry.strip_prefix("*.").unwrap_or(entry).contains(['/', '*', '@', ' ']);
        match self.allowed_hosts.split(',').map(str::trim).find(is_invalid) {
            Some(entry) => Err(NodeError::Options(format!(
                "allowed_hosts: {entry} is not a host; write each as dwh.example, dwh.example:8443 or \
                 *.example, separated by commas"
            ))),
            None => Ok(()),
        }
    }

    /// A malformed URL would send customers broken links.
    fn check_links_url(&self) -> Result<(), NodeError> {
        match self.links_url.as_ref().filter(|url| !playbook::mail::is_links_url(url)) {
            Some(url) => Err(NodeError::Options(format!(
                "links_url: {url} is not an address that customers can open; write it as https://go.example"
            ))),
            None => Ok(()),
        }
    }

    fn check_cluster(&self) -> Result<(), NodeError> {
        let is_address = |text: &String| {
            text.rsplit_once(':').is_some_and(|(host, port)| !host.is_empty() && port.parse::<u16>().is_ok())
        };
        require(
            self.seed_addresses().is_empty() || self.is_member(),
            "join needs peer, where this node listens for the others, and the store they share: add --peer HOST:PORT and \
             --store scylla",
        )?;
        require(
            self.seed_addresses().iter().all(is_address),
            "join must be host:port, or several separated by commas",
        )?;
        let mut peer_addresses = self.peer.iter().chain(&self.peer_address);
        require(peer_addresses.all(is_address), "peer and peer_address must be host:port")?;
        let is_wildcard = |peer: &String| peer.starts_with("0.0.0.0") || peer.starts_with("[::]");
        require(
            self.peer_address.is_some() || !self.peer.as_ref().is_some_and(is_wildcard),
            "peer listens on every address: set peer_address to the one at which other nodes reach this node",
        )
    }
}

fn require(condition: bool, error: &str) -> Result<(), NodeError> {
    if condition { Ok(()) } else { Err(NodeError::Options(error.to_owned())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_options_are_rejected_by_name() {
        let defaults = NodeOptions::default;
        let with_scylla = || NodeOptions { store: StoreKind::Scylla, ..defaults() };
        defaults().check().unwrap();
        for (options, name) in [
            (NodeOptions { node_id: "a b".into(), ..defaults() }, "node_id"),
            (NodeOptions { store: StoreKind::Scylla, keyspace: "A b".into(), ..defaults() }, "keyspace"),
            (NodeOptions { store: StoreKind::Scylla, scylla: "nowhere".into(), ..defaults() }, "host:port"),
            (NodeOptions { shard_count: 100, ..defaults() }, "shard_count"),
            (NodeOptions { contact_rows_days: 34, ..defaults() }, "contact_rows_days must be 35 to 7300"),
            (NodeOptions { decision_rows_days: 7_301, ..defaults() }, "decision_rows_days"),
            (NodeOptions { plan_rows_days: 365, ..defaults() }, "plan_rows_days must be 366"),
            (NodeOptions { join: "a:1".into(), ..defaults() }, "--store scylla"),
            (NodeOptions { join: "a:1".into(), ..with_scylla() }, "--peer HOST:PORT"),
            (NodeOptions { peer: Some("a".into()), ..with_scylla() }, "host:port"),
            (NodeOptions { peer: Some("0.0.0.0:7080".into()), ..with_scylla() }, "peer_address"),
            (NodeOptions { peer_tls_key: Some("k".into()), ..defaults() }, "peer_tls_authority"),
            (
                NodeOptions { web_origins: "https://a.example, b.example".into(), ..defaults() },
                "b.example is not an origin",
            ),
            (NodeOptions { oidc_issuer: Some("http://login.example".into()), ..defaults() }, "oidc_issuer"),
            (NodeOptions { http_tls_key: Some("k".into()), ..defaults() }, "http_tls_certificate"),
            (NodeOptions { allowed_hosts: "https://a.example".into(), ..defaults() }, "allowed_hosts"),
            (NodeOptions { scylla_tls_key: Some("k".into()), ..defaults() }, "scylla_tls_authority"),
            (NodeOptions { deadline_ms: 0, ..defaults() }, "deadline_ms"),
            (NodeOptions { scylla_bulk_password: Some("p".into()), ..defaults() }, "scylla_bulk_user"),
            (NodeOptions { log: "verbose".into(), ..defaults() }, "no level verbose"),
        ] {
            let error = options.check().unwrap_err().to_string();
            assert!(error.contains(name), "{error}");
        }
    }
}
