use super::*;
use crate::source::{check_consent_guesses, check_mappings, record_plan};
use playbook::{Dictionary, Playbook};
use serde_json::{Value as Json, json};

const SECTIONS: &str = "
tags: [{id: city, type: string}, {id: joined, type: time}, {id: bill, type: number}]
events: [{type: usage, data: {mb: int}}]
offers: [{id: a, value: {clv: 1}}]
";

fn playbook(keys: &str) -> Playbook {
    let source = format!("{{id: crm, kind: kafka, brokers: 'k:1', topic: rows, group: g, {keys}}}");
    let files = [("all.yaml".to_owned(), format!("{SECTIONS}sources: [{source}]"))];
    compiler::compile::compile(&files, &Dictionary::default()).expect(keys).playbook
}

/// The record's line with its data, `null` if it is skipped, or the code and the reason of its rejection.
fn read(keys: &str, key: &str, value: Json) -> Json {
    let playbook = playbook(keys);
    let plan = record_plan(&playbook.sources[0], &playbook).expect(keys).expect("a mapping");
    let key = Value::Text(key.to_owned());
    let timestamp = Timestamp::parse("2026-05-01T00:00:00Z");
    match plan.read(Record { key, value: from_json(value), timestamp }) {
        Ok(None) => Json::Null,
        Ok(Some(row)) => {
            let mut line: Json = serde_json::from_slice(&row.json).expect("JSON");
            if let Some(data) = row.data {
                line["data"] = json!(data);
            }
            line
        }
        Err(reject) => json!(format!("{}: {}", reject.code, reject.detail)),
    }
}

#[test]
fn the_short_form_converts_neither_ids_nor_data() {
    let keys = "mapping: {type: kind, types: {U: usage}, customer: who.msisdn, id: uid, time: at, data: {mb: vol.mb}}";
    let record =
        json!({"kind": "U", "who": {"msisdn": 49170}, "uid": 7, "at": 1_772_355_600, "vol": {"mb": 2}});
    let expected = json!({"specversion": "1.0", "subject": "49170", "type": "usage", "id": "7",
        "time": "2026-03-01T09:00:00Z", "data": {"mb": 2}});
    assert_eq!(read(keys, "", record), expected);

    let odd =
        json!({"kind": "NULL", "who": {"msisdn": "'total"}, "uid": " 1.0", "at": null, "vol": {"mb": "2"}});
    let expected =
        json!({"specversion": "1.0", "subject": "'total", "type": "NULL", "id": " 1.0", "data": {"mb": "2"}});
    assert_eq!(read(keys, "", odd), expected);

    assert_eq!(read(keys, "", json!({})), "bad_event: who.msisdn is missing; it is the customer's id");
    let by_key = |keys: &str| read(keys, "{\"id\":4}", json!({}))["subject"].clone();
    assert_eq!(by_key("mapping: {type: usage}"), "{\"id\":4}");
    assert_eq!(by_key("mapping: {type: usage, customer: $key.id}"), "4");
}

#[test]
fn times_are_read_as_in_a_file() {
    let time = |at: Json| read("mapping: {type: usage, time: at}", "ann", json!({"at": at}));
    for at in [
        json!("2026-03-01T10:00:00+01:00"),
        json!("2026-03-01 09:00:00"),
        json!("1772355600"),
        json!(1_772_355_600_000_i64),
        json!(1_772_355_600_000_000_i64),
        json!(20_260_301_090_000_i64),
    ] {
        assert_eq!(time(at.clone())["time"], "2026-03-01T09:00:00Z", "{at}");
    }
    assert_eq!(time(json!(1_772_355_600.5))["time"], "2026-03-01T09:00:00.5Z");
    assert!(time(json!("soon")).to_string().contains("bad_time"));

    let joined = |columns: &str, record: Json| {
        read(&format!("rows: tags, mapping: {{{columns}}}"), "ann", record)["set"]["joined"].clone()
    };
    assert_eq!(joined("columns: {at: {tag: joined}}", json!({"at": 20_513})), Json::Null);
    assert_eq!(
        joined("columns: {at: {tag: joined, unit: days}}", json!({"at": 20_513})),
        "2026-03-01T00:00:00Z"
    );
    let two_columns =
        "dates: YYMMDD, zone: Europe/Berlin, columns: {day: {tag: joined, with: clock}, clock: skip}";
    assert_eq!(joined(two_columns, json!({"day": "260301", "clock": "100000"})), "2026-03-01T09:00:00Z");
    assert_eq!(joined(two_columns, json!({"day": "260301", "clock": "10:00"})), "2026-03-01T09:00:00Z");
}

#[test]
fn a_change_unsets_only_what_is_null_and_a_deletion_nothing() {
    let keys =
        "rows: tags, mapping: {columns: {after.city: {tag: city, empty: unset}, after.bill: {tag: bill}}}";
    let change = |after: Json| read(keys, "{\"id\":4}", json!({"op": "u", "after": after}));
    let line =
        json!({"customer": "4", "as_of": "2026-05-01T00:00:00Z", "source": "crm", "set": {"bill": 1.234}});
    assert_eq!(change(json!({"bill": 1.234})), line);
    assert_eq!(change(json!({"bill": 1.234, "city": UNCHANGED_VALUE})), line);
    assert_eq!(change(json!({"bill": 1, "city": null}))["unset"], json!(["city"]));
    assert_eq!(read(keys, "{\"id\":4}", json!({"op": "d", "after": null})), Json::Null);

    let record = json!({"after": {"bill": 1}});
    assert_eq!(read(keys, "{\"schema\":{},\"payload\":{\"id\":4}}", record.clone())["customer"], "4");
    assert!(read(keys, "{\"id\":4,\"line\":2}", record).to_string().contains("not a text or a whole number"));
}

#[test]
fn a_mapping_that_could_guess_a_consent_is_refused() {
    for (mapping, expected) in [
        ("columns: {ts: {field: at}}", "consents need a state"),
        ("columns: {s: {field: state}}, constants: {at: '2030-01-01'}", "could undo opt-outs"),
    ] {
        let errors = check_mappings(&playbook(&format!("rows: consents, mapping: {{{mapping}}}")), &[]);
        assert!(errors[0].message.contains(expected), "{errors:?}");
    }
}

#[test]
fn a_filter_compares_texts_as_numbers_and_may_be_unknown() {
    let playbook = playbook("when: \"data.head.kind == 'U' && data.mb > 5\"");
    let filter = playbook.sources[0].reading.filter.as_ref().expect("a filter");
    let passes = |record: Json| filter.passes_record(&from_json(record)).ok();
    assert_eq!(passes(json!({"head": {"kind": "U"}, "mb": "10"})), Some(true));
    assert_eq!(passes(json!({"head": {"kind": "V"}})), Some(false));
    assert_eq!(passes(json!({"mb": 10})), None);
}

const DEBEZIUM_DEFAULTS: &str = include_str!("../../../../../tests/data/debezium/defaults.ndjson");
const DEBEZIUM_MANUAL: &str = include_str!("../../../../../tests/data/debezium/manual.ndjson");

/// Reads the changes that `tests/data/debezium/make` has captured.
fn read_changes(changes: &str, keys: &str) -> Vec<Json> {
    let records =
        changes.lines().map(|line| serde_json::from_str::<(Json, Json)>(line).expect("a key and a value"));
    records.map(|(key, value)| read(keys, &key.to_string(), value)).collect()
}

#[test]
fn debeziums_consents_have_their_true_times_and_null_grants_nothing() {
    let consents = |changes: &str, is_local: bool| {
        let columns = format!(
            "after.opt_in: {{field: state, values: {{true: granted, false: withdrawn}}}}, after.changed_at: {{field: at, local: {is_local}}}"
        );
        let rows = read_changes(
            changes,
            &format!("rows: consents, mapping: {{zone: Europe/Berlin, columns: {{{columns}}}}}"),
        );
        Json::from_iter(rows.iter().map(|row| json!([row["state"], row["at"]])))
    };

    // The opt-out is in the hour that repeats.
    let expected =
        json!([["granted", "2026-07-01T08:00:00Z"], [null, null], ["withdrawn", "2026-10-25T01:15:00Z"]]);
    assert_eq!(consents(DEBEZIUM_MANUAL, true), expected);
    assert_eq!(
        consents(DEBEZIUM_DEFAULTS, false)[1],
        json!(["granted", "2026-07-01T10:00:00Z"]),
        "why the manual has its settings"
    );
}

#[test]
fn a_local_column_shifts_no_time_that_has_its_own_zone() {
    let keys = "rows: consents, mapping: {zone: Europe/Berlin, columns: {state: {field: state}, at: {field: at, local: true}}}";
    for (at, expected) in [
        (json!("2026-07-01T09:30:00Z"), "2026-07-01T09:30:00Z"),
        (json!("2026-07-01T09:30:00.000000Z"), "2026-07-01T09:30:00Z"),
        (json!("2026-07-01T09:30:00+01:00"), "2026-07-01T08:30:00Z"),
        (json!("2026-07-01T09:30:00"), "2026-07-01T07:30:00Z"),
        (json!(1_782_898_200_000_i64), "2026-07-01T07:30:00Z"),
    ] {
        assert_eq!(read(keys, "ann", json!({"state": "withdrawn", "at": at}))["at"], expected, "{at}");
    }
}

#[test]
fn debeziums_decimals_and_old_dates_are_read_or_name_their_fix() {
    let check = |changes: &str, column: &str, expected: &str| {
        let row = read_changes(changes, &format!("rows: tags, mapping: {{columns: {{after.{column}}}}}"))[0]
            .to_string();
        assert!(row.contains(expected), "{row}");
    };
    check(DEBEZIUM_DEFAULTS, "bill: {tag: bill}", "decimal.handling.mode");
    check(DEBEZIUM_MANUAL, "bill: {tag: bill}", r#""bill":19.99"#);
    check(DEBEZIUM_MANUAL, "born: {tag: joined}", "unit: milliseconds");
    check(DEBEZIUM_MANUAL, "born: {tag: joined, unit: milliseconds}", "1979-11-20T00:00:00Z");
}

#[test]
fn a_source_of_consents_says_what_yes_and_its_times_mean() {
    use playbook::Severity::{Error, Warning};
    let keys = |columns: &str| format!("rows: consents, mapping: {{columns: {{{columns}}}}}");
    let severities = |columns: &str, is_stored: bool| {
        let playbook = playbook(&keys(columns));
        let found = check_consent_guesses(&playbook, is_stored.then_some(&playbook), &[]);
        Vec::from_iter(found.into_iter().map(|diagnostic| diagnostic.severity))
    };
    assert_eq!(severities("optOut: {field: state}", false), [Error]);
    assert_eq!(severities("optOut: {field: state}", true), [Warning]);
    assert_eq!(severities("optIn: {field: state}, when: {field: at}", false), [Warning, Error]);
    assert_eq!(
        severities(
            "optOut: {field: state, values: {true: withdrawn}}, when: {field: at, local: false}",
            false
        ),
        []
    );

    let stored = |cell: Json| read(&keys("optOut: {field: state}"), "ann", json!({"optOut": cell}));
    assert_eq!(stored(json!(true))["state"], "unreadable: true");
    assert_eq!(stored(json!("opted-out"))["state"], "withdrawn");
}
