//! Rejects a playbook that needs a feature missing from this build, such as Kafka.

use crate::PlaybookError;
use node_outbound::{kafka, parquet};
use playbook::channels::BILLING;
use playbook::{Adapter, Destination, EventSource, Name, Playbook};

/// Refuses a playbook whose messages this build can't send, or whose sources it can't read.
pub(crate) fn check_build(playbook: &Playbook) -> Result<(), PlaybookError> {
    if let Some(message) = playbook
        .sources
        .iter()
        .find_map(missing_source_feature)
        .or_else(|| missing_destination_feature(playbook))
    {
        return Err(PlaybookError::SourceNotBuilt(message));
    }
    let kafka_channels = kafka_channels(playbook);
    if kafka::BUILT || kafka_channels.is_empty() {
        Ok(())
    } else {
        Err(PlaybookError::NotBuilt(kafka_channels))
    }
}

/// Describes the missing build feature that a source needs, if any.
fn missing_source_feature(source: &EventSource) -> Option<String> {
    let id = &source.id;
    match (kafka::BUILT, kafka::TLS_BUILT || !source.brokers.needs_openssl()) {
        (false, _) => Some(format!("source {id} reads from Kafka; {}", kafka::NOT_BUILT_MESSAGE)),
        (true, false) => {
            Some(format!("source {id} has tls, auth or a SCRAM mechanism; {}", kafka::TLS_NOT_BUILT_MESSAGE))
        }
        (true, true) => None,
    }
}

/// Describes the missing build feature that a Parquet feed or a Kafka destination with TLS needs, if any.
fn missing_destination_feature(playbook: &Playbook) -> Option<String> {
    if let Some(feed) = playbook.feeds.iter().find(|feed| !parquet::BUILT && feed.parquet_every_ms.is_some())
    {
        return Some(format!("feed {} writes Parquet; {}", feed.id, parquet::NOT_BUILT_MESSAGE));
    }
    let lacks_tls = |destination: &Destination| matches!(destination, Destination::Kafka { brokers, .. } if brokers.needs_openssl() && !kafka::TLS_BUILT);
    let (name, _) = crate::versions::destinations::destinations(playbook)
        .find(|(_, destination)| lacks_tls(destination))?;
    Some(format!("{name} has tls, auth or a SCRAM mechanism; {}", kafka::TLS_NOT_BUILT_MESSAGE))
}

/// The channels, including billing, and the feeds that send to Kafka.
fn kafka_channels(playbook: &Playbook) -> Vec<Name> {
    let channels = playbook.channels.keys().map(Name::clone).chain([Name::from(BILLING)]);
    let to_kafka = |adapter: &Adapter| matches!(adapter.destination, Some(Destination::Kafka { .. }));
    let channels = channels.filter(|name| playbook.adapter(name).is_some_and(to_kafka));
    let feeds = playbook.feeds.iter().filter(|feed| matches!(feed.destination, Destination::Kafka { .. }));
    channels.chain(feeds.map(|feed| format!("feed {}", feed.id).into())).collect()
}

pub(crate) fn describe_senders(channels: &[Name]) -> String {
    match channels {
        [channel] => format!("{channel} sends"),
        several => format!("{} send", several.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_playbook_requires_a_build_with_kafka() {
        let text = "
tenant: {zone: UTC, currency: EUR}
kpi: {active: clv}
tags: [{id: age, type: int}]
offers: [{id: more-data, purpose: marketing, value: {clv: \"240\"}, channels: [sms], content: {sms: {text: More}}}]
channels:
  sms: {kind: kafka, brokers: \"127.0.0.1:9092\", topic: sms}
  push: {kind: webhook, url: \"http://127.0.0.1:9090/push\"}
billing: {kind: kafka, brokers: \"127.0.0.1:9092\", topic: plans}
feeds: [{id: dwh, kind: kafka, brokers: \"127.0.0.1:9092\", topic: facts}, {id: kept, kind: file, path: kept.ndjson}]
";
        let files = vec![("all.yaml".to_owned(), text.to_owned())];
        let playbook = compiler::compile::compile(&files, &playbook::Dictionary::default()).unwrap().playbook;
        match (kafka::BUILT, check_build(&playbook)) {
            (true, Ok(())) => {
                let expected = ["sms", BILLING, "feed dwh"].map(Name::from);
                assert_eq!(kafka_channels(&playbook), expected);
            }
            (false, Err(error)) => {
                let error = error.to_string();
                assert!(
                    error.contains("sms, billing, feed dwh send to Kafka")
                        && error.contains("--features kafka"),
                    "{error}"
                );
            }
            (built, result) => panic!("built for Kafka: {built}, accepted: {}", result.is_ok()),
        }
    }
}
