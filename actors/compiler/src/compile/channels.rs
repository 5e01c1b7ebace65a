//! Compiles channels and their adapters, billing, feeds and the preferred channel.

use super::context::LookUp;
use super::orders::channels_for_orders;
use super::rule_names::ContactOrigin;
use crate::source::{Channel as Written, Feed as WrittenFeed, Source, Text};
use crate::text::FilePosition;
use playbook::TagKind;
use playbook::base::case_folding::is_same_name;
use playbook::base::limits::CONTACT_TTL_MS;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::base::value::Name;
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

/// Default timeout per attempt. Gateways that queue respond in under a second.
const TIMEOUT_MS: i64 = 10_000;
/// Maximum timeout per attempt.
const TIMEOUT_MS_MAX: i64 = MINUTE_MS;
/// Default number of concurrent attempts.
const IN_FLIGHT: i64 = 8;
/// One socket each.
const IN_FLIGHT_MAX: i64 = 1_024;
/// The same for files and Kafka, where an attempt occupies a thread.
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
const RETRY_MOST_MS: i64 = 15 * MINUTE_MS;
/// A feed's initial retry delay. It is short because a failed fact blocks all later ones.
const FEED_RETRY_FIRST_MS: i64 = 1_000;
/// A feed's maximum retry delay, which bounds how long a recovered receiver waits.
const FEED_RETRY_MOST_MS: i64 = MINUTE_MS;
/// How long a fact waits for others to share its Parquet file, unless the feed says otherwise.
const PARQUET_EVERY_MS: i64 = 30_000;
/// Below the 15 minutes from which a feed counts as behind.
const PARQUET_EVERY_MS_MAX: i64 = 10 * MINUTE_MS;
/// Each feed reads the log for itself.
const FEEDS_MAX: usize = 32;

playbook::word_enum! {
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
/// A Parquet feed has a path, as a file has.
const FEED_KINDS: [(&str, Kind); 4] =
    [("webhook", Kind::Webhook), ("file", Kind::File), ("kafka", Kind::Kafka), ("parquet", Kind::File)];
/// Kafka's limit on topic names.
const TOPIC_CHARS_MAX: usize = 249;

pub fn channels(source: &Source, look_up: &mut LookUp<'_>) -> BTreeMap<Name, Channel> {
    let mut channels = BTreeMap::new();
    let for_orders = channels_for_orders(source);
    for (name, written) in &source.channels {
        let about = format!("channel {name}");
        if name == PREFERRED {
            let fix = "give it another name: this one is reserved for the customer's preferred channel";
            look_up.error(written.kind.at, format!("{about} has a reserved name"), fix);
        }
        if name == BILLING && source.billing.is_some() {
            let fix = "give it another name: this one is reserved for billing";
            look_up.error(written.kind.at, format!("{about} has a reserved name"), fix);
        }
        let Some(kind) = look_up.word(&written.kind, &about, &Kind::NAMES) else { continue };
        if written.http.is_some() && kind != Kind::Http {
            let what = format!("{about} has keys that belong to kind http");
            look_up.error(written.kind.at, what, "write kind: http, or remove them");
        }
        // A channel can send its secret, and these names lead to the secrets of others.
        let first_word = name.split(|letter: char| !letter.is_ascii_alphanumeric()).next();
        let begins_with = |word: &str| first_word.is_some_and(|first| first.eq_ignore_ascii_case(word));
        if matches!(kind, Kind::Http | Kind::Smpp | Kind::Smtp)
            && (name.eq_ignore_ascii_case(BILLING) || begins_with("feed") || begins_with("source"))
        {
            let fix = "choose a name that is not billing, and whose first word is not feed or source";
            look_up.error(written.kind.at, format!("{about} has a reserved name"), fix);
        }
        let reach = reach(kind, written, &about, look_up);
        let sms = sms_alphabet(name, written, reach.as_ref(), look_up);
        let adapter = reach.map(|reach| adapter(kind, reach, written, &about, look_up));
        let provider = written.provider.as_ref().map(|text| Name::from(text.value.as_str()));
        let inbound_only = kind == Kind::Inbound;
        let orders_only = for_orders.iter().any(|one| is_same_name(one, name));
        let to = super::addresses::address_source(written, &about, look_up);
        if inbound_only && to.is_some() {
            look_up.error(
                written.kind.at,
                format!("{about} is inbound, and sends to no address"),
                "remove to",
            );
        }
        channels
            .insert(name.as_str().into(), Channel { inbound_only, orders_only, provider, to, sms, adapter });
    }
    super::protocols::check(source, &channels, look_up);
    channels
}

fn sms_alphabet(
    name: &str,
    written: &Written,
    reach: Option<&Destination>,
    look_up: &mut LookUp<'_>,
) -> Option<Alphabet> {
    let flag = written.sms.as_ref();
    let alphabet = match reach {
        Some(Destination::Smpp(smpp)) => Some(smpp.account.alphabet),
        Some(Destination::Smtp(_)) => None,
        _ => flag.map_or_else(|| is_named_sms(name), |flag| flag.value).then_some(Alphabet::Gsm),
    };
    if let Some(flag) = flag.filter(|flag| flag.value != alphabet.is_some()) {
        let what = format!("channel {name}: sms contradicts kind {}", written.kind.value);
        look_up.error(flag.at, what, "remove sms");
    }
    alphabet
}

/// The adapter that sends billing events.
pub fn billing(source: &Source, look_up: &mut LookUp<'_>) -> Option<Adapter> {
    let written = source.billing.as_ref()?;
    let kind = look_up.word(&written.kind, BILLING, &Kind::NAMES[1..4])?;
    // Billing events never expire, and no provider limit applies to them.
    for (key, text) in [("give_up_after", &written.give_up_after), ("provider", &written.provider)] {
        if let Some(text) = text {
            look_up.error(text.at, format!("{BILLING} has no {key}"), "remove it");
        }
    }
    if let Some(cost) = &written.cost {
        look_up.error(cost.at, format!("{BILLING} has no cost"), "remove it");
    }
    let reach = reach(kind, written, BILLING, look_up)?;
    Some(adapter(kind, reach, written, BILLING, look_up))
}

/// Compiles the section `feeds`.
pub fn feeds(source: &Source, look_up: &mut LookUp<'_>) -> Vec<Feed> {
    look_up.unique(source.feeds.iter().map(|one| &one.id), "feed");
    if let Some(one) = source.feeds.get(FEEDS_MAX) {
        let what = format!("the playbook has {} feeds", source.feeds.len());
        look_up.error(
            one.id.at,
            what,
            format!("use at most {FEEDS_MAX}: several systems can read one topic"),
        );
    }
    source.feeds.iter().filter_map(|written| feed(written, look_up)).collect()
}

fn feed(written: &WrittenFeed, look_up: &mut LookUp<'_>) -> Option<Feed> {
    let about = format!("feed {}", written.id.value);
    let kinds = FACT_KINDS.map(|kind| (kind, kind));
    let types = written.types.iter().filter_map(|one| look_up.word(one, &about, &kinds)).map(Name::from);
    let types: Vec<Name> = types.collect();
    let way = &written.way;
    let kind = look_up.word(&way.kind, &about, &FEED_KINDS)?;
    let reach = reach(kind, way, &about, look_up)?;
    let mut length = |text: &Option<Text>, default: i64| {
        text.as_ref().map_or(default, |text| look_up.duration(text, &about).unwrap_or(default))
    };
    let timeout_ms = length(&way.timeout, TIMEOUT_MS);
    let retry_first_ms = length(&way.retry_first, FEED_RETRY_FIRST_MS);
    let retry_most_ms = length(&way.retry_most, FEED_RETRY_MOST_MS.max(retry_first_ms));
    let parquet_every_ms = (way.kind.value == "parquet").then(|| length(&written.every, PARQUET_EVERY_MS));
    let at = |text: &Option<Text>| text.as_ref().map_or(way.kind.at, |text| text.at);
    if written.every.is_some() && parquet_every_ms.is_none_or(|every_ms| every_ms > PARQUET_EVERY_MS_MAX) {
        look_up.error(
            at(&written.every),
            format!("{about} has an unusable every"),
            "give at most 10m, and only with kind parquet",
        );
    }
    if timeout_ms > TIMEOUT_MS_MAX {
        look_up.error(at(&way.timeout), format!("{about}: its timeout is too long"), "give at most 60s");
    }
    if retry_most_ms < retry_first_ms {
        let what = format!("{about}: retry_most is shorter than retry_first");
        look_up.error(at(&way.retry_most), what, "give a longer one");
    }
    if retry_most_ms > HOUR_MS {
        let what = format!("{about}: retry_most is too long");
        look_up.error(at(&way.retry_most), what, "give at most 1h: all facts wait that long");
    }
    Some(Feed {
        id: written.id.value.as_str().into(),
        types,
        destination: reach,
        timeout_ms,
        retry_first_ms,
        retry_max_ms: retry_most_ms,
        is_parallel: written.parallel.as_ref().is_some_and(|flag| flag.value),
        parquet_every_ms,
    })
}

fn reach(kind: Kind, written: &Written, about: &str, look_up: &mut LookUp<'_>) -> Option<Destination> {
    match kind {
        Kind::Inbound => None,
        Kind::Webhook => url(written, about, look_up).map(|url| Destination::Webhook { url }),
        Kind::Http => {
            let channel =
                super::http_channel::compile(url(written, about, look_up)?, written, about, look_up);
            Some(Destination::Http(Arc::new(channel)))
        }
        Kind::Smpp => super::protocols::smpp(written, about, look_up),
        Kind::Smtp => super::protocols::smtp(written, about, look_up),
        Kind::File => path(written, about, look_up).map(|path| Destination::File { path }),
        Kind::Kafka => {
            let at = written.kind.at;
            let brokers = brokers(written.brokers.as_ref(), at, about, look_up);
            let topic = topic(written.topic.as_ref(), at, about, look_up);
            let tls = written
                .tls
                .as_ref()
                .map_or(Some(false), |tls| look_up.word(tls, about, &[("true", true), ("false", false)]));
            let user =
                super::sources::user(written.user.as_ref(), written.mechanism.as_ref(), about, look_up);
            Some(Destination::Kafka {
                brokers: BrokerAccess { addresses: brokers?, tls: tls?, user },
                topic: topic?,
            })
        }
    }
}

fn url(written: &Written, about: &str, look_up: &mut LookUp<'_>) -> Option<Name> {
    let Some(url) = &written.url else {
        return look_up.fail(written.kind.at, format!("{about} lacks url"), "add url");
    };
    if !url.value.starts_with("https://") && !url.value.starts_with("http://") {
        let fix = "begin with http:// or https://";
        return look_up.fail(url.at, format!("{about}: {} is not a URL", url.value), fix);
    }
    Some(url.value.as_str().into())
}

fn path(written: &Written, about: &str, look_up: &mut LookUp<'_>) -> Option<Name> {
    match &written.path {
        Some(path) if !path.value.is_empty() => Some(path.value.as_str().into()),
        _ => look_up.fail(written.kind.at, format!("{about} lacks path"), "add path"),
    }
}

/// Validates a broker list. `about` and `at` are the subject and position for diagnostics.
pub fn brokers(
    written: Option<&Text>,
    at: FilePosition,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<Name> {
    let Some(brokers) = written else {
        return look_up.fail(at, format!("{about} lacks brokers"), "add brokers: \"host:port\"");
    };
    for broker in brokers.value.split(',').map(str::trim) {
        let port = broker.rsplit_once(':').filter(|(host, _)| !host.is_empty()).map(|(_, port)| port);
        if port.and_then(|port| port.parse::<u16>().ok()).is_none_or(|port| port == 0) {
            let fix = "write host:port, with commas between several";
            return look_up.fail(brokers.at, format!("{about}: {broker:?} is not a broker address"), fix);
        }
    }
    Some(brokers.value.as_str().into())
}

/// Validates a topic name. `about` and `at` are the subject and position for diagnostics.
pub fn topic(
    written: Option<&Text>,
    at: FilePosition,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Option<Name> {
    let Some(topic) = written else {
        return look_up.fail(at, format!("{about} lacks topic"), "add topic");
    };
    let letter = |char: char| char.is_ascii_alphanumeric() || matches!(char, '.' | '_' | '-');
    let name = topic.value.as_str();
    if !(1..=TOPIC_CHARS_MAX).contains(&name.len()) || matches!(name, "." | "..") || !name.chars().all(letter)
    {
        let fix = format!("use up to {TOPIC_CHARS_MAX} letters, digits, full stops, underscores and hyphens");
        return look_up.fail(topic.at, format!("{about}: {name:?} is not a valid topic name"), fix);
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
    reach: Destination,
    written: &Written,
    about: &str,
    look_up: &mut LookUp<'_>,
) -> Adapter {
    let reach = match reach {
        Destination::Webhook { url } => Destination::Http(Arc::new(HttpChannel::webhook(url))),
        other => other,
    };
    let delivery = written.delivery.as_ref().and_then(|word| look_up.word(word, about, &GUARANTEES));
    if kind == Kind::Kafka && delivery == Some(DeliveryGuarantee::AtMostOnce) {
        let fix = "remove delivery: consumers deduplicate by the header idempotency-key";
        look_up.error(written.kind.at, format!("{about}: Kafka may store a record twice"), fix);
    }
    let mut length = |text: &Option<Text>, default: i64| {
        text.as_ref().map_or(default, |text| look_up.duration(text, about).unwrap_or(default))
    };
    let timeout_ms = length(&written.timeout, TIMEOUT_MS);
    let retry_first_ms = length(&written.retry_first, RETRY_FIRST_MS.max(2 * timeout_ms));
    let retry_most_ms = length(&written.retry_most, RETRY_MOST_MS.max(retry_first_ms));
    let give_up_after_ms = length(&written.give_up_after, CONTACT_TTL_MS);
    let at = |text: &Option<Text>| text.as_ref().map_or(written.kind.at, |text| text.at);
    let mut wrong =
        |at: FilePosition, what: &str, fix: &str| look_up.error(at, format!("{about}: {what}"), fix);
    if timeout_ms > TIMEOUT_MS_MAX {
        wrong(at(&written.timeout), "its timeout is too long", "give at most 60s");
    }
    if retry_first_ms < 2 * timeout_ms {
        let fix = "give at least twice the timeout: an attempt has to end before the next begins";
        wrong(at(&written.retry_first), "retry_first is too short", fix);
    }
    if retry_most_ms < retry_first_ms {
        wrong(at(&written.retry_most), "retry_most is shorter than retry_first", "give a longer one");
    }
    if give_up_after_ms > CONTACT_TTL_MS {
        wrong(
            at(&written.give_up_after),
            "give_up_after is too long",
            "give at most 24h: contacts live that long",
        );
    }
    let in_flight = written.in_flight.as_ref().map_or(IN_FLIGHT, |number| number.value);
    let limit = if matches!(kind, Kind::File | Kind::Kafka) { BLOCKING_IN_FLIGHT_MAX } else { IN_FLIGHT_MAX };
    if !(1..=limit).contains(&in_flight) {
        let at = written.in_flight.as_ref().map_or(written.kind.at, |number| number.at);
        wrong(at, &format!("in_flight is {in_flight}"), &format!("give a number from 1 to {limit}"));
    }
    let in_flight_max = in_flight.clamp(1, limit) as usize;
    if let Some(rate) = written.rate.as_ref().filter(|rate| !(1..=RATE_MAX).contains(&rate.value)) {
        let what = format!("rate is {}", rate.value);
        wrong(rate.at, &what, &format!("give messages per second, from 1 to {RATE_MAX}"));
    }
    let rate = written.rate.as_ref().map(|rate| rate.value.clamp(1, RATE_MAX) as u32);
    if let Some(connections) = &written.connections {
        if !matches!(kind, Kind::Webhook | Kind::Http | Kind::Smtp) {
            wrong(connections.at, "connections belongs to the kinds webhook, http and smtp", "remove it");
        } else if !(1..=CONNECTIONS_MAX).contains(&connections.value) {
            let what = format!("connections is {}", connections.value);
            wrong(connections.at, &what, &format!("give a number from 1 to {CONNECTIONS_MAX}"));
        }
    }
    if let Some(share) = written.bounces_max.as_ref().filter(|share| !(0.0..=1.0).contains(&share.value)) {
        wrong(share.at, &format!("bounces_max is {}", share.value), "give a share from 0 to 1, such as 0.1");
    }
    let bounces_max = written.bounces_max.as_ref().map_or(BOUNCES_MAX, |share| share.value);
    Adapter {
        destination: Some(reach),
        timeout_ms,
        in_flight_max,
        connections_max: written.connections.as_ref().map(|it| it.value.clamp(1, CONNECTIONS_MAX) as u32),
        bounces_per_mille_max: (bounces_max * 1_000.0).round() as u32,
        rate,
        retry_first_ms,
        retry_max_ms: retry_most_ms,
        give_up_after_ms,
        delivery: delivery.unwrap_or(default_guarantee(kind)),
    }
}

/// Compiles `off_limits`, which spaces our contacts and those of external campaigns.
pub fn off_limits(source: &Source, look_up: &mut LookUp<'_>) -> Option<OffLimits> {
    let written = source.off_limits.as_ref()?;
    let about = "off_limits";
    let default = Text { value: "c.kind == 'external'".to_owned(), at: written.lasts.at };
    let text = written.matches.as_ref().unwrap_or(&default);
    let matches = look_up.rule_about(ContactOrigin::Any, text, about);
    if let Some(rule) = &matches
        && (rule.reads_tags().next().is_some()
            || rule.reads_history()
            || rule.reads_context().iter().any(|path| !STORED_CONTACT_FIELDS.contains(&&**path)))
    {
        let fix = format!("read only these contact fields: c.{}", STORED_CONTACT_FIELDS.join(", c."));
        look_up.error(
            text.at,
            format!("{about}: match reads a field that is not stored with a contact"),
            fix,
        );
    }
    let for_ms = look_up.duration(&written.lasts, about);
    let engaged_for_ms = match &written.engaged_for {
        Some(text) => look_up.duration(text, about),
        None => for_ms,
    };
    Some(OffLimits { matches: matches?, duration_ms: for_ms?, engaged_for_ms: engaged_for_ms? })
}

/// Which channel is tried first, and which next.
pub fn preferred(source: &Source, look_up: &mut LookUp<'_>) -> PreferredChannel {
    let Some(written) = &source.preferred_channel else { return PreferredChannel::default() };
    let about = "preferred_channel";
    let tag = written.tag.as_ref().and_then(|id| {
        let tag = look_up.tag(id, about)?;
        if !matches!(tag.kind, TagKind::Text | TagKind::Enum) {
            let fix = "name a tag of type string or enum";
            return look_up.fail(id.at, format!("{about}: {} can't name a channel", id.value), fix);
        }
        Some(tag.number)
    });
    let order =
        written.order.iter().filter_map(|name| look_up.channel(&name.value, name.at, about)).collect();
    PreferredChannel { tag, order }
}
