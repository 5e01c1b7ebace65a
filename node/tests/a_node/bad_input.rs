//! An invalid field is reported by name and changes nothing, for every field of every request body and every kind of error.
//!
//! Each route has one valid body ([`bodies`]) with all fields in its OpenAPI schema; the test fails if one is missing. The fields
//! are then corrupted one at a time ([`mutations`]). [`ALLOWED`] lists the deliberate exceptions with reasons.

mod bodies;
mod mutations;

use crate::client::{RawClient, Reply};
use bodies::{Body, BodyFormat};
use mutations::{Kind, Mutation};
use node::ROUTES;
use node::harness::test_options;
use node::{BackgroundNode, NodeOptions};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::path::Path;

/// What is let through: a route's operation (`*`: every route), the end of a field's path, the slip, and why.
const ALLOWED: &[(&str, &str, Kind, &str)] = &[
    ("postResponse", "reason", Kind::Control, "words of a person may have several lines"),
    ("importResponses", "reason", Kind::Control, "a reason may have several lines"),
    ("importResponses", "reason", Kind::Empty, "a reason is optional"),
    (
        "moveJourney",
        "steps.wait",
        Kind::Absent,
        "a step of the sender's choice: that there is none is told of steps",
    ),
    ("changeAudience", "add", Kind::EmptyList, "only removals"),
    ("changeAudience", "remove", Kind::EmptyList, "only additions"),
    ("changeBlocklist", "add", Kind::EmptyList, "only removals"),
    ("changeBlocklist", "remove", Kind::EmptyList, "only additions"),
    (
        "changeBlocklist",
        "add[0]",
        Kind::Any,
        "a text that is no address is listed in the answer, and the others apply",
    ),
    ("changeBlocklist", "remove[0]", Kind::Any, "as for add"),
    (
        "replayJournal",
        "lines[0]",
        Kind::Any,
        "a line that is no fact is listed in the answer, and the others apply",
    ),
    ("replayJournal", "since", Kind::Early, "all erasures are repeated"),
    ("replayJournal", "since", Kind::Late, "none is"),
    ("liftSuppressions", "from", Kind::Early, "the period starts before the first entry"),
    ("liftSuppressions", "to", Kind::Late, "the period ends now, as the response says"),
    ("importPurchases", "at", Kind::Early, "a product may have been bought any number of years ago"),
    ("importPurchases", "ended_at", Kind::Late, "a contract may end in any year"),
    ("importPurchases", "amount", Kind::Small, "a discount is a line too"),
    ("importPurchases", "quantity", Kind::Small, "a return has a negative one"),
    ("importPurchases", "ended_at", Kind::Early, "the example is a return, which may follow the end"),
    ("removePurchases", "quantity", Kind::Small, "as in an import"),
    ("removePurchases", "ended_at", Kind::Early, "as in an import"),
    ("replacePurchases", "quantity", Kind::Small, "as in an import"),
    ("replacePurchases", "ended_at", Kind::Early, "as in an import"),
    ("removePurchases", "at", Kind::Early, "as in an import"),
    ("removePurchases", "ended_at", Kind::Late, "as in an import"),
    ("removePurchases", "amount", Kind::Small, "as in an import"),
    ("replacePurchases", "at", Kind::Early, "as in an import"),
    ("replacePurchases", "ended_at", Kind::Late, "as in an import"),
    ("replacePurchases", "amount", Kind::Small, "as in an import"),
    ("beginJourneyMigration", "steps", Kind::EmptyMap, "steps are matched by name"),
    ("learnFromHistory", "", Kind::EmptyMap, "no option is required"),
    ("trainPredictions", "", Kind::EmptyMap, "every model is trained"),
    ("learnFromHistory", "keep_tags", Kind::EmptyList, "no tag is kept"),
    ("importModel", "map", Kind::EmptyMap, "every feature is named like its tag"),
    ("importModel", "categories", Kind::EmptyMap, "the file names all categories"),
    ("importModel", "check", Kind::Control, "padding around a cell is not read"),
    ("importModel", "model", Kind::Control, "what stands behind the trees is not read"),
    ("postReply", "text", Kind::Control, "a person writes several lines"),
    ("postReply", "text", Kind::Empty, "a person may send nothing"),
    ("saveCampaignDraft", "audience", Kind::Type, "a draft may name an audience that is published later"),
    ("postResponse", "reason", Kind::Empty, "no words are no reason"),
    ("putOverride", "by", Kind::Word, "whoever decides by hand has a name of their own"),
    ("beginBacktest", "from", Kind::Early, "whoever wants all decisions begins before the first"),
    ("beginBacktest", "to", Kind::Late, "whoever wants all decisions ends after the last"),
    ("holdSending", "by", Kind::Word, "whoever decides by hand has a name of their own"),
    ("putConsents", "basis", Kind::Control, "words of a person may have several lines"),
    ("putConsents", "basis", Kind::Empty, "no words are no basis"),
    ("putConsents", "text_version", Kind::Control, "words of a person may have several lines"),
    ("putConsents", "text_version", Kind::Empty, "no words are no version"),
    (
        "putConsents",
        "expires_at",
        Kind::Late,
        "a consent may be given for ever, and as long as the calendar has days",
    ),
    ("importConsents", "state", Kind::Any, "an unreadable state may be an opt-out, and withholds marketing"),
    ("importConsents", "basis", Kind::Control, "as for putConsents"),
    ("importConsents", "basis", Kind::Empty, "as for putConsents"),
    ("importConsents", "text_version", Kind::Control, "as for putConsents"),
    ("importConsents", "text_version", Kind::Empty, "as for putConsents"),
    ("importConsents", "expires_at", Kind::Late, "as for putConsents"),
    ("*", "context.session", Kind::Unknown, "a context holds whatever the channel knows"),
    ("*", "context.place", Kind::Unknown, "a context holds whatever the channel knows"),
    ("*", "context", Kind::Unknown, "a context holds whatever the channel knows"),
    ("*", "context.session.page", Kind::Any, "rules that compare it take another type for unknown"),
    ("*", "context.session", Kind::Any, "rules that compare it take another type for unknown"),
    ("*", "context.place.lat", Kind::Any, "rules that compare it take another type for unknown"),
    ("*", "context.place.lon", Kind::Any, "rules that compare it take another type for unknown"),
    ("*", "context.place", Kind::Any, "rules that compare it take another type for unknown"),
    ("postEvents", "data", Kind::Unknown, "a sender's event may say more than the playbook listens to"),
    ("postEvents", "", Kind::Unknown, "extension attributes are the standard's"),
    ("postEvents", "data.note", Kind::Empty, "a text may be empty"),
    ("postEvents", "data.note", Kind::Control, "a text of the sender's, kept by nobody unless a rule does"),
    ("postEvents", "data.note", Kind::Long, "a text of the sender's, kept by nobody unless a rule does"),
    ("postEvents", "data.n", Kind::Small, "the playbook gives data no bounds"),
    ("postEvents", "data.mb", Kind::Small, "the playbook gives data no bounds"),
    ("*", "set.age", Kind::Small, "the playbook gives tags no bounds"),
    ("*", "set.usage", Kind::Small, "the playbook gives tags no bounds"),
    ("*", "set.city", Kind::Empty, "a text may be empty"),
    ("*", "set.city", Kind::Control, "a text of the sender's, shown as it is"),
    ("*", "set.since", Kind::Late, "a tag may speak of any day of the calendar"),
    ("*", "set.since", Kind::Early, "a tag may speak of any day of the calendar"),
    ("postEvents", "data.at", Kind::Late, "a field may speak of any day of the calendar"),
    ("postEvents", "data.at", Kind::Early, "a field may speak of any day of the calendar"),
    ("importTags", "unset", Kind::EmptyList, "nothing to remove"),
    ("patchTags", "unset", Kind::EmptyList, "nothing to remove"),
    ("importTags", "set", Kind::EmptyMap, "nothing to set"),
    ("importTags", "cells", Kind::EmptyMap, "nothing to set"),
    ("importTags", "cells.city", Kind::Absent, "nothing to set"),
    ("importTags", "cells.city", Kind::Empty, "a text may be empty"),
    ("importTags", "cells.city", Kind::Control, "a text of the sender's, shown as it is"),
    ("patchTags", "set", Kind::EmptyMap, "nothing to set"),
    ("*", "set.age", Kind::Null, "null unsets a tag"),
    ("*", "set.usage", Kind::Null, "null unsets a tag"),
    ("*", "set.vip", Kind::Null, "null unsets a tag"),
    ("*", "set.plan", Kind::Null, "null unsets a tag"),
    ("*", "set.city", Kind::Null, "null unsets a tag"),
    ("*", "set.since", Kind::Null, "null unsets a tag"),
    (
        "postEvents",
        "datacontenttype",
        Kind::Any,
        "data that stands in the event is JSON, whatever it is called",
    ),
    ("*", "context", Kind::EmptyMap, "nothing is known of the moment"),
    ("beginCount", "", Kind::EmptyMap, "all customers are counted"),
    ("beginRetry", "", Kind::EmptyMap, "all expired messages are sent"),
    ("beginRetry", "filter", Kind::EmptyMap, "all expired messages are sent"),
    ("beginRetry", "filter.from", Kind::Early, "a period may be open"),
    ("beginRetry", "filter.to", Kind::Late, "a period may be open"),
    ("addAlias", "", Kind::EmptyMap, "which line it belongs to need not be known"),
    (
        "nameHeldCustomers",
        "customers",
        Kind::EmptyList,
        "a file may hold nobody: the hold then concerns nobody",
    ),
    ("checkpointEventImport", "position", Kind::Empty, "it deletes the position"),
    ("checkpointEventImport", "files", Kind::EmptyList, "no file begins"),
    ("checkpointEventImport", "files[0]", Kind::Empty, "a file without events has no hash"),
    ("checkpointEventImport", "only", Kind::Any, "it is only hashed, and the check of a file has judged it"),
    ("checkImport", "", Kind::EmptyMap, "an empty file"),
    ("checkImport", "name", Kind::Any, "a name is only displayed, and is cleaned for that"),
    ("checkImport", "content", Kind::Empty, "a stream has no hash"),
    ("checkImport", "row_count", Kind::Any, "any number of rows"),
    ("checkImport", "rows", Kind::EmptyList, "no row of the sample was readable"),
    ("checkImport", "rows[0]", Kind::Any, "a sample may have invalid rows"),
    ("checkImport", "unreadable", Kind::EmptyList, "every row was readable"),
    ("checkImport", "unreadable[0]", Kind::Any, "a column of the file, whatever its name"),
    ("checkImport", "doubt", Kind::Any, "a text of the sender's"),
    ("checkImport", "source", Kind::Any, "the rows are checked, when they are imported"),
    ("checkImport", "meanings", Kind::EmptyMap, "the mapping translates no word"),
    ("checkImport", "meanings.ja", Kind::Any, "the mapping is checked where it is read"),
    ("checkImport", "events_per_customer_max", Kind::Any, "any number of events"),
    ("checkImport", "median_time", Kind::Early, "the rows are checked, when they are imported"),
    ("checkImport", "median_time", Kind::Late, "the rows are checked, when they are imported"),
    ("checkTagDrift", "rows", Kind::EmptyList, "no row of the sample was readable"),
    ("checkTagDrift", "rows[0].customer", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].source", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].as_of", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].set", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].set.age", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].cells", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].cells.city", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].unset", Kind::Any, "a sample may have invalid rows"),
    ("checkTagDrift", "rows[0].unset[0]", Kind::Any, "a sample may have invalid rows"),
    ("*", "started_at", Kind::Early, "the time is only displayed"),
    ("*", "started_at", Kind::Late, "the time is only displayed"),
    ("countRefusedValues", "values", Kind::EmptyMap, "nothing was refused"),
    ("countRefusedValues", "values.age", Kind::Absent, "nothing was refused"),
    ("postPlaybook", "at", Kind::Early, "a time that has come is now"),
    ("postPlaybook", "at", Kind::Late, "a playbook may be scheduled for any day"),
    ("postPlaybook", "at", Kind::Word, "a time without an offset is that of the playbook's zone"),
    ("*", "edits[0].item", Kind::Any, "the compiler checks an item, and names its place"),
    ("*", "edits[0].item.match", Kind::Any, "the compiler checks an item, and names its place"),
    ("proposeOffer", "item", Kind::Any, "the compiler checks an item, and names its place"),
    ("proposeOffer", "item.title", Kind::Any, "the compiler checks an item, and names its place"),
    ("previewJourney", "edits", Kind::EmptyList, "by the active playbook"),
    ("previewJourney", "set", Kind::EmptyMap, "nothing to set"),
    ("previewJourney", "data", Kind::EmptyMap, "required fields get blank values"),
    ("resolveDraft", "keep", Kind::EmptyList, "the published values win"),
    ("testChannel", "edits", Kind::EmptyList, "by the active playbook"),
    ("previewMessages", "edits", Kind::EmptyList, "by the active playbook"),
    ("sendTestMessage", "edits", Kind::EmptyList, "by the active playbook"),
    ("*", "files[0].name", Kind::Any, "a name for messages"),
];

#[test]
fn invalid_field_is_reported_without_side_effects() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path());
    let bodies = bodies::all(&client);
    let mut faults = Vec::new();
    let mut excused = BTreeSet::new();
    let mut tried = 0;
    for body in &bodies {
        let before = state(&client);
        for slip in mutations::for_body(body) {
            if let Some(place) = allowed(body, &slip) {
                excused.insert(place);
                continue;
            }
            tried += 1;
            if let Err(fault) = body.refuses(&client, &slip) {
                faults.push(format!("{} {}: {}: {fault}", body.operation, slip.field, slip.display_text()));
            }
        }
        let after = state(&client);
        if after != before {
            faults.push(format!("{}: something happened: {before} became {after}", body.operation));
        }
    }
    assert!(faults.is_empty(), "{} of {tried} slips:\n{}", faults.len(), faults.join("\n"));
    assert!(tried > 1_000, "{tried} slips are too few to be all");
    let idle: Vec<_> =
        (0..ALLOWED.len()).filter(|place| !excused.contains(place)).map(|at| ALLOWED[at]).collect();
    assert!(idle.is_empty(), "nothing is let through by {idle:?}");
    for body in &bodies {
        body.assert_accepted(&client);
    }
    node.stop().unwrap();
}

#[test]
fn every_request_body_has_a_complete_example() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path());
    let bodies = bodies::all(&client);
    let document = client.get("/openapi.json").json();
    for route in ROUTES.described().filter(|route| {
        !route.request_bodies.is_empty()
            && !route.path.starts_with("/segment/")
            && route.path != "/v1/bounces"
    }) {
        let mut examples = bodies.iter().filter(|body| body.operation == route.operation);
        let body = examples.next().unwrap_or_else(|| panic!("write down a body for {}", route.operation));
        // Fields that exclude each other are spread over several bodies.
        let mut example = body.right.clone();
        for (name, field) in examples.filter_map(|other| other.right.as_object()).flatten() {
            if let Some(fields) = example.as_object_mut() {
                fields.entry(name).or_insert_with(|| field.clone());
            }
        }
        let method = route.method.as_str().to_lowercase();
        let content = &document["paths"][route.path][&method]["requestBody"]["content"];
        for kind in content.as_object().unwrap().values() {
            let schema = kind["schema"].get("x-line").unwrap_or(&kind["schema"]);
            let of_item = if schema["type"] == "array" { &schema["items"] } else { schema };
            let last = example.as_array().and_then(|items| items.last());
            let value = last.unwrap_or(&example);
            every_field(&document, of_item, value, route.operation);
        }
    }
    node.stop().unwrap();
}

/// Fails for a field that a schema knows and a value does not have.
fn every_field(document: &Json, schema: &Json, value: &Json, at: &str) {
    let schema = match schema["$ref"].as_str() {
        Some(place) => document.pointer(place.trim_start_matches('#')).unwrap(),
        None => schema,
    };
    for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
        if bodies::NEVER_SENT.contains(&name.as_str()) {
            continue;
        }
        let field = value.get(name).unwrap_or_else(|| panic!("write {name} down in the body of {at}"));
        match field.get(0) {
            Some(first) => every_field(document, &inner["items"], first, name),
            None => every_field(document, inner, field, name),
        }
    }
}

#[test]
fn invalid_path_or_query_is_reported_without_side_effects() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path());
    bodies::all(&client);
    let before = state(&client);
    let long = "x".repeat(300);
    let check = |method: &str, path: &str, code: &str, named: &str| {
        let reply = client.send(method, path, &[("content-type", "application/json")], b"{}");
        let details = problem(&reply).unwrap_or_else(|fault| panic!("{method} {path}: {fault}"));
        assert_eq!(details["code"], code, "{method} {path}: {details}");
        assert!(details["detail"].as_str().unwrap().contains(named), "{method} {path}: {details}");
    };
    for route in ROUTES.described() {
        let fill = |id: &str| {
            let path =
                route.path.replace("{decision_id}", id).replace("{contact_id}", id).replace("{alias}", id);
            let path = path.replace("{instance}", id).replace("{journey}", id);
            (route.path != path).then(|| path.replace("{id}", "ann"))
        };
        let method = route.method.as_str();
        for wrong in [&*long, "%00", "a%0Ab", "%FF", "%4"] {
            if route.path.contains("/customers/{id}") {
                // What a query needs is there: it is read before the path.
                let query = if route.operation == "removeOverride" { "?offer=data-xl" } else { "" };
                let path = route.path.replace("{id}", wrong) + query;
                check(method, &path, "bad_customer_id", "customer");
            } else if route.path.contains("{id}") {
                check(method, &route.path.replace("{id}", wrong), "bad_id", "id");
            }
            let code = if route.path.contains("{alias}") { "bad_alias" } else { "bad_id" };
            if let Some(path) = fill(wrong) {
                check(method, &path, code, if code == "bad_alias" { "alias" } else { "must be 1 to" });
            }
        }
        let path = route.path.replace("{id}", "ann");
        // A gateway chooses the parameters of its callbacks.
        if !path.contains('{') && !path.starts_with("/v1/channels/") {
            check(method, &format!("{path}?zzzz=1"), "bad_query", "zzzz");
        }
    }
    for list in ["contacts", "decisions"] {
        let check = |query: &str, code: &str, named: &str| {
            check("GET", &format!("/v1/customers/ann/{list}?{query}"), code, named);
        };
        for limit in ["0", "501", "-1", "9223372036854775807"] {
            check(&format!("limit={limit}"), "bad_limit", "limit");
        }
        for limit in ["1.5", "many", "", "9223372036854775808", "1e3", "1&limit=2"] {
            check(&format!("limit={limit}"), "bad_query", "");
        }
        for time in ["noon", "2026-10-01T09:00:00", "1700000000", ""] {
            check(&format!("from={time}"), "bad_query", "");
            check(&format!("to={time}"), "bad_query", "");
        }
        check("from=2026-02-01T00:00:00Z&to=2026-01-01T00:00:00Z", "bad_query", "to is before from");
        let far = format!("{:x<40}", "");
        for cursor in ["7a", "zz", "3a", "0", "%00", "392e393a61", &far, &long] {
            check(&format!("cursor={cursor}"), "bad_cursor", "cursor");
        }
    }
    check("GET", "/v1/learning?limit=0", "bad_limit", "limit");
    check("GET", "/v1/learning?limit=10001", "bad_limit", "limit");
    check("GET", "/v1/learning?limit=-1", "bad_query", "");
    check("POST", "/v1/playbooks?dry_run=perhaps", "bad_query", "");
    check("POST", "/v1/playbooks?dry_run=true&dry_run=false", "bad_query", "dry_run");
    assert_eq!(state(&client), before);
    node.stop().unwrap();
}

#[test]
fn binary_mode_event_is_validated_by_the_same_rules() {
    let dir = tempfile::tempdir().unwrap();
    let (node, client) = start(dir.path());
    let right = [("ce-specversion", "1.0"), ("ce-id", "b1"), ("ce-source", "test"), ("ce-type", "test.seen")];
    let right = [&right[..], &[("ce-subject", "ann"), ("ce-time", "2026-10-01T09:00:00Z")]].concat();
    let data = bodies::event()["data"].to_string();
    let before = state(&client);
    let send = |headers: &[(&str, &str)], data: &str| {
        let headers = [headers, &[("content-type", "application/json")]].concat();
        client.send("POST", "/v1/events", &headers, data.as_bytes())
    };
    let check = |name: &str, value: Option<&str>| {
        let mut headers: Vec<_> = right.iter().copied().filter(|(known, _)| *known != name).collect();
        headers.extend(value.map(|value| (name, value)));
        let reply = send(&headers, &data);
        let detail = refused_event(&reply).unwrap_or_else(|fault| panic!("{name} {value:?}: {fault}"));
        let attribute = name.trim_start_matches("ce-");
        assert!(detail.contains(attribute), "{name} {value:?}: {detail}");
    };
    let long = "x".repeat(300);
    for (name, _) in &right[..5] {
        for wrong in [None, Some(""), Some("%00"), Some("%FF"), Some("%4"), Some(&*long)] {
            check(name, wrong);
        }
    }
    for wrong in ["noon", "2999-01-01T00:00:00Z", "0001-01-01T00:00:00Z", "%00"] {
        check("ce-time", Some(wrong));
    }
    let twice = data.replacen('{', "{\"mb\":1,", 1);
    assert!(refused_event(&send(&right, &twice)).unwrap().contains("mb"));
    assert_eq!(state(&client), before);
    assert_eq!(send(&right, &data).json()["accepted"], 1);
    node.stop().unwrap();
}

fn allowed(body: &Body, mutation: &Mutation) -> Option<usize> {
    // These take the same bodies as another operation.
    let is_event = ["postCloudEvents", "importEvents"].contains(&body.operation);
    let asked = match body.operation {
        _ if is_event => "postEvents",
        "checkTagsImport" | "checkConsentsImport" | "checkEventsImport" => "checkImport",
        other => other.trim_end_matches("ByAddress"),
    };
    let fits = |(operation, field, kind, _): &(&str, &str, Kind, &str)| {
        (*operation == "*" || *operation == asked)
            && *field == mutation.field.trim_start_matches("[0].").trim_start_matches("[1].")
            && (*kind == mutation.kind || (*kind == Kind::Any && mutation.kind != Kind::Twice))
    };
    ALLOWED.iter().position(fits)
}

impl Body {
    /// Sends the body with a slip in it, in all the ways it can be sent.
    fn refuses(&self, client: &RawClient, mutation: &Mutation) -> Result<(), String> {
        for sent in &self.sent {
            let reply = sent.send(client, self, &mutation.text);
            let detail = match sent {
                BodyFormat::Object | BodyFormat::Sink(_) => {
                    problem(&reply).map(|details| details.to_string())
                }
                BodyFormat::Event(_) => refused_event(&reply),
                BodyFormat::Lines => refused_lines(&reply),
            }?;
            if !mutation.names.iter().any(|name| detail.contains(name)) {
                return Err(format!("none of {:?} is named in {detail}", mutation.names));
            }
        }
        Ok(())
    }

    /// Sends the body as it is: what the slips were tried on was right.
    fn assert_accepted(&self, client: &RawClient) {
        let reply = self.sent[0].send(client, self, &self.right.to_string());
        if reply.status == 204 {
            return;
        }
        assert_eq!(reply.status, 200, "{}: {}", self.operation, String::from_utf8_lossy(&reply.body));
        let rejected = reply.json().get("rejected_count").cloned().unwrap_or(json!(0));
        assert_eq!(rejected, 0, "{}: {}", self.operation, reply.json());
    }
}

/// What may not change.
fn state(client: &RawClient) -> String {
    let view = client.get("/v1/customers/ann");
    let playbooks = client.get("/v1/playbooks").json();
    let preflight = client.get("/v1/playbooks/preflight").status;
    let revision = &view.headers["x-rapport-revision"];
    format!(
        "revision {revision}, links {}, playbooks {playbooks}, preflight {preflight}",
        view.json()["links"]
    )
}

fn problem(reply: &Reply) -> Result<Json, String> {
    let text = String::from_utf8_lossy(&reply.body);
    if !(400..500).contains(&reply.status) || reply.headers["content-type"] != "application/problem+json" {
        return Err(format!("{}, not a problem: {text}", reply.status));
    }
    let problem = reply.json();
    if problem["detail"].as_str().is_some_and(|detail| !detail.is_empty()) && problem["code"].is_string() {
        Ok(problem)
    } else {
        Err(format!("says too little: {text}"))
    }
}

fn refused_event(reply: &Reply) -> Result<String, String> {
    match reply.status {
        200 => refused_lines(reply),
        _ => problem(reply).map(|details| details["detail"].to_string()),
    }
}

fn refused_lines(reply: &Reply) -> Result<String, String> {
    let answer = reply.json();
    let done =
        ["accepted", "duplicate", "applied", "unchanged"].iter().any(|done| answer[done].as_u64() > Some(0));
    let rejected = &answer["rejected"][0];
    match (done, rejected["detail"].as_str()) {
        (false, Some(detail)) if !detail.is_empty() && rejected["code"].is_string() => Ok(detail.to_owned()),
        _ => Err(format!("not rejected: {answer}")),
    }
}

fn start(dir: &Path) -> (BackgroundNode, RawClient) {
    let playbook = dir.join("playbook");
    std::fs::create_dir_all(&playbook).unwrap();
    std::fs::write(playbook.join("all.yaml"), bodies::PLAYBOOK).unwrap();
    let options = NodeOptions { data_dir: dir.join("data"), playbook_dir: Some(playbook), ..test_options() };
    let node = node::harness::start_node(options, node::Environment::system())
        .unwrap_or_else(|error| panic!("{error}"));
    let client = RawClient(node.address());
    (node, client)
}
