//! Every name that validates has its value, in every key that takes an expression.
//!
//! One playbook has all these keys, and one script runs them all. A key gets the condition `NAME == NAME`, which is true if the name has a
//! value, and unknown otherwise. The script must then give what it gives with a true condition, and with the negation what it gives with a false one.

use crate::fixture::{Subject, map, request, response};
use compiler::compile::compile;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::fact::FactKind;
use engine::turn::Command;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS};
use playbook::base::value::Value;
use playbook::fields::TEXT_FIELDS;
use playbook::{Dictionary, Playbook};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;

/// Each `<<KEY|DEFAULT>>` is a place for a condition. Text after `#` tells apart several places of one key.
const PLAYBOOK: &str = include_str!("names.yaml");

/// Names that the request's context may have. The script sends them.
const CONTEXT: [&str; 6] = ["basket", "journey", "campaign", "sum", "unit", "valid_to"];
const OTHER_NAMES: [&str; 17] = [
    "t.one",
    "c.price",
    "c.volume",
    "c.lasts",
    "c.monthly_price",
    "c.target",
    "c.reward",
    "c.specs.mb",
    "data.amount",
    "data.ends_at",
    "event.time",
    "now()",
    "hour(now())",
    "days_since(t.seen_at)",
    "in_audience('all')",
    "(owns('router') ? 1 : 1 / (t.one - 1))",
    "responded('rejected', 'old', 30)",
];

struct Place {
    key: &'static str,
    default: &'static str,
}

fn places() -> Vec<Place> {
    let marks = PLAYBOOK.split("<<").skip(1).filter_map(|rest| rest.split_once(">>")?.0.split_once('|'));
    marks.map(|(key, default)| Place { key, default }).collect()
}

fn compile_with(key: &str, condition: &str) -> Result<Arc<Playbook>, String> {
    let fill = |text: String, place: &Place| {
        let condition = if place.key == key { condition } else { place.default };
        text.replace(&format!("<<{}|{}>>", place.key, place.default), &format!("({condition})"))
    };
    let text = places().iter().fold(PLAYBOOK.to_owned(), fill);
    let compiled = compile(&[("names.yaml".into(), text)], &Dictionary::default());
    compiled
        .map(|compiled| Arc::new(compiled.playbook))
        .map_err(|errors| errors.iter().map(|error| format!("{error}\n")).collect())
}

/// Runs commands, and notes everything that they cause.
struct Script {
    subject: Subject,
    trace: String,
}

impl Script {
    fn apply(&mut self, command: &Command) {
        let outcome = self.subject.apply(command);
        let items = Vec::from_iter(outcome.effects.decisions.iter().map(|logged| &logged.decision.items));
        // Only some costs can be reserved.
        let facts =
            Vec::from_iter(outcome.effects.facts.iter().filter(|fact| fact.kind != FactKind::Reservation));
        writeln!(self.trace, "{items:?} {facts:?}").expect("a string");
        for message in &outcome.effects.dispatches {
            writeln!(
                self.trace,
                "{:?} {:?}",
                message.content,
                message.order.as_ref().map(|order| &order.data)
            )
            .expect("a string");
            self.apply(&Command::Dispatched(crate::fixture::gateway_report(
                message,
                DispatchResult::Sent,
                self.subject.now,
            )));
        }
    }

    fn event(&mut self, kind: &str) {
        self.subject.wait(HOUR_MS);
        let now = self.subject.now;
        let data = map(&[("amount", Value::Int(50)), ("ends_at", Value::Text(now.to_string()))]);
        let id = format!("{kind} {now}").into();
        let event = engine::inputs::event::Event {
            id,
            source: "/test".into(),
            kind: kind.into(),
            at: Some(now),
            data,
        };
        self.apply(&Command::Events(vec![event]));
    }

    fn decide(&mut self, channel: &str, offer: &str) {
        let is_sent = channel == "sms";
        self.apply(&Command::Decide(Box::new(DecisionRequest {
            delivery: if is_sent { Delivery::Outbox } else { Delivery::default() },
            placement: Some("top".into()),
            line: Some("l1".into()),
            purpose: Some("marketing".into()),
            context: map(&CONTEXT.map(|name| (name, Value::Int(1)))),
            offer_filter: Some(OfferFilter::Offers([offer.into()].into())),
            ..request(channel, if is_sent { Direction::Outbound } else { Direction::Inbound })
        })));
    }

    fn respond(&mut self, kind: ResponseKind) {
        let decision_id = self.subject.logged.last().map(|logged| logged.decision.decision_id.clone());
        self.apply(&Command::Respond(Response { decision_id, ..response(kind) }));
    }

    fn wait(&mut self, ms: i64) {
        self.subject.wait(ms);
        self.apply(&Command::Timer(self.subject.now));
    }
}

fn run(playbook: &Arc<Playbook>) -> String {
    let mut script = Script { subject: Subject::consenting(Arc::clone(playbook)), trace: String::new() };
    script.subject.tag("one", Value::Int(1));
    script.event("joined");
    script.decide("app", "old");
    script.respond(ResponseKind::Rejected);
    script.subject.tag("ready", Value::Bool(true));
    script.trace.clear();

    script.event("recharge");
    for (channel, offer) in
        [("sms", "fixed"), ("app", "valued"), ("app", "planned"), ("sms", "plain"), ("app", "plain")]
    {
        script.decide(channel, offer);
    }
    script.respond(ResponseKind::Rejected);
    script.decide("app", "sibling");
    script.event("recharge");
    script.event("started");
    script.event("recharge");
    script.wait(DAY_MS);

    let customer = script.subject.customer();
    let tags = Vec::from_iter(
        playbook.tags.keys().map(|tag| customer.fresh_tag(*tag, playbook, script.subject.now)),
    );
    let versions = playbook.journeys.iter().map(|journey| &journey.version).chain([&playbook.id]);
    versions.fold(format!("{}{tags:?}", script.trace), |trace, version| trace.replace(&**version, ""))
}

fn names() -> Vec<String> {
    let fields = TEXT_FIELDS.iter().chain(&CONTEXT).map(|field| format!("c.{field}"));
    fields.chain(OTHER_NAMES.map(str::to_owned)).collect()
}

/// The faults of one place.
fn check(key: &str) -> Vec<String> {
    let result = |condition: &str| compile_with(key, condition).map(|playbook| run(&playbook));
    // They read the clock, as some names do: a holdout that reads it is treated more cautiously.
    let expected = ["now() == now()", "now() != now()"]
        .map(|constant| result(constant).unwrap_or_else(|errors| panic!("{key}: {errors}")));
    if expected[0] == expected[1] {
        return vec![format!("{key}: the script does not show its result")];
    }

    let has_value = |condition: &str| {
        result(condition).as_ref() == Ok(&expected[0])
            && result(&format!("!({condition})")).as_ref() == Ok(&expected[1])
    };
    // Offers share orders, so an order omits what its offer or journey lacks.
    let is_optional =
        |name: &str| key.starts_with("orders.") && ["c.unit", "c.valid_to", "c.journey"].contains(&name);
    let conditions =
        names().into_iter().filter(|name| !is_optional(name)).map(|name| format!("{name} == {name}"));
    let valid = Vec::from_iter(conditions.filter(|condition| compile_with(key, condition).is_ok()));
    if has_value(&valid.join(" && ")) {
        return Vec::new();
    }
    valid
        .iter()
        .filter(|condition| !has_value(condition))
        .map(|condition| format!("{key}: {condition}"))
        .collect()
}

mod slow {
    #[test]
    fn every_name_that_validates_has_its_value() {
        let faults = Vec::from_iter(super::places().iter().flat_map(|place| super::check(place.key)));
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    }
}

#[test]
fn the_playbook_has_every_key_that_takes_an_expression() {
    fn collect(schema: &serde_json::Value, path: &str, keys: &mut BTreeSet<String>) {
        if schema["title"].as_str().is_some_and(|title| title.ends_with("rule") || title.contains("formula"))
        {
            keys.insert(path.trim_start_matches('.').to_owned());
        }
        for (name, inner) in schema["properties"].as_object().into_iter().flatten() {
            collect(inner, &format!("{path}.{name}"), keys);
        }
        let alternatives = schema["anyOf"].as_array().into_iter().flatten();
        for inner in alternatives.chain(schema.get("items")).chain(schema.get("additionalProperties")) {
            collect(inner, path, keys);
        }
    }

    let mut keys = BTreeSet::new();
    collect(&serde_json::from_str(include_str!("../../../playbooks/schema.json")).unwrap(), "", &mut keys);
    for place in places() {
        keys.remove(place.key.split('#').next().unwrap());
    }
    // All formulas of an update have the same inputs, and a source's rule reads only its record.
    keys.retain(|key| !key.starts_with("events.updates.") && !key.starts_with("sources."));
    assert_eq!(keys, BTreeSet::new());
}
