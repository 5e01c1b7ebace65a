//! Reads `channels`, the other delivery sections, and `sources`.

use super::fields::Fields;
use super::{BestHour, Channel, EventSource, Feed, OffLimits, PreferredChannel, RecordMapping, Replies};
use super::{Blocklist, Text};
use super::{http_channel, keys};
use crate::text::{DiagnosticSink, Node, NodeKind};
use std::cell::RefCell;
use std::collections::BTreeMap;

pub(super) fn channels(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> BTreeMap<String, Channel> {
    let NodeKind::Map(entries) = &node.kind else {
        diagnostics.borrow_mut().error(
            node.at,
            format!("channels is {}", node.type_description()),
            "write a map: {sms: {kind: ..}}",
        );
        return BTreeMap::new();
    };
    let read_entry = |(name, node): &(String, Node)| {
        let mut fields = Fields::open(node, &format!("channel {name}"), &keys::CHANNEL, diagnostics)?;
        let (to, to_alias) = address_source(node, &mut fields);
        let delivery = fields.text("delivery");
        let found_before = fields.found_count();
        let http = http_channel::read(&mut fields);
        let has_only_auth =
            fields.found_count() == found_before + 1 && http.as_ref().is_some_and(|keys| keys.auth.is_some());
        let connections = fields.int("connections");
        let bounces_max = fields.number("bounces_max");
        let server = server(&mut fields);
        let tlvs = fields.expressions("tlvs");
        let columns = fields.texts("columns");
        let sms = fields.flag("sms");
        let footer = fields.text_or_map("footer");
        let question_gap = fields.text("question_gap");
        let mut channel = Channel {
            to,
            to_alias,
            delivery,
            connections,
            bounces_max,
            http,
            server,
            tlvs,
            sms,
            columns,
            footer,
            question_gap,
            ..channel(fields)?
        };

        if has_only_auth && channel.kind.value == "kafka" {
            channel.auth = channel.http.take().and_then(|keys| keys.auth);
        }
        Some((name.clone(), channel))
    };
    entries.iter().filter_map(read_entry).collect()
}

/// The keys of the kinds `smpp` and `smtp`, as text.
fn server(fields: &mut Fields<'_>) -> BTreeMap<String, Text> {
    let text_keys =
        ["host", "keep_alive", "validity", "receipt_ids", "alphabet", "from", "reply_to", "return_path"];
    let mut settings = text_keys.map(|key| (key, fields.text(key))).to_vec();
    settings.extend(
        ["failover_host", "bind", "concatenation", "part_receipts", "layout"]
            .map(|key| (key, fields.text(key))),
    );
    let statuses = fields.texts("permanent_statuses").into_iter();
    let joined =
        statuses.reduce(|all, next| Text { value: format!("{}, {}", all.value, next.value), at: all.at });
    settings.push(("permanent_statuses", joined));
    settings.extend(
        ["system_id", "system_type", "sender", "service_type"].map(|key| (key, fields.expression(key))),
    );
    for key in
        ["port", "binds", "failover_port", "source_ton", "source_npi", "destination_ton", "destination_npi"]
    {
        settings.push((
            key,
            fields.int(key).map(|number| Text { value: number.value.to_string(), at: number.at }),
        ));
    }
    settings.into_iter().filter_map(|(key, text)| Some((key.to_owned(), text?))).collect()
}

/// A channel's `to`: a tag, or a kind of alias.
fn address_source(channel: &Node, fields: &mut Fields<'_>) -> (Option<Text>, Option<Text>) {
    let is_map = |(key, node): &(String, Node)| key == "to" && matches!(node.kind, NodeKind::Map(_));
    if !matches!(&channel.kind, NodeKind::Map(entries) if entries.iter().any(is_map)) {
        return (fields.text("to"), None);
    }
    let Some(mut inner) = fields.inner("to") else { return (None, None) };
    let alias = inner.text("alias");
    inner.close();
    (None, alias)
}

pub(super) fn blocklist(fields: &mut Fields<'_>) -> Option<Blocklist> {
    let id = fields.id("id", "blocklist");
    let kind = fields.text("kind");
    let country = fields.text("country");
    let channels = fields.texts("channels");
    let purposes = fields.texts("purposes");
    let max_age = fields.text("max_age");
    Some(Blocklist { id: id?, kind: kind?, country, channels, purposes, max_age })
}

/// The section `purposes`.
pub(super) fn default_bases(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> BTreeMap<String, Text> {
    let NodeKind::Map(entries) = &node.kind else {
        let fix = "write a map: {marketing: {default_basis: legitimate_interest}}";
        diagnostics.borrow_mut().error(node.at, format!("purposes is {}", node.type_description()), fix);
        return BTreeMap::new();
    };
    let basis = |(purpose, node): &(String, Node)| {
        let mut fields = Fields::open(node, &format!("purpose {purpose}"), &keys::PURPOSE, diagnostics)?;
        let basis = fields.text("default_basis");
        fields.close();
        Some((purpose.clone(), basis?))
    };
    entries.iter().filter_map(basis).collect()
}

pub(super) fn billing(mut fields: Fields<'_>) -> Option<Channel> {
    let auth = http_channel::auth(&mut fields);
    Some(Channel { auth, ..channel(fields)? })
}

/// Reads the keys that `channels` and `billing` share.
fn channel(mut fields: Fields<'_>) -> Option<Channel> {
    let transport = read_transport(&mut fields);
    let provider = fields.text("provider");
    let in_flight = fields.int("in_flight");
    let rate = fields.int("rate");
    let give_up_after = fields.text("give_up_after");
    let cost = fields.number("cost");
    fields.close();
    Some(Channel { provider, in_flight, give_up_after, rate, cost, ..transport? })
}

/// One of `feeds`. It sends in order and never gives up, so it lacks some keys of a channel.
pub(super) fn feed(fields: &mut Fields<'_>) -> Option<Feed> {
    let id = fields.id("id", "feed");
    let types = fields.texts("types");
    let transport = read_transport(fields);
    let parallel = fields.flag("parallel");
    let every = fields.text("every");
    let auth = http_channel::auth(fields);
    Some(Feed { id: id?, types, way: Channel { auth, ..transport? }, parallel, every })
}

/// Reads the destination, timeout and retry keys that channels and feeds share.
fn read_transport(fields: &mut Fields<'_>) -> Option<Channel> {
    let kind = fields.text("kind");
    let url = fields.text("url");
    let path = fields.text("path");
    let brokers = fields.text("brokers");
    let topic = fields.text("topic");
    let tls = fields.expression("tls");
    let user = fields.text("user");
    let mechanism = fields.text("mechanism");
    let timeout = fields.text("timeout");
    let retry_first = fields.text("retry_first");
    let retry_most = fields.text("retry_most");
    Some(Channel {
        kind: kind?,
        url,
        path,
        brokers,
        topic,
        tls,
        user,
        mechanism,
        timeout,
        retry_first,
        retry_most,
        ..Channel::default()
    })
}

pub(super) fn event_source(fields: &mut Fields<'_>) -> Option<EventSource> {
    let id = fields.id("id", "source");
    let kind = fields.text("kind");
    let [brokers, topic, group, dead_letter, user, mechanism] =
        ["brokers", "topic", "group", "dead_letter", "user", "mechanism"].map(|key| fields.text(key));
    let tls = fields.flag("tls");
    let auth = http_channel::auth(fields);
    let mapping = fields.inner("mapping").map(record_mapping);
    let [unknown_subjects, rows, schema_registry] =
        ["unknown_subjects", "rows", "schema_registry"].map(|key| fields.text(key));
    let when = fields.expression("when");
    let skip_lines =
        fields.int("skip_lines").map(|count| Text { value: count.value.to_string(), at: count.at });
    let folder = ["path", "pattern", "node", "settle", "marker", "trailer", "alert_after"]
        .map(|key| (key, fields.text(key)))
        .into_iter()
        .chain([("skip_lines", skip_lines)])
        .filter_map(|(key, text)| Some((key.to_owned(), text?)))
        .collect();
    let id = id?;
    let kind = kind?;
    Some(EventSource {
        id,
        kind,
        brokers,
        topic,
        group,
        mapping,
        dead_letter,
        user,
        mechanism,
        tls,
        folder,
        unknown_subjects,
        rows,
        when,
        schema_registry,
        auth,
    })
}

fn record_mapping(mut fields: Fields<'_>) -> RecordMapping {
    let kind = fields.text("type");
    let types = fields.expressions("types");
    let [customer, id, time, source] = ["customer", "id", "time", "source"].map(|key| fields.text(key));
    let data = fields.value("data");
    let table = [
        "columns",
        "when",
        "constants",
        "header",
        "names",
        "zone",
        "separator",
        "encoding",
        "decimal",
        "dates",
        "yes",
        "no",
    ]
    .into_iter()
    .filter_map(|key| Some((key.to_owned(), fields.value(key)?)))
    .collect();
    fields.close();
    RecordMapping { kind, types, customer, id, time, source, data, table }
}

pub(super) fn replies(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> BTreeMap<String, Replies> {
    let NodeKind::Map(entries) = &node.kind else {
        let fix = "write a map of languages: {en: {stop: [..], start: [..], yes: [..], no: [..]}}";
        diagnostics.borrow_mut().error(node.at, format!("replies is {}", node.type_description()), fix);
        return BTreeMap::new();
    };
    let read_entry = |(language, node): &(String, Node)| {
        let mut fields = Fields::open(node, &format!("replies, {language}"), &keys::REPLIES, diagnostics)?;
        let [stop, start, yes, no] = ["stop", "start", "yes", "no"].map(|key| fields.texts(key));
        let refused = fields.text("refused");
        fields.close();
        Some((language.clone(), Replies { stop, yes, no, start, refused }))
    };
    entries.iter().filter_map(read_entry).collect()
}

pub(super) fn best_hour(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<BestHour> {
    let mut fields = Fields::section(node, "best_hour", diagnostics)?;
    let matches = fields.expression("match");
    let looks_min = fields.int("looks_min");
    let within = fields.text("within");
    let otherwise = fields.int("otherwise");
    fields.close();
    Some(BestHour { matches: matches?, looks_min, within, otherwise })
}

pub(super) fn off_limits(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<OffLimits> {
    let mut fields = Fields::section(node, "off_limits", diagnostics)?;
    let matches = fields.expression("match");
    let lasts = fields.text("for");
    let engaged_for = fields.text("engaged_for");
    fields.close();
    Some(OffLimits { matches, lasts: lasts?, engaged_for })
}

pub(super) fn preferred_channel(mut fields: Fields<'_>) -> PreferredChannel {
    let tag = fields.text("tag");
    let order = fields.texts("order");
    fields.close();
    PreferredChannel { tag, order }
}
