//! Validates the option `endpoints` at startup, and reports where it does not match a playbook.

use crate::versions::destinations::destinations;
use node_outbound::allowlist::{Allowlist, NO_HOST, NO_PATH, OutboundTarget};
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use node_runtime::options::endpoints::{Endpoint, Endpoints};
use playbook::{Destination, Dictionary, Playbook, Severity};
use serde_json::{Value as Json, json};

/// Warns of destinations that staging has disconnected, and of overrides without effect. `playbook` must have the overrides applied.
pub fn warnings(options: &NodeOptions, playbook: &Playbook) -> Vec<String> {
    let allowlist = node_web::allowlist(options);
    let mut unused = named_endpoints(&options.endpoints);
    let mut warnings = Vec::new();
    for (owner, destination) in destinations(playbook) {
        let owner =
            if owner == "channel billing" && playbook.billing.is_some() { "billing" } else { owner.as_str() };
        let keys: &[&str] = match destination {
            Destination::File { .. } => &["path", "node"],
            Destination::Webhook { .. } => &["url"],
            Destination::Http(_) => &["url", "token_url", "user"],
            Destination::Kafka { brokers, .. } if brokers.oauth_client().is_some() => {
                &["token_url", "brokers", "topic", "group", "dead_letter", "tls", "user"]
            }
            Destination::Kafka { .. } => &["brokers", "topic", "group", "dead_letter", "tls", "user"],
            Destination::Smpp(_) => &["host", "port", "failover_host", "failover_port", "tls", "user"],
            Destination::Smtp(_) => &["host", "port", "tls", "user"],
        };
        unused.retain(|(name, endpoint)| {
            name != owner || keys.iter().all(|key| json!(endpoint)[key].is_null())
        });
        let targets = match destination {
            // The path is not resolved, because accessing a mount may hang.
            Destination::File { path } => vec![OutboundTarget::File((&**path).into())],
            _ => allowlist.targets(destination),
        };
        // The targets that staging disconnects are in the same order as `keys`.
        for (target, key) in targets.iter().zip(keys) {
            if [NO_HOST, NO_PATH].iter().any(|placeholder| target.to_string().starts_with(placeholder)) {
                warnings.push(format!(
                    "{owner} is disconnected in staging; set its {key} in the node option endpoints"
                ));
            }
        }
    }
    for (name, _) in unused {
        warnings.push(format!(
            "the node option endpoints has no effect on {name}; compare its id and kind with the playbook"
        ));
    }
    warnings
}

/// Refuses an override that is malformed, or that the allowlists forbid.
pub(crate) fn validate(options: &NodeOptions) -> Result<(), NodeError> {
    let allowlist = node_web::allowlist(options);
    let hubs = options.endpoints.hubs.values().map(|hub| {
        ("a hub".to_owned(), Endpoint { url: Some(hub.url.as_str().into()), ..Endpoint::default() })
    });
    for (name, endpoint) in named_endpoints(&options.endpoints).into_iter().chain(hubs) {
        let invalid = |reason: &str| NodeError::Options(format!("endpoints: {name}: {reason}"));
        let is_partial = endpoint.host.is_some() != endpoint.port.is_some()
            || endpoint.failover_host.is_some() != endpoint.failover_port.is_some();
        if is_partial && options.allowed_hosts.contains(':') {
            return Err(invalid("allowed_hosts names ports, so give each host together with its port"));
        }
        let smtp = |host: Json, port: Option<u16>| json!({"kind": "smtp", "to": "t.to", "from": "a@b", "host": host, "port": port.unwrap_or(1)});
        let channels = [
            ("url", json!({"kind": "http", "to": "t.to", "url": endpoint.url})),
            ("token_url", json!({"kind": "http", "url": endpoint.token_url})),
            ("host", smtp(json!(endpoint.host), endpoint.port)),
            ("failover_host", smtp(json!(endpoint.failover_host), endpoint.failover_port)),
            (
                "brokers",
                json!({"kind": "kafka", "topic": endpoint.topic.as_deref().unwrap_or("a"), "brokers": endpoint.brokers}),
            ),
            ("path", json!({"kind": "file", "path": endpoint.path})),
        ];
        for (key, channel) in channels.iter().filter(|(key, _)| !json!(endpoint)[key].is_null()) {
            validate_channel(channel, &allowlist).map_err(|reason| invalid(&format!("{key}: {reason}")))?;
        }
    }
    Ok(())
}

/// Compiles a playbook with this one channel, so that an override obeys the rules of the key that it replaces.
fn validate_channel(channel: &Json, allowlist: &Allowlist) -> Result<(), String> {
    let source = json!({"tags": [{"id": "to", "type": "string"}], "offers": [{"id": "a"}], "channels": {"a": channel}});
    let files = [("endpoints.json".to_owned(), source.to_string())];
    let compiled = compiler::compile::compile(&files, &Dictionary::default()).map_err(|diagnostics| {
        let error = diagnostics.iter().find(|diagnostic| diagnostic.severity == Severity::Error);
        String::from_iter(error.map(|diagnostic| {
            format!("{}; {}", diagnostic.message.trim_start_matches("channel a: "), diagnostic.fix)
        }))
    })?;
    for target in destinations(&compiled.playbook).flat_map(|(_, destination)| allowlist.targets(destination))
    {
        if matches!(&target, OutboundTarget::Host(host, _) if host.is_empty()) {
            return Err("it needs a host and a valid port".to_owned());
        }
        allowlist.check(&target).map_err(|refusal| format!("it {refusal}"))?;
    }
    Ok(())
}

/// The overrides of the playbook, each with a name such as `channel sms`.
fn named_endpoints(endpoints: &Endpoints) -> Vec<(String, Endpoint)> {
    let mut entries =
        Vec::from_iter(endpoints.billing.clone().map(|endpoint| ("billing".to_owned(), endpoint)));
    for (kind, by_id) in
        [("channel", &endpoints.channels), ("feed", &endpoints.feeds), ("source", &endpoints.sources)]
    {
        entries.extend(by_id.iter().map(|(id, endpoint)| (format!("{kind} {id}"), endpoint.clone())));
    }
    entries
}
