//! Compiles Kafka sources, and the keys that they share with folders.

use super::channels::{brokers, topic};
use super::context::CompileContext;
use crate::source::http_channel::TextMap;
use crate::source::{EventSource as Raw, RecordMapping as RawMapping, Source, Text};
use crate::text::{FilePosition, nearest};
use playbook::Destination;
use playbook::base::value::{Name, Value};
use playbook::http_channel::Auth;
use playbook::sources::{
    BrokerAccess, BrokerLogin, BrokerUser, EventSource, Mechanism, RecordData, RecordFilter, RecordMapping,
    RecordType, RowReading, SourceRows, UnknownSubjects,
};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a consumer group name, the same as for any id.
const GROUP_BYTES_MAX: usize = 128;
/// Maximum length of a source's topic. An event without an id gets one made of topic, partition and offset, which must fit the id limit.
const TOPIC_CHARS_MAX: usize = 200;
/// The keys of a mapping that describe the text of a file.
const FILE_FORMAT_KEYS: [&str; 5] = ["header", "names", "separator", "encoding", "decimal"];

pub fn sources(source: &Source, cx: &mut CompileContext<'_>) -> Vec<EventSource> {
    cx.check_unique(source.sources.iter().map(|raw| &raw.id), "source");
    let events: BTreeSet<&str> = source.events.iter().map(|event| event.id.value.as_str()).collect();
    let mut sources: Vec<EventSource> = Vec::new();
    for raw in source.sources.iter().filter(|raw| raw.kind.value != super::folders::KIND) {
        let Some(compiled) = event_source(raw, &events, cx) else { continue };
        // Both would be members of one group and get half of the records each.
        let is_duplicate = |other: &&EventSource| {
            (&other.brokers, &other.group, &other.topic)
                == (&compiled.brokers, &compiled.group, &compiled.topic)
        };
        if let Some(other) = sources.iter().find(is_duplicate) {
            let message = format!("source {} shares topic and group with source {}", compiled.id, other.id);
            cx.error(raw.id.at, message, "keep one of them, or give one another group");
        }
        sources.push(compiled);
    }
    sources
}

fn event_source(raw: &Raw, events: &BTreeSet<&str>, cx: &mut CompileContext<'_>) -> Option<EventSource> {
    let label = cx.enter("sources", &raw.id.value);
    let at = raw.id.at;
    let kind = cx.keyword(&raw.kind, &label, &[("kafka", ()), (super::folders::KIND, ())]);
    let table_keys =
        raw.mapping.iter().flat_map(|mapping| &mapping.table).map(|(key, value)| (key, value.at));
    let table_keys = table_keys.filter(|(key, _)| FILE_FORMAT_KEYS.contains(&key.as_str()));
    for (key, at) in raw.folder.iter().map(|(key, text)| (key, text.at)).chain(table_keys) {
        cx.error(at, format!("{label}: only a folder has {key}"), "remove it, or write kind: folder");
    }
    let addresses = brokers(raw.brokers.as_ref(), at, &label, cx);
    let input_topic = topic(raw.topic.as_ref(), at, &label, cx);
    if let Some(text) = raw.topic.as_ref().filter(|text| text.value.len() > TOPIC_CHARS_MAX) {
        let fix = format!("read a topic whose name has at most {TOPIC_CHARS_MAX} letters");
        cx.error(text.at, format!("{label}: the topic's name is too long"), fix);
    }
    let group = group(raw, &label, cx);
    let dead_letter = match &raw.dead_letter {
        Some(text) => {
            if input_topic.as_deref() == Some(text.value.as_str()) {
                let fix = "name another topic: rejected records would be read in a loop";
                cx.error(text.at, format!("{label}: dead_letter is its own topic"), fix);
            }
            Some(topic(Some(text), at, &label, cx)?)
        }
        None => None,
    };
    let login = login(raw.user.as_ref(), raw.mechanism.as_ref(), raw.auth.as_ref(), &label, cx);
    let reading = row_reading(raw, &label, cx);
    check_mapping_form(raw, reading.rows, &label, cx);
    let mapping = match &raw.mapping {
        Some(mapping) if mapping.kind.is_some() => Some(record_mapping(mapping, &label, events, cx)?),
        _ => None,
    };
    let schema_registry = raw.schema_registry.as_ref().and_then(|url| schema_registry(url, &label, cx));
    let unknown_subjects = unknown_subjects(raw, &label, cx);
    kind?;
    let tls = raw.tls.as_ref().is_some_and(|flag| flag.value);
    let brokers = BrokerAccess { addresses: addresses?, tls, login };
    let id = raw.id.value.as_str().into();
    Some(EventSource {
        id,
        destination: Destination::Kafka { brokers: brokers.clone(), topic: input_topic.clone()? },
        schema_registry,
        reading,
        brokers,
        topic: input_topic?,
        group: group?,
        mapping,
        dead_letter,
        unknown_subjects,
    })
}

/// `rows`, `when` and the import mapping, which the node checks with the code that reads it.
pub(super) fn row_reading(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> RowReading {
    let rows = raw.rows.as_ref().and_then(|text| cx.keyword(text, label, &SourceRows::NAMES));
    let in_mapping = raw.mapping.as_ref().and_then(|mapping| mapping.table.get("when"));
    let in_mapping = in_mapping
        .map(|rule| Text { value: rule.value.as_text().unwrap_or_default().to_owned(), at: rule.at });
    if let (Some(rule), Some(_)) = (&in_mapping, &raw.when) {
        cx.error(rule.at, format!("{label} and its mapping both have when"), "join the two rules with &&");
    }
    let filter = raw.when.as_ref().or(in_mapping.as_ref()).and_then(|text| {
        let compiled = RecordFilter::compile(&text.value, cx.dictionary());
        cx.ok_or_report(compiled, text, format!("{label}: when"))
    });

    let mut entries = Vec::new();
    if let Some(mapping) = &raw.mapping {
        for (key, text) in [("customer", &mapping.customer), ("source", &mapping.source)] {
            entries.extend(text.as_ref().map(|text| (key.to_owned(), Value::Text(text.value.clone()))));
        }
        for (key, value) in &mapping.table {
            entries.push((key.clone(), value.value.clone()));
        }
    }
    RowReading {
        rows: rows.unwrap_or(SourceRows::Events),
        filter,
        mapping: Value::Map(entries.into_iter().collect()),
    }
}

/// The positions of a mapping's keys that only its short form has.
pub(super) fn short_form_keys(mapping: &RawMapping) -> Vec<FilePosition> {
    let texts =
        [&mapping.kind, &mapping.id, &mapping.time].into_iter().flatten().chain(mapping.types.values());
    texts.map(|text| text.at).chain(mapping.data.as_ref().map(|data| data.at)).collect()
}

/// A topic has CloudEvents, a mapping with `columns`, or the short form with `type`.
fn check_mapping_form(raw: &Raw, rows: SourceRows, label: &str, cx: &mut CompileContext<'_>) {
    let has_key = |key: &str| raw.mapping.as_ref().is_some_and(|mapping| mapping.table.contains_key(key));
    let has_type = raw.mapping.as_ref().is_some_and(|mapping| mapping.kind.is_some());
    let at = raw.id.at;
    if !has_key("columns") {
        if rows != SourceRows::Events {
            cx.error(at, format!("mapping of {label} lacks columns"), "add columns: {FIELD: {field: NAME}}");
        } else if !has_type && (raw.mapping.is_some() || raw.schema_registry.is_some()) {
            cx.error(at, format!("mapping of {label} lacks type"), "add type, or columns");
        }
    }
    if has_key("columns") || has_key("constants") {
        for at in raw.mapping.iter().flat_map(short_form_keys) {
            let fix = "write columns: {FIELD: {field: time}} for a field, or constants: {type: TYPE} for all records";
            cx.error(
                at,
                format!("{label}: columns and constants exclude type, types, id, time and data"),
                fix,
            );
        }
    }
}

fn schema_registry(url: &Text, label: &str, cx: &mut CompileContext<'_>) -> Option<Destination> {
    let address = url.value.strip_prefix("https://").or_else(|| url.value.strip_prefix("http://"));
    if address.is_none_or(|address| address.is_empty() || address.contains(['@', '?', '#', ' '])) {
        let fix = "write it like https://registry.example; credentials are a secret of the node";
        return cx.fail(url.at, format!("{label} has an unusable schema_registry"), fix);
    }
    Some(Destination::Webhook { url: url.value.as_str().into() })
}

pub(super) fn unknown_subjects(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> UnknownSubjects {
    let choices = [("create", UnknownSubjects::Create), ("reject", UnknownSubjects::Reject)];
    raw.unknown_subjects.as_ref().and_then(|text| cx.keyword(text, label, &choices)).unwrap_or_default()
}

fn group(raw: &Raw, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    let Some(group) = &raw.group else {
        let fix = "add group: a name that no other system uses at these brokers";
        return cx.fail(raw.id.at, format!("{label} lacks group"), fix);
    };
    let name = group.value.as_str();
    if name.is_empty() || name.len() > GROUP_BYTES_MAX || name.chars().any(char::is_control) {
        let fix = format!("give a name of 1 to {GROUP_BYTES_MAX} bytes");
        return cx.fail(group.at, format!("{label} has an unusable group"), fix);
    }
    Some(name.into())
}

/// How a source, channel or feed logs in to its brokers.
pub fn login(
    user_name: Option<&Text>,
    mechanism_name: Option<&Text>,
    auth: Option<&TextMap>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<BrokerLogin> {
    let Some(auth) = auth else {
        return user(user_name, mechanism_name, label, cx).map(BrokerLogin::Password);
    };
    if let Some(text) = user_name.or(mechanism_name) {
        let fix = "keep auth for OAuth, or user and mechanism for a password";
        return cx.fail(text.at, format!("{label} has two logins"), fix);
    }

    let Auth::OAuth2(client) = super::http_channel::auth(auth, label, cx)? else {
        let fix = "write kind: oauth2 or oauth2_jwt, or use user and mechanism for a password";
        return cx.fail(auth.at, format!("{label}: Kafka takes auth only for OAuth"), fix);
    };
    Some(BrokerLogin::OAuth(client))
}

fn user(
    name: Option<&Text>,
    mechanism_name: Option<&Text>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<BrokerUser> {
    let mechanism = match mechanism_name {
        Some(text) => cx.keyword(text, label, &Mechanism::NAMES),
        None => Some(Mechanism::Plain),
    };
    match (name, mechanism_name) {
        (None, Some(text)) => cx.fail(text.at, format!("{label} has a mechanism and no user"), "add user"),
        (Some(user), _) => Some(BrokerUser { name: user.value.as_str().into(), mechanism: mechanism? }),
        (None, None) => None,
    }
}

fn record_mapping(
    raw: &RawMapping,
    label: &str,
    events: &BTreeSet<&str>,
    cx: &mut CompileContext<'_>,
) -> Option<RecordMapping> {
    let kind = record_type(raw, label, events, cx);
    let mut path = |text: &Option<Text>, key: &str| {
        let text = text.as_ref()?;
        field_path(&text.value, text.at, &format!("{label}: {key} of its mapping"), cx)
    };
    let customer = path(&raw.customer, "customer");
    let id = path(&raw.id, "id");
    let time = path(&raw.time, "time");
    let source = raw.source.as_ref().map(|text| Name::from(text.value.as_str()));
    let label = format!("{label}: data of its mapping");
    let data = match raw.data.as_ref().map(|data| (&data.value, data.at)) {
        None => RecordData::Whole,
        Some((Value::Text(text), at)) => RecordData::Field(field_path(text, at, &label, cx)?),
        Some((Value::Map(fields), at)) => {
            let mut paths = BTreeMap::new();
            for (name, value) in fields.iter() {
                let path = value.as_text().unwrap_or_default();
                paths.insert(Name::from(name), field_path(path, at, &label, cx)?);
            }
            RecordData::Fields(paths)
        }
        Some((_, at)) => {
            return cx.fail(at, format!("{label} names no field"), "name one, or write {name: field}");
        }
    };
    Some(RecordMapping { kind: kind?, customer, id, time, source, data })
}

/// A declared event type applies to all records. Any other value is the path of the field that holds the type.
fn record_type(
    raw: &RawMapping,
    label: &str,
    events: &BTreeSet<&str>,
    cx: &mut CompileContext<'_>,
) -> Option<RecordType> {
    let text = raw.kind.as_ref()?;
    let mut types_by_value = BTreeMap::new();
    for (value, kind) in &raw.types {
        let kind = cx.resolve(("events", "event type"), kind, events.iter().copied(), label);
        types_by_value.extend(kind.map(|kind| (Name::from(value.as_str()), kind)));
    }
    if events.contains(text.value.as_str()) {
        cx.refer("events", &text.value);
        return Some(RecordType::Fixed(text.value.as_str().into()));
    }
    if let Some(suggestion) = nearest(&text.value, events.iter().copied()) {
        let message = format!("{label}: type {} is not a declared event, so it names a field", text.value);
        cx.warning("undeclared_event", text.at, message, format!("did you mean {suggestion}?"));
    }
    let path = field_path(&text.value, text.at, &format!("{label}: type of its mapping"), cx)?;
    Some(RecordType::Field { path, type_names: types_by_value })
}

/// Validates a dotted field path.
fn field_path(path: &str, at: FilePosition, label: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    if path.split('.').any(str::is_empty) {
        return cx.fail(at, format!("{label} names no field"), "name one, such as usage.mb");
    }
    Some(path.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::{compile, from_canonical};
    use playbook::{Dictionary, Playbook};

    const OTHER_SECTIONS: &str = "
tags: [{id: age, type: int}]
kpi: {active: clv}
events: [{type: telco.usage}, {type: telco.call}]
offers: [{id: a, kind: info, channels: [app], value: {clv: \"1\"}}]
";

    fn compile_sources(sources: &str) -> Result<(Playbook, Vec<String>), Vec<String>> {
        let files = [("all.yaml".to_owned(), format!("{OTHER_SECTIONS}sources:\n{sources}"))];
        let render = |diagnostics: Vec<playbook::Diagnostic>| {
            diagnostics
                .into_iter()
                .map(|diagnostic| format!("{}: {}; {}", diagnostic.line, diagnostic.message, diagnostic.fix))
                .collect()
        };
        let compiled = compile(&files, &Dictionary::default()).map_err(render)?;
        let reloaded =
            from_canonical(&compiled.canonical, &Dictionary::default()).expect("valid canonical form");
        assert_eq!(reloaded.sources, compiled.playbook.sources);
        Ok((compiled.playbook, render(compiled.warnings)))
    }

    const USAGE: &str = "id: usage, kind: kafka, brokers: \"k:9092\", topic: usage, group: rapport";

    #[test]
    fn a_mapping_assigns_record_fields_to_event_fields() {
        let check = |mapping: &str, expected: &RecordMapping| {
            let (playbook, warnings) =
                compile_sources(&format!("- {{{USAGE}, mapping: {{{mapping}}}}}")).expect(mapping);
            assert_eq!(playbook.sources[0].mapping.as_ref(), Some(expected), "{mapping}");
            assert_eq!(warnings, Vec::<String>::new(), "{mapping}");
        };
        let name = |text: &str| Some(Name::from(text));
        let customer = None;
        let id = None;
        let time = None;
        let source = None;
        let kind = RecordType::Fixed("telco.usage".into());
        let bare = RecordMapping { kind, customer, id, time, source, data: RecordData::Whole };
        check("type: telco.usage", &bare);
        let data = RecordData::Field("body.data".into());
        let mapped = RecordMapping {
            customer: name("msisdn"),
            id: name("uid"),
            time: name("at"),
            source: name("probes"),
            data,
            ..bare.clone()
        };
        let fields = "customer: msisdn, id: uid, time: at, source: probes, data: body.data";
        check(&format!("type: telco.usage, {fields}"), &mapped);
        let kind = RecordType::Field {
            path: "kind".into(),
            type_names: [("U".into(), "telco.usage".into()), ("7".into(), "telco.call".into())].into(),
        };
        let data = RecordData::Fields([("mb".into(), "vol.mb".into())].into());
        check(
            "type: kind, types: {U: telco.usage, 7: telco.call}, data: {mb: vol.mb}",
            &RecordMapping { kind, data, ..bare },
        );
    }

    #[test]
    fn invalid_sources_are_reported_with_a_fix() {
        let check = |sources: &str, expected: &str| match compile_sources(sources) {
            Ok(_) => panic!("{sources}"),
            Err(messages) => {
                assert!(messages.iter().any(|message| message.contains(expected)), "{sources}: {messages:?}");
            }
        };
        let source_with = |extra_keys: &str| format!("- {{{USAGE}, {extra_keys}}}");
        check("- {id: a}", "source a lacks kind; add kind");
        check("- {id: a, kind: kafka, topic: t, group: g}", "7: source a lacks brokers; add brokers");
        check("- {id: a, kind: kafka, brokers: \"k:1\", group: g}", "source a lacks topic");
        check("- {id: a, kind: kafka, brokers: \"k:1\", topic: t}", "source a lacks group; add group");
        check("- {id: a, kind: kafak, brokers: \"k:1\", topic: t, group: g}", "did you mean kafka?");
        check(&source_with("dead_leter: x"), "did you mean dead_letter?");
        check(&source_with("dead_letter: usage"), "dead_letter is its own topic");
        check(&source_with("dead_letter: \"a b\""), "is not a valid topic name");
        check(&source_with("mechanism: PLAIN"), "a mechanism and no user");
        check(&source_with("user: u, mechanism: SCRAM"), "SCRAM is not known");
        check(&source_with("auth: {kind: bearer}"), "auth only for OAuth");
        check(&source_with("auth: {kind: oauth2, client_id: a}"), "lacks token_url");
        check(&source_with("user: u, auth: {kind: oauth2}"), "has two logins");
        check("- {id: a, kind: folder, path: a, auth: {kind: oauth2}}", "has a key of Kafka sources");
        check(&source_with("mapping: {customer: msisdn}"), "lacks type");
        check(&source_with("rows: tags"), "lacks columns");
        check(&source_with("mapping: {type: kind, columns: {}}"), "columns and constants exclude type");
        check(&source_with("mapping: {header: false, columns: {}}"), "only a folder has header");
        check(&source_with("when: \"c.channel == 'sms'\""), "it can read only the record");
        check(&source_with("schema_registry: \"https://ann:pw@r\""), "unusable schema_registry");
        check(&source_with("mapping: {type: kind, types: {U: telco.usag}}"), "did you mean telco.usage?");
        check(&source_with("mapping: {type: kind, time: a..b}"), "time of its mapping names no field");
        check(&source_with("mapping: {type: kind, data: 7}"), "data of its mapping names no field");
        check(&format!("- {{{USAGE}}}\n- {{{USAGE}}}"), "usage");
        let other = USAGE.replace("id: usage", "id: other");
        check(&format!("- {{{USAGE}}}\n- {{{other}}}"), "shares topic and group");
    }

    #[test]
    fn a_likely_typo_in_a_type_gets_a_warning() {
        let (_, warnings) =
            compile_sources(&format!("- {{{USAGE}, mapping: {{type: telco.usag}}}}")).expect("a field");
        assert!(warnings[0].contains("did you mean telco.usage?"), "{warnings:?}");
    }
}
