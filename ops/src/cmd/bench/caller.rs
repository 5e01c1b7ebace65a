//! The calls of one connection.

use super::mix::Operation;
use super::population::customer_id;
use super::zipf::Zipf;
use crate::client::{CallError, Client};
use crate::clock::now;
use crate::rng::Rng;
use node_api::decision::{DecisionQuestion, DirectionWord};
use node_api::event::EventsAnswer;
use node_api::response::{ResponseReport, ResponseWord};
use node_api::time::Time;
use node_api::url::customer_path;
use playbook::Name;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::fmt::Write;

/// Decisions remembered for responses: the last 64 of a connection.
const DECISIONS_MAX: usize = 64;

/// One connection's calls.
pub struct Caller<'a> {
    client: &'a Client,
    zipf: &'a Zipf,
    rng: Rng,
    /// Makes ids unique to this connection and run.
    name: String,
    sent: u64,
    bulk: u16,
    decisions: Vec<PastDecision>,
}

/// The fields of a decision that the services of `benches/baselines` return too.
#[derive(Deserialize)]
struct Decided {
    decision_id: String,
    items: Vec<DecidedItem>,
}

#[derive(Deserialize)]
struct DecidedItem {
    offer: Name,
}

struct PastDecision {
    customer: String,
    decision_id: String,
    offer: Name,
}

/// A call that was made: what it turned out to be, and how it ended.
pub struct CallOutcome {
    /// A response without a decision to answer becomes a question.
    pub operation: Operation,
    /// Why it did not succeed.
    pub failed: Option<String>,
}

impl<'a> Caller<'a> {
    /// The calls of connection `number` in the run named `run`.
    pub fn new(client: &'a Client, zipf: &'a Zipf, run: &str, number: u64, seed: u64, bulk: u16) -> Self {
        let rng = Rng::new(seed, number);
        Caller { client, zipf, rng, name: format!("{run}-{number}"), sent: 0, bulk, decisions: Vec::new() }
    }

    /// Which operation comes next, and what depends on nothing but chance.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    pub fn make_call(&mut self, operation: Operation) -> CallOutcome {
        self.sent += 1;
        let operation = match operation {
            Operation::Response if self.decisions.is_empty() => Operation::Inbound,
            other => other,
        };
        let ended = match operation {
            Operation::Event => self.event(),
            Operation::Bulk => self.bulk(),
            Operation::Inbound => self.decide("app", DirectionWord::Inbound),
            Operation::Outbound => self.decide("sms", DirectionWord::Outbound),
            Operation::Response => self.respond(),
            Operation::View => self.view(),
        };
        CallOutcome { operation, failed: ended.err() }
    }

    fn customer(&mut self) -> String {
        customer_id(self.zipf.draw(&mut self.rng))
    }

    fn one_event(&mut self, number: u64) -> Value {
        json!({
            "specversion": "1.0", "id": format!("{}-{}-{number}", self.name, self.sent), "source": "bench",
            "type": "bench.used", "subject": self.customer(), "time": now().to_string(),
            "data": {
                "mb": self.rng.between(0.1, 400.0), "cost": self.rng.between(0.0, 2.0),
                "cell": format!("cell-{}", self.rng.whole(0, 999)), "roaming": self.rng.happens(0.1),
            },
        })
    }

    fn event(&mut self) -> Result<(), String> {
        let event = self.one_event(0);
        let answer = self.client.post_event(&event).map_err(|error| failure_code(&error))?;
        all_taken(&answer, 1)
    }

    fn bulk(&mut self) -> Result<(), String> {
        let mut lines = String::new();
        for number in 0..self.bulk {
            let _ = writeln!(lines, "{}", self.one_event(number.into()));
        }
        let answer = self
            .client
            .post_lines::<EventsAnswer>("/v1/events", lines.as_bytes())
            .map_err(|error| failure_code(&error))?;
        all_taken(&answer, self.bulk.into())
    }

    fn decide(&mut self, channel: &str, direction: DirectionWord) -> Result<(), String> {
        let customer = self.customer();
        let question = DecisionQuestion {
            channel: channel.into(),
            direction: Some(direction),
            limit: Some(13),
            ..DecisionQuestion::default()
        };
        let answer = self.client.post::<Decided>(&customer_path(&customer, "/decisions"), &question);
        let Decided { decision_id, items } = answer.map_err(|error| failure_code(&error))?.into_inner();
        if let Some(first) = items.into_iter().next() {
            if self.decisions.len() == DECISIONS_MAX {
                self.decisions.remove(0);
            }
            self.decisions.push(PastDecision { customer, decision_id, offer: first.offer });
        }
        Ok(())
    }

    fn respond(&mut self) -> Result<(), String> {
        let Some(decided) = self.decisions.pop() else { return Ok(()) };
        let id = format!("{}-{}", self.name, self.sent);
        let mut report =
            ResponseReport::for_offer(&decided.decision_id, &decided.offer, ResponseWord::Clicked, id);
        report.at = Some(Time(now()));
        let path = customer_path(&decided.customer, "/responses");
        self.client.post::<IgnoredAny>(&path, &report).map(|_| ()).map_err(|error| failure_code(&error))
    }

    fn view(&mut self) -> Result<(), String> {
        let path = customer_path(&self.customer(), "");
        self.client.get::<IgnoredAny>(&path).map(|_| ()).map_err(|error| failure_code(&error))
    }
}

/// Duplicates count as accepted, since the call may have been retried.
fn all_taken(answer: &EventsAnswer, sent: u64) -> Result<(), String> {
    if answer.accepted + answer.duplicate == sent {
        return Ok(());
    }
    Err(answer.rejected.first().map_or("not_all_events_taken", |event| &event.code).to_owned())
}

/// One word for a failure, to count by.
fn failure_code(error: &CallError) -> String {
    match error {
        CallError::NoNode { .. } => "no_node".to_owned(),
        CallError::Interrupted { .. } => "interrupted".to_owned(),
        CallError::Refused(problem) if !problem.code.is_empty() => problem.code.clone(),
        CallError::Refused(problem) => format!("http_{}", problem.status),
        CallError::NotRapport { .. } => "not_rapport".to_owned(),
    }
}
