//! Compiles Kafka event sources.

use super::channels::{brokers, topic};
use super::context::CompileContext;
use crate::source::{EventSource as Written, RecordMapping as WrittenMapping, Source, Text};
use crate::text::{FilePosition, nearest};
use playbook::base::nearest::suggest;
use playbook::base::value::{Name, Value};
use playbook::sources::{
    BrokerAccess, BrokerUser, EventSource, Mechanism, RecordData, RecordMapping, RecordType, UnknownSubjects,
};
use std::collections::{BTreeMap, BTreeSet};

/// Bytes of a group's name at most, as for any id.
const GROUP_BYTES_MAX: usize = 128;
/// Letters of a source's topic at most: an event without an id is named by topic, partition and offset, which
/// have to fit into an id.
const TOPIC_CHARS_MAX: usize = 200;

pub fn sources(source: &Source, look_up: &mut CompileContext<'_>) -> Vec<EventSource> {
    look_up.check_unique(source.sources.iter().map(|written| &written.id), "source");
    let events: BTreeSet<&str> = source.events.iter().map(|event| event.id.value.as_str()).collect();
    let mut sources: Vec<EventSource> = Vec::new();
    for written in source.sources.iter().filter(|written| written.kind.value != super::folders::KIND) {
        let Some(read) = event_source(written, &events, look_up) else { continue };
        // Both would be members of one group and get half of the records each.
        let same = |other: &&EventSource| {
            (&other.brokers, &other.group, &other.topic) == (&read.brokers, &read.group, &read.topic)
        };
        if let Some(other) = sources.iter().find(same) {
            let what = format!("source {} shares topic and group with source {}", read.id, other.id);
            look_up.error(written.id.at, what, "keep one of them, or give one another group");
        }
        sources.push(read);
    }
    sources
}

fn event_source(
    written: &Written,
    events: &BTreeSet<&str>,
    look_up: &mut CompileContext<'_>,
) -> Option<EventSource> {
    let about = format!("source {}", written.id.value);
    let at = written.id.at;
    let kind = look_up.keyword(&written.kind, &about, &[("kafka", ()), (super::folders::KIND, ())]);
    let of_table =
        written.mapping.iter().flat_map(|mapping| &mapping.table).map(|(key, value)| (key, value.at));
    for (key, at) in written.folder.iter().map(|(key, text)| (key, text.at)).chain(of_table) {
        look_up.error(at, format!("{about}: only a folder has {key}"), "remove it, or write kind: folder");
    }
    let addresses = brokers(written.brokers.as_ref(), at, &about, look_up);
    let read = topic(written.topic.as_ref(), at, &about, look_up);
    if let Some(text) = written.topic.as_ref().filter(|text| text.value.len() > TOPIC_CHARS_MAX) {
        let fix = format!("read a topic whose name has at most {TOPIC_CHARS_MAX} letters");
        look_up.error(text.at, format!("{about}: the topic's name is too long"), fix);
    }
    let group = group(written, &about, look_up);
    let dead_letter = match &written.dead_letter {
        Some(text) => {
            if read.as_deref() == Some(text.value.as_str()) {
                let fix = "name another topic: rejected records would be read in a loop";
                look_up.error(text.at, format!("{about}: dead_letter is its own topic"), fix);
            }
            Some(topic(Some(text), at, &about, look_up)?)
        }
        None => None,
    };
    let user = user(written.user.as_ref(), written.mechanism.as_ref(), &about, look_up);
    let mapping = match &written.mapping {
        Some(WrittenMapping { kind: None, .. }) => {
            return look_up.fail(at, format!("mapping of {about} lacks type"), "add type");
        }
        Some(mapping) => Some(record_mapping(mapping, &about, events, look_up)?),
        None => None,
    };
    let unknown_subjects = unknown_subjects(written, &about, look_up);
    kind?;
    let tls = written.tls.as_ref().is_some_and(|flag| flag.value);
    let brokers = BrokerAccess { addresses: addresses?, tls, user };
    let id = written.id.value.as_str().into();
    Some(EventSource { id, brokers, topic: read?, group: group?, mapping, dead_letter, unknown_subjects })
}

pub(super) fn unknown_subjects(
    written: &Written,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> UnknownSubjects {
    let words = [("create", UnknownSubjects::Create), ("reject", UnknownSubjects::Reject)];
    written
        .unknown_subjects
        .as_ref()
        .and_then(|text| look_up.keyword(text, about, &words))
        .unwrap_or_default()
}

fn group(written: &Written, about: &str, look_up: &mut CompileContext<'_>) -> Option<Name> {
    let Some(group) = &written.group else {
        let fix = "add group: a name that no other system uses at these brokers";
        return look_up.fail(written.id.at, format!("{about} lacks group"), fix);
    };
    let name = group.value.as_str();
    if name.is_empty() || name.len() > GROUP_BYTES_MAX || name.chars().any(char::is_control) {
        let fix = format!("give a name of 1 to {GROUP_BYTES_MAX} bytes");
        return look_up.fail(group.at, format!("{about} has an unusable group"), fix);
    }
    Some(name.into())
}

/// As whom a source, channel or feed logs in to its brokers.
pub fn user(
    name: Option<&Text>,
    written_mechanism: Option<&Text>,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<BrokerUser> {
    let mechanism = match written_mechanism {
        Some(text) => look_up.keyword(text, about, &Mechanism::NAMES),
        None => Some(Mechanism::Plain),
    };
    match (name, written_mechanism) {
        (None, Some(text)) => {
            look_up.fail(text.at, format!("{about} has a mechanism and no user"), "add user")
        }
        (Some(user), _) => Some(BrokerUser { name: user.value.as_str().into(), mechanism: mechanism? }),
        (None, None) => None,
    }
}

fn record_mapping(
    written: &WrittenMapping,
    about: &str,
    events: &BTreeSet<&str>,
    look_up: &mut CompileContext<'_>,
) -> Option<RecordMapping> {
    let kind = record_type(written, about, events, look_up);
    let mut path = |text: &Option<Text>, key: &str| {
        let text = text.as_ref()?;
        field(&text.value, text.at, &format!("{about}: {key} of its mapping"), look_up)
    };
    let (customer, id, time) =
        (path(&written.customer, "customer"), path(&written.id, "id"), path(&written.time, "time"));
    let source = written.source.as_ref().map(|text| Name::from(text.value.as_str()));
    let about = format!("{about}: data of its mapping");
    let data = match written.data.as_ref().map(|data| (&data.value, data.at)) {
        None => RecordData::Whole,
        Some((Value::Text(text), at)) => RecordData::Field(field(text, at, &about, look_up)?),
        Some((Value::Map(fields), at)) => {
            let mut each = BTreeMap::new();
            for (name, value) in fields.iter() {
                let path = value.as_text().unwrap_or_default();
                each.insert(Name::from(name), field(path, at, &about, look_up)?);
            }
            RecordData::Fields(each)
        }
        Some((_, at)) => {
            return look_up.fail(at, format!("{about} names no field"), "name one, or write {name: field}");
        }
    };
    Some(RecordMapping { kind: kind?, customer, id, time, source, data })
}

/// A type that is declared is the type of all records; anything else is the field that says it.
fn record_type(
    written: &WrittenMapping,
    about: &str,
    events: &BTreeSet<&str>,
    look_up: &mut CompileContext<'_>,
) -> Option<RecordType> {
    let text = written.kind.as_ref()?;
    let mut words = BTreeMap::new();
    for (word, kind) in &written.types {
        if events.contains(kind.value.as_str()) {
            words.insert(Name::from(word.as_str()), Name::from(kind.value.as_str()));
            continue;
        }
        let fix = suggest(&kind.value, events.iter().copied(), "declare it under events");
        look_up.error(kind.at, format!("{about}: unknown event type {}", kind.value), fix);
    }
    if events.contains(text.value.as_str()) {
        return Some(RecordType::Fixed(text.value.as_str().into()));
    }
    if let Some(near) = nearest(&text.value, events.iter().copied()) {
        let what = format!("{about}: type {} is not a declared event, so it names a field", text.value);
        look_up.warning(text.at, what, format!("did you mean {near}?"));
    }
    let path = field(&text.value, text.at, &format!("{about}: type of its mapping"), look_up)?;
    Some(RecordType::Field { path, type_names: words })
}

/// The path of a field.
fn field(path: &str, at: FilePosition, about: &str, look_up: &mut CompileContext<'_>) -> Option<Name> {
    if path.split('.').any(str::is_empty) {
        return look_up.fail(at, format!("{about} names no field"), "name one, such as usage.mb");
    }
    Some(path.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compile::{compile, from_canonical};
    use playbook::{Dictionary, Playbook};

    const REST: &str = "
tags: [{id: age, type: int}]
kpi: {active: clv}
events: [{type: telco.usage}, {type: telco.call}]
offers: [{id: a, kind: info, channels: [app], value: {clv: \"1\"}}]
";

    fn read(sources: &str) -> Result<(Playbook, Vec<String>), Vec<String>> {
        let files = [("all.yaml".to_owned(), format!("{REST}sources:\n{sources}"))];
        let told = |found: Vec<playbook::Diagnostic>| {
            found.into_iter().map(|one| format!("{}: {}; {}", one.line, one.message, one.fix)).collect()
        };
        let compiled = compile(&files, &Dictionary::default()).map_err(told)?;
        let again = from_canonical(&compiled.canonical, &Dictionary::default()).expect("its own form");
        assert_eq!(again.sources, compiled.playbook.sources);
        Ok((compiled.playbook, told(compiled.warnings)))
    }

    const USAGE: &str = "id: usage, kind: kafka, brokers: \"k:9092\", topic: usage, group: rapport";

    #[test]
    fn a_mapping_says_what_fields_mean() {
        let check = |mapping: &str, expected: &RecordMapping| {
            let (playbook, warnings) =
                read(&format!("- {{{USAGE}, mapping: {{{mapping}}}}}")).expect(mapping);
            assert_eq!(playbook.sources[0].mapping.as_ref(), Some(expected), "{mapping}");
            assert_eq!(warnings, Vec::<String>::new(), "{mapping}");
        };
        let name = |text: &str| Some(Name::from(text));
        let (customer, id, time, source) = (None, None, None, None);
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
        let check = |sources: &str, expected: &str| match read(sources) {
            Ok(_) => panic!("{sources}"),
            Err(found) => assert!(found.iter().any(|one| one.contains(expected)), "{sources}: {found:?}"),
        };
        let with = |more: &str| format!("- {{{USAGE}, {more}}}");
        check("- {id: a}", "source a lacks kind; add kind");
        check("- {id: a, kind: kafka, topic: t, group: g}", "7: source a lacks brokers; add brokers");
        check("- {id: a, kind: kafka, brokers: \"k:1\", group: g}", "source a lacks topic");
        check("- {id: a, kind: kafka, brokers: \"k:1\", topic: t}", "source a lacks group; add group");
        check("- {id: a, kind: kafak, brokers: \"k:1\", topic: t, group: g}", "did you mean kafka?");
        check(&with("dead_leter: x"), "did you mean dead_letter?");
        check(&with("dead_letter: usage"), "dead_letter is its own topic");
        check(&with("dead_letter: \"a b\""), "is not a valid topic name");
        check(&with("mechanism: PLAIN"), "a mechanism and no user");
        check(&with("user: u, mechanism: SCRAM"), "SCRAM is not known");
        check(&with("mapping: {customer: msisdn}"), "lacks type");
        check(&with("mapping: {type: kind, types: {U: telco.usag}}"), "did you mean telco.usage?");
        check(&with("mapping: {type: kind, time: a..b}"), "time of its mapping names no field");
        check(&with("mapping: {type: kind, data: 7}"), "data of its mapping names no field");
        check(&format!("- {{{USAGE}}}\n- {{{USAGE}}}"), "usage");
        let other = USAGE.replace("id: usage", "id: other");
        check(&format!("- {{{USAGE}}}\n- {{{other}}}"), "shares topic and group");
    }

    #[test]
    fn a_type_that_is_nearly_declared_is_pointed_out() {
        let (_, warnings) = read(&format!("- {{{USAGE}, mapping: {{type: telco.usag}}}}")).expect("a field");
        assert!(warnings[0].contains("did you mean telco.usage?"), "{warnings:?}");
    }
}
