//! Validates the option `endpoints` at startup, and reports where it does not match a playbook.

use crate::destinations::destinations;
use node_outbound::allowlist::{Allowlist, NO_HOST, NO_PATH, Place};
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use node_runtime::options::endpoints::{Endpoint, Endpoints};
use playbook::{Destination, Dictionary, Playbook, Severity};
use serde_json::{Value as Json, json};

/// What staging has disconnected, and the overrides that have no effect. `playbook` has them applied.
pub fn warnings(options: &NodeOptions, playbook: &Playbook) -> Vec<String> {
    let (allowlist, mut unused) = (node_web::allowlist(options), entries(&options.endpoints));
    let topics = playbook.sources.iter().map(|source| {
        let (brokers, topic) = (source.brokers.clone(), source.topic.clone());
        (format!("source {}", source.id), Destination::Kafka { brokers, topic })
    });
    let mut warnings = Vec::new();
    for (user, destination) in destinations(playbook).map(|(user, to)| (user, to.clone())).chain(topics) {
        let user =
            if user == "channel billing" && playbook.billing.is_some() { "billing" } else { user.as_str() };
        let keys: &[&str] = match destination {
            Destination::File { .. } => &["path", "node"],
            Destination::Webhook { .. } => &["url"],
            Destination::Http(_) => &["url", "token_url", "user"],
            Destination::Kafka { .. } => &["brokers", "topic", "group", "dead_letter", "tls", "user"],
            Destination::Smpp(_) => &["host", "port", "failover_host", "failover_port", "tls", "user"],
            Destination::Smtp(_) => &["host", "port", "tls", "user"],
        };
        unused
            .retain(|(name, endpoint)| name != user || keys.iter().all(|key| json!(endpoint)[key].is_null()));
        let places = match &destination {
            // Not resolved: a mount may hang.
            Destination::File { path } => vec![Place::File((&**path).into())],
            _ => allowlist.places(&destination),
        };
        // The places that staging disconnects come in the order of the keys.
        for (place, key) in places.iter().zip(keys) {
            if [NO_HOST, NO_PATH].iter().any(|none| place.to_string().starts_with(none)) {
                warnings.push(format!(
                    "{user} is disconnected in staging; set its {key} in the node option endpoints"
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
    for (name, to) in entries(&options.endpoints).into_iter().chain(hubs) {
        let refuse = |why: &str| NodeError::Options(format!("endpoints: {name}: {why}"));
        let is_partial = to.host.is_some() != to.port.is_some()
            || to.failover_host.is_some() != to.failover_port.is_some();
        if is_partial && options.allowed_hosts.contains(':') {
            return Err(refuse("allowed_hosts names ports, so give each host together with its port"));
        }
        let smtp = |host: Json, port: Option<u16>| json!({"kind": "smtp", "to": "t.to", "from": "a@b", "host": host, "port": port.unwrap_or(1)});
        let channels = [
            ("url", json!({"kind": "http", "to": "t.to", "url": to.url})),
            ("token_url", json!({"kind": "http", "url": to.token_url})),
            ("host", smtp(json!(to.host), to.port)),
            ("failover_host", smtp(json!(to.failover_host), to.failover_port)),
            (
                "brokers",
                json!({"kind": "kafka", "topic": to.topic.as_deref().unwrap_or("a"), "brokers": to.brokers}),
            ),
            ("path", json!({"kind": "file", "path": to.path})),
        ];
        for (key, channel) in channels.iter().filter(|(key, _)| !json!(to)[key].is_null()) {
            validate_channel(channel, &allowlist).map_err(|why| refuse(&format!("{key}: {why}")))?;
        }
    }
    Ok(())
}

/// Compiles a playbook with this one channel, so that an override obeys the rules of the key that it replaces.
fn validate_channel(channel: &Json, allowlist: &Allowlist) -> Result<(), String> {
    let source = json!({"tags": [{"id": "to", "type": "string"}], "offers": [{"id": "a"}], "channels": {"a": channel}});
    let files = [("endpoints.json".to_owned(), source.to_string())];
    let compiled = compiler::compile::compile(&files, &Dictionary::default()).map_err(|found| {
        let error = found.iter().find(|one| one.severity == Severity::Error);
        String::from_iter(
            error.map(|one| format!("{}; {}", one.message.trim_start_matches("channel a: "), one.fix)),
        )
    })?;
    for place in destinations(&compiled.playbook).flat_map(|(_, destination)| allowlist.places(destination)) {
        if matches!(&place, Place::Host(host, _) if host.is_empty()) {
            return Err("it needs a host and a valid port".to_owned());
        }
        allowlist.check(&place).map_err(|refusal| format!("it {refusal}"))?;
    }
    Ok(())
}

/// The overrides of the playbook, each with a name such as `channel sms`.
fn entries(endpoints: &Endpoints) -> Vec<(String, Endpoint)> {
    let mut entries = Vec::from_iter(endpoints.billing.clone().map(|to| ("billing".to_owned(), to)));
    for (noun, all) in
        [("channel", &endpoints.channels), ("feed", &endpoints.feeds), ("source", &endpoints.sources)]
    {
        entries.extend(all.iter().map(|(id, to)| (format!("{noun} {id}"), to.clone())));
    }
    entries
}
