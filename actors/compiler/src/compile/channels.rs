//! Compiles channels and their adapters, billing, feeds and the preferred channel.

use super::context::CompileContext;
use super::orders::channels_for_orders;
use super::rule_names::ContactOrigin;
use crate::source::{Channel as Raw, Feed as RawFeed, Source, Text};
use crate::text::FilePosition;
use playbook::TagKind;
use playbook::base::case_folding::is_same_name;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::base::value::Name;
use playbook::base::version::ClusterVersion;
use playbook::channels::{
    Adapter, BILLING, Channel, DeliveryGuarantee, Destination, PREFERRED, PreferredChannel,
};
use playbook::contact_rules::OffLimits;
use playbook::feeds::{FACT_KINDS, Feed};
use playbook::fields::STORED_CONTACT_FIELDS;
use playbook::http_channel::HttpChannel;
use playbook::protocols::Alphabet;
use playbook::sources::BrokerAccess;
use playbook::text_message::is_named_sms;
use std::collections::BTreeMap;
use std::sync::Arc;
use url::Url;

/// Default timeout per attempt. Gateways that queue respond in under a second.
const TIMEOUT_MS: i64 = 10_000;
/// Maximum timeout per attempt.
const TIMEOUT_MS_MAX: i64 = MINUTE_MS;
/// Default number of concurrent attempts.
const IN_FLIGHT: i64 = 8;
/// Each concurrent attempt uses a socket.
const IN_FLIGHT_MAX: i64 = 1_024;
/// The maximum for files and Kafka, where each attempt occupies a thread.
const BLOCKING_IN_FLIGHT_MAX: i64 = 64;
/// Highest configurable rate limit, in messages per second.
const RATE_MAX: i64 = 100_000;
/// Highest configurable number of a cluster's connections.
const CONNECTIONS_MAX: i64 = 100_000;
/// Default share of hard bounces that pauses a channel. It is meant to catch a broken setup, not an old list.
const BOUNCES_MAX: f64 = 0.3;
/// Default initial retry delay.
const RETRY_FIRST_MS: i64 = 30_000;
/// Default maximum retry delay.
const RETRY_MAX_MS: i64 = 15 * MINUTE_MS;
/// Leaves time for several questions within the 24 hours that a message may wait.
const QUESTION_GAP_MS_MAX: i64 = 6 * HOUR_MS;
/// A feed's initial retry delay. It is short because a failed fact blocks all later ones.
const FEED_RETRY_FIRST_MS: i64 = 1_000;
/// A feed's maximum retry delay, which bounds how long a recovered receiver waits.
const FEED_RETRY_MAX_MS: i64 = MINUTE_MS;
/// Default interval over which facts are batched into one Parquet file.
const PARQUET_EVERY_MS: i64 = 30_000;
/// Below the 15 minutes from which a feed counts as behind.
const PARQUET_EVERY_MS_MAX: i64 = 10 * MINUTE_MS;
/// Limited because each feed reads the log separately.
const FEEDS_MAX: usize = 32;

playbook::string_enum! {
    #[derive(Clone, Copy, PartialEq)]
    enum Kind {
        Inbound = "inbound",
        Webhook = "webhook",
        File = "file",
        Kafka = "kafka",
        Http = "http",
        Smpp = "smpp",
        Smtp = "smtp",
    }
}

const GUARANTEES: [(&str, DeliveryGuarantee); 2] =
    [("at_least_once", DeliveryGuarantee::AtLeastOnce), ("at_most_once", DeliveryGuarantee::AtMostOnce)];
/// A Parquet feed is configured with a path, like a file feed.
const FEED_KINDS: [(&str, Kind); 4] =
    [("webhook", Kind::Webhook), ("file", Kind::File), ("kafka", Kind::Kafka), ("parquet", Kind::File)];
/// Kafka's limit on topic names.
const TOPIC_CHARS_MAX: usize = 249;

pub fn channels(source: &Source, cx: &mut CompileContext<'_>) -> BTreeMap<Name, Channel> {
    let mut channels = BTreeMap::new();
    let order_channels = channels_for_orders(source);
    for (name, raw) in &source.channels {
        let label = cx.enter("channels", name);
        if name == PREFERRED {
            let fix = "give it another name: this one is reserved for the customer's preferred channel";
            cx.error(raw.kind.at, format!("{label} has a reserved name"), fix);
        }
        if name == BILLING && source.billing.is_some() {
            let fix = "give it another name: this one is reserved for billing";
            cx.error(raw.kind.at, format!("{label} has a reserved name"), fix);
        }
        let Some(kind) = cx.keyword(&raw.kind, &label, &Kind::NAMES) else { continue };
        if raw.http.is_some() && kind != Kind::Http {
            let message = format!("{label} has keys that belong to kind http");
            cx.error(raw.kind.at, message, "write kind: http, or remove them");
        }
        // A channel can transmit its secret, and these names would resolve to the secrets of billing, feeds or sources.
        let first_word = name.split(|ch: char| !ch.is_ascii_alphanumeric()).next();
        let begins_with = |word: &str| first_word.is_some_and(|first| first.eq_ignore_ascii_case(word));
        if (matches!(kind, Kind::Http | Kind::Smpp | Kind::Smtp) || raw.auth.is_some())
            && (name.eq_ignore_ascii_case(BILLING) || begins_with("feed") || begins_with("source"))
        {
            let fix = "choose a name that is not billing, and whose first word is not feed or source";
            cx.error(raw.kind.at, format!("{label} has a reserved name"), fix);
        }
        let destination = compile_destination(kind, raw, &label, cx);
        let sms = sms_alphabet(name, raw, destination.as_ref(), cx);
        let adapter = destination.map(|destination| adapter(kind, destination, raw, &label, cx));
        let question_gap_ms = question_gap_ms(raw, kind, &label, cx);
        let provider = raw.provider.as_ref().map(|text| Name::from(text.value.as_str()));
        let inbound_only = kind == Kind::Inbound;
        let orders_only = order_channels.iter().any(|channel| is_same_name(channel, name));
        let to = super::addresses::address_source(raw, &label, cx);
        if inbound_only && to.is_some() {
            cx.error(raw.kind.at, format!("{label} is inbound, and sends to no address"), "remove to");
        }
        let footer = super::footers::footer(raw, !inbound_only && !orders_only, &label, cx);
        channels.insert(
            name.as_str().into(),
            Channel { inbound_only, orders_only, provider, to, sms, footer, question_gap_ms, adapter },
        );
    }
    super::protocols::check(source, &channels, cx);
    channels
}

fn question_gap_ms(raw: &Raw, kind: Kind, label: &str, cx: &mut CompileContext<'_>) -> i64 {
    let Some(gap) = &raw.question_gap else { return 0 };
    if kind == Kind::Inbound {
        cx.error(gap.at, format!("{label} is inbound, and sends no questions"), "remove question_gap");
    }
    if matches!(gap.value.as_str(), "0s" | "0m" | "0h") {
        return 0;
    }

    let gap_ms = cx.duration(gap, label).unwrap_or(0);
    if gap_ms > QUESTION_GAP_MS_MAX {
        cx.error(gap.at, format!("{label}: question_gap is too long"), "give at most 6h, or use a cap");
    }
    gap_ms
}

fn sms_alphabet(
    name: &str,
    raw: &Raw,
    destination: Option<&Destination>,
    cx: &mut CompileContext<'_>,
) -> Option<Alphabet> {
    let flag = raw.sms.as_ref();
    let alphabet = match destination {
        Some(Destination::Smpp(smpp)) => Some(smpp.account.alphabet),
        Some(Destination::Smtp(_)) => None,
        _ => flag.map_or_else(|| is_named_sms(name), |flag| flag.value).then_some(Alphabet::Gsm),
    };
    if let Some(flag) = flag.filter(|flag| flag.value != alphabet.is_some()) {
        let message = format!("channel {name}: sms contradicts kind {}", raw.kind.value);
        cx.error(flag.at, message, "remove sms");
    }
    alphabet
}

/// The adapter that sends billing events.
pub fn billing(source: &Source, cx: &mut CompileContext<'_>) -> Option<Adapter> {
    let raw = source.billing.as_ref()?;
    let kind = cx.keyword(&raw.kind, BILLING, &Kind::NAMES[1..4])?;
    // Billing events never expire, and no provider limit applies to them.
    for (key, text) in [("give_up_after", &raw.give_up_after), ("provider", &raw.provider)] {
        if let Some(text) = text {
            cx.error(text.at, format!("{BILLING} has no {key}"), "remove it");
        }
    }
    if let Some(cost) = &raw.cost {
        cx.error(cost.at, format!("{BILLING} has no cost"), "remove it");
    }
    let destination = compile_destination(kind, raw, BILLING, cx)?;
    Some(adapter(kind, destination, raw, BILLING, cx))
}

/// Compiles the section `feeds`.
pub fn feeds(source: &Source, cx: &mut CompileContext<'_>) -> Vec<Feed> {
    cx.check_unique(source.feeds.iter().map(|raw| &raw.id), "feed");
    if let Some(raw) = source.feeds.get(FEEDS_MAX) {
        let message = format!("the playbook has {} feeds", source.feeds.len());
        cx.error(raw.id.at, message, format!("use at most {FEEDS_MAX}: several systems can read one topic"));
    }
    source.feeds.iter().filter_map(|raw| feed(raw, cx)).collect()
}

fn feed(raw: &RawFeed, cx: &mut CompileContext<'_>) -> Option<Feed> {
    let label = cx.enter("feeds", &raw.id.value);
    let kinds = FACT_KINDS.map(|kind| (kind, kind));
    let types = raw.types.iter().filter_map(|kind| cx.keyword(kind, &label, &kinds)).map(Name::from);
    let types: Vec<Name> = types.collect();
    for kind in raw.types.iter().filter(|kind| ["stage", "reservation"].contains(&&*kind.value)) {
        cx.require_version(kind.at, &format!("the type {}", kind.value), ClusterVersion::V7);
    }
    let transport = &raw.way;
    let kind = cx.keyword(&transport.kind, &label, &FEED_KINDS)?;
    let destination = compile_destination(kind, transport, &label, cx)?;
    let mut duration_or = |text: &Option<Text>, default: i64| {
        text.as_ref().map_or(default, |text| cx.duration(text, &label).unwrap_or(default))
    };
    let timeout_ms = duration_or(&transport.timeout, TIMEOUT_MS);
    let retry_first_ms = duration_or(&transport.retry_first, FEED_RETRY_FIRST_MS);
    let retry_max_ms = duration_or(&transport.retry_most, FEED_RETRY_MAX_MS.max(retry_first_ms));
    let parquet_every_ms =
        (transport.kind.value == "parquet").then(|| duration_or(&raw.every, PARQUET_EVERY_MS));
    let at = |text: &Option<Text>| text.as_ref().map_or(transport.kind.at, |text| text.at);
    if raw.every.is_some() && parquet_every_ms.is_none_or(|every_ms| every_ms > PARQUET_EVERY_MS_MAX) {
        cx.error(
            at(&raw.every),
            format!("{label} has an unusable every"),
            "give at most 10m, and only with kind parquet",
        );
    }
    if timeout_ms > TIMEOUT_MS_MAX {
        cx.error(at(&transport.timeout), format!("{label}: its timeout is too long"), "give at most 60s");
    }
    if retry_max_ms < retry_first_ms {
        let message = format!("{label}: retry_most is shorter than retry_first");
        cx.error(at(&transport.retry_most), message, "give a longer one");
    }
    if retry_max_ms > HOUR_MS {
        let message = format!("{label}: retry_most is too long");
        cx.error(at(&transport.retry_most), message, "give at most 1h: all facts wait that long");
    }
    Some(Feed {
        id: raw.id.value.as_str().into(),
        types,
        destination,
        timeout_ms,
        retry_first_ms,
        retry_max_ms,
        is_parallel: raw.parallel.as_ref().is_some_and(|flag| flag.value),
        parquet_every_ms,
    })
}

fn compile_destination(
    kind: Kind,
    raw: &Raw,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Destination> {
    if kind != Kind::Kafka
        && let Some(auth) = &raw.auth
    {
        cx.error(auth.at, format!("{label} has auth, which belongs to kind kafka"), "remove it");
    }

    match kind {
        Kind::Inbound => None,
        Kind::Webhook => url(raw, label, cx).map(|url| Destination::Webhook { url }),
        Kind::Http => {
            let channel = super::http_channel::compile(url(raw, label, cx)?, raw, label, cx);
            Some(Destination::Http(Arc::new(channel)))
        }
        Kind::Smpp => super::protocols::smpp(raw, label, cx),
        Kind::Smtp => super::protocols::smtp(raw, label, cx),
        Kind::File => path(raw, label, cx).map(|path| Destination::File { path }),
        Kind::Kafka => {
            let at = raw.kind.at;
            let brokers = brokers(raw.brokers.as_ref(), at, label, cx);
            let topic = topic(raw.topic.as_ref(), at, label, cx);
            let tls = raw
                .tls
                .as_ref()
                .map_or(Some(false), |tls| cx.keyword(tls, label, &[("true", true), ("false", false)]));
            let login = super::sources::login(
                raw.user.as_ref(),
                raw.mechanism.as_ref(),
                raw.auth.as_ref(),
                label,
                cx,
            );
            Some(Destination::Kafka {
                brokers: BrokerAccess { addresses: brokers?, tls: tls?, login },
                topic: topic?,
            })
        }
    }
}

fn url(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    let Some(url) = &raw.url else {
        return cx.fail(raw.kind.at, format!("{label} lacks url"), "add url");
    };
    if !url.value.starts_with("https://") && !url.value.starts_with("http://") {
        let fix = "begin with http:// or https://";
        return cx.fail(url.at, format!("{label}: {} is not a URL", url.value), fix);
    }
    check_url(&url.value, url.at, &format!("{label}: url"), cx);
    Some(url.value.as_str().into())
}

/// Checks the host and the port. The message omits the URL, which may contain a secret.
pub(super) fn check_url(text: &str, at: FilePosition, label: &str, cx: &mut CompileContext<'_>) {
    // Without the path, whose first segment the parser would take for a missing host.
    let origin = text.split('/').take(3).collect::<Vec<_>>().join("/");
    if let Err(error) = Url::parse(&origin)
        && !origin.contains("{{")
    {
        let fix = "write it as https://HOST/PATH or https://HOST:PORT/PATH".to_owned();
        cx.error_unless_stored("invalid_url", at, format!("{label} is not valid: {error}"), fix);
    }
}

fn path(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    match &raw.path {
        Some(path) if !path.value.is_empty() => Some(local_path(path, label, cx)),
        _ => cx.fail(raw.kind.at, format!("{label} lacks path"), "add path"),
    }
}

/// Reports a URL, which the node would take for a directory such as `s3:`.
pub fn local_path(path: &Text, label: &str, cx: &mut CompileContext<'_>) -> Name {
    if path.value.contains("://") {
        let message = format!("{label}: path {} is a URL, but a node only uses local files", path.value);
        let fix =
            "give a local path, and transfer the files with rclone, as in docs/how-to/query-with-sql.md";
        cx.error_unless_stored("url_as_path", path.at, message, fix.to_owned());
    }
    path.value.as_str().into()
}

/// Validates a broker list. `label` and `at` are the subject and position for diagnostics.
pub fn brokers(
    raw: Option<&Text>,
    at: FilePosition,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Name> {
    let Some(brokers) = raw else {
        return cx.fail(at, format!("{label} lacks brokers"), "add brokers: \"host:port\"");
    };
    for broker in brokers.value.split(',').map(str::trim) {
        let port = broker.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port);
        if port.and_then(|port| port.parse::<u16>().ok()).is_none_or(|port| port == 0) {
            let fix = "write host:port, with commas between several";
            return cx.fail(brokers.at, format!("{label}: {broker:?} is not a broker address"), fix);
        }
    }
    Some(brokers.value.as_str().into())
}

/// Validates a topic name. `label` and `at` are the subject and position for diagnostics.
pub fn topic(raw: Option<&Text>, at: FilePosition, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    let Some(topic) = raw else {
        return cx.fail(at, format!("{label} lacks topic"), "add topic");
    };
    let is_allowed = |char: char| char.is_ascii_alphanumeric() || matches!(char, '.' | '_' | '-');
    let name = topic.value.as_str();
    if !(1..=TOPIC_CHARS_MAX).contains(&name.len())
        || matches!(name, "." | "..")
        || !name.chars().all(is_allowed)
    {
        let fix = format!("use up to {TOPIC_CHARS_MAX} letters, digits, full stops, underscores and hyphens");
        return cx.fail(topic.at, format!("{label}: {name:?} is not a valid topic name"), fix);
    }
    Some(name.into())
}

fn default_guarantee(kind: Kind) -> DeliveryGuarantee {
    match kind {
        Kind::Inbound | Kind::Webhook | Kind::File | Kind::Kafka | Kind::Http => {
            DeliveryGuarantee::AtLeastOnce
        }
        // Neither an SMSC nor a relay deduplicates.
        Kind::Smpp | Kind::Smtp => DeliveryGuarantee::AtMostOnce,
    }
}

fn adapter(
    kind: Kind,
    destination: Destination,
    raw: &Raw,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Adapter {
    let destination = match destination {
        Destination::Webhook { url } => Destination::Http(Arc::new(HttpChannel::webhook(url))),
        other => other,
    };

    let delivery = raw.delivery.as_ref().and_then(|text| cx.keyword(text, label, &GUARANTEES));
    if kind == Kind::Kafka && delivery == Some(DeliveryGuarantee::AtMostOnce) {
        let fix = "remove delivery: consumers deduplicate by the header idempotency-key";
        cx.error(raw.kind.at, format!("{label}: Kafka may store a record twice"), fix);
    }

    // The retry defaults follow the values before them, so that a longer timeout alone is valid.
    let mut duration_or = |text: &Option<Text>, default: i64| {
        text.as_ref().map_or(default, |text| cx.duration(text, label).unwrap_or(default))
    };
    let timeout_ms = duration_or(&raw.timeout, TIMEOUT_MS);
    let retry_first_ms = duration_or(&raw.retry_first, RETRY_FIRST_MS.max(2 * timeout_ms));
    let retry_max_ms = duration_or(&raw.retry_most, RETRY_MAX_MS.max(retry_first_ms));
    let give_up_after_ms = duration_or(&raw.give_up_after, CONTACT_TTL_MS);
    let validity = raw.server.get("validity").filter(|text| kind != Kind::Smpp || text.value != "none");
    let validity_ms = duration_or(&validity.cloned(), CONTACT_TTL_MS);

    let at = |text: &Option<Text>| text.as_ref().map_or(raw.kind.at, |text| text.at);
    let mut report_error =
        |at: FilePosition, message: &str, fix: &str| cx.error(at, format!("{label}: {message}"), fix);
    if timeout_ms > TIMEOUT_MS_MAX {
        report_error(at(&raw.timeout), "its timeout is too long", "give at most 60s");
    }
    if retry_first_ms < 2 * timeout_ms {
        let fix = "give at least twice the timeout: an attempt has to end before the next begins";
        report_error(at(&raw.retry_first), "retry_first is too short", fix);
    }
    if retry_max_ms < retry_first_ms {
        report_error(at(&raw.retry_most), "retry_most is shorter than retry_first", "give a longer one");
    }
    if !(1_000..=CONTACT_TTL_MS).contains(&validity_ms) {
        let text = validity.map_or("", |text| &text.value);
        report_error(at(&validity.cloned()), &format!("validity is {text}"), "give 1s to 24h");
    }
    if give_up_after_ms > CONTACT_TTL_MS {
        report_error(
            at(&raw.give_up_after),
            "give_up_after is too long",
            "give at most 24h: contacts live that long",
        );
    }

    let in_flight = raw.in_flight.as_ref().map_or(IN_FLIGHT, |number| number.value);
    let limit = if matches!(kind, Kind::File | Kind::Kafka) { BLOCKING_IN_FLIGHT_MAX } else { IN_FLIGHT_MAX };
    if !(1..=limit).contains(&in_flight) {
        let at = raw.in_flight.as_ref().map_or(raw.kind.at, |number| number.at);
        report_error(at, &format!("in_flight is {in_flight}"), &format!("give a number from 1 to {limit}"));
    }
    let in_flight_max = in_flight.clamp(1, limit) as usize;

    if let Some(rate) = raw.rate.as_ref().filter(|rate| !(1..=RATE_MAX).contains(&rate.value)) {
        let message = format!("rate is {}", rate.value);
        report_error(rate.at, &message, &format!("give messages per second, from 1 to {RATE_MAX}"));
    }
    let rate = raw.rate.as_ref().map(|rate| rate.value.clamp(1, RATE_MAX) as u32);

    if let Some(connections) = &raw.connections {
        if !matches!(kind, Kind::Webhook | Kind::Http | Kind::Smtp) {
            report_error(
                connections.at,
                "connections belongs to the kinds webhook, http and smtp",
                "remove it",
            );
        } else if !(1..=CONNECTIONS_MAX).contains(&connections.value) {
            let message = format!("connections is {}", connections.value);
            report_error(connections.at, &message, &format!("give a number from 1 to {CONNECTIONS_MAX}"));
        }
    }

    if let Some(share) = raw.bounces_max.as_ref().filter(|share| !(0.0..=1.0).contains(&share.value)) {
        report_error(
            share.at,
            &format!("bounces_max is {}", share.value),
            "give a share from 0 to 1, such as 0.1",
        );
    }
    let bounces_max = raw.bounces_max.as_ref().map_or(BOUNCES_MAX, |share| share.value);

    Adapter {
        csv_columns: super::csv_columns::compile(raw, label, cx),
        destination: Some(destination),
        timeout_ms,
        in_flight_max,
        connections_max: raw.connections.as_ref().map(|count| count.value.clamp(1, CONNECTIONS_MAX) as u32),
        bounces_per_mille_max: (bounces_max * 1_000.0).round() as u32,
        rate,
        retry_first_ms,
        retry_max_ms,
        give_up_after_ms,
        validity_ms,
        delivery: delivery.unwrap_or(default_guarantee(kind)),
    }
}

/// Compiles `off_limits`, which spaces our contacts and those of external campaigns.
pub fn off_limits(source: &Source, cx: &mut CompileContext<'_>) -> Option<OffLimits> {
    let raw = source.off_limits.as_ref()?;
    let label = "off_limits";
    let default = Text { value: "c.kind == 'external'".to_owned(), at: raw.lasts.at };
    let text = raw.matches.as_ref().unwrap_or(&default);
    let matches = cx.rule_for_origin(ContactOrigin::Any, text, label);
    if let Some(rule) = &matches
        && (rule.reads_tags().next().is_some()
            || rule.reads_history()
            || rule.reads_context().iter().any(|path| !STORED_CONTACT_FIELDS.contains(&&**path)))
    {
        let fix = format!("read only these contact fields: c.{}", STORED_CONTACT_FIELDS.join(", c."));
        cx.error(text.at, format!("{label}: match reads a field that is not stored with a contact"), fix);
    }
    let duration_ms = cx.duration(&raw.lasts, label);
    let engaged_for_ms = match &raw.engaged_for {
        Some(text) => cx.duration(text, label),
        None => duration_ms,
    };
    Some(OffLimits { matches: matches?, duration_ms: duration_ms?, engaged_for_ms: engaged_for_ms? })
}

/// Compiles `preferred_channel`, the order in which channels are tried.
pub fn preferred(source: &Source, cx: &mut CompileContext<'_>) -> PreferredChannel {
    let Some(raw) = &source.preferred_channel else { return PreferredChannel::default() };
    let label = "preferred_channel";
    let tag = raw.tag.as_ref().and_then(|id| {
        let tag = cx.tag(id, label)?;
        if !matches!(tag.kind, TagKind::Text | TagKind::Enum) {
            let fix = "name a tag of type string or enum";
            return cx.fail(id.at, format!("{label}: {} can't name a channel", id.value), fix);
        }
        Some(tag.number)
    });
    let order = raw.order.iter().filter_map(|name| cx.channel(&name.value, name.at, label)).collect();
    PreferredChannel { tag, order }
}
