//! Generates and sends the requests of one benchmark connection.

use super::mix::Operation;
use super::population::customer_id;
use crate::client::{CallError, Client};
use crate::clock::now;
use crate::rng::Rng;
use crate::zipf::Zipf;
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

/// Recent decisions that each connection keeps, to send responses to them.
const DECISIONS_MAX: usize = 64;

/// The request generator of one connection.
pub struct Caller<'a> {
    client: &'a Client,
    zipf: &'a Zipf,
    rng: Rng,
    /// Makes ids unique to this connection and run.
    id_prefix: String,
    sent: u64,
    bulk_size: u16,
    decisions: Vec<PastDecision>,
}

/// The fields of a decision that the services of `benches/baselines` return too.
#[derive(Deserialize)]
struct MinimalDecision {
    decision_id: String,
    items: Vec<MinimalDecisionItem>,
}

#[derive(Deserialize)]
struct MinimalDecisionItem {
    offer: Name,
}

struct PastDecision {
    customer: String,
    decision_id: String,
    offer: Name,
}

/// The operation that was actually sent, and its result.
pub struct CallOutcome {
    /// `Inbound` replaces `Response` when there is no decision to respond to.
    pub operation: Operation,
    /// `None` on success.
    pub error_code: Option<String>,
}

impl<'a> Caller<'a> {
    /// Creates the caller for connection `number` of the run named `run`.
    pub fn new(
        client: &'a Client,
        zipf: &'a Zipf,
        run: &str,
        number: u64,
        seed: u64,
        bulk_size: u16,
    ) -> Self {
        let rng = Rng::new(seed, number);
        Caller {
            client,
            zipf,
            rng,
            id_prefix: format!("{run}-{number}"),
            sent: 0,
            bulk_size,
            decisions: Vec::new(),
        }
    }

    /// The connection's random number generator, also used to pick the next operation.
    pub fn rng(&mut self) -> &mut Rng {
        &mut self.rng
    }

    pub fn make_call(&mut self, operation: Operation) -> CallOutcome {
        self.sent += 1;
        let operation = match operation {
            Operation::Response if self.decisions.is_empty() => Operation::Inbound,
            other => other,
        };
        let result = match operation {
            Operation::Event => self.send_event(),
            Operation::Bulk => self.send_bulk(),
            Operation::Inbound => self.decide("app", DirectionWord::Inbound),
            Operation::Outbound => self.decide("sms", DirectionWord::Outbound),
            Operation::Response => self.respond(),
            Operation::View => self.view_customer(),
        };
        CallOutcome { operation, error_code: result.err() }
    }

    fn sample_customer(&mut self) -> String {
        customer_id(self.zipf.sample(&mut self.rng))
    }

    fn generate_event(&mut self, number: u64) -> Value {
        json!({
            "specversion": "1.0", "id": format!("{}-{}-{number}", self.id_prefix, self.sent), "source": "bench",
            "type": "bench.used", "subject": self.sample_customer(), "time": now().to_string(),
            "data": {
                "mb": self.rng.between(0.1, 400.0), "cost": self.rng.between(0.0, 2.0),
                "cell": format!("cell-{}", self.rng.int_between(0, 999)), "roaming": self.rng.random_bool(0.1),
            },
        })
    }

    fn send_event(&mut self) -> Result<(), String> {
        let event = self.generate_event(0);
        let response = self.client.post_event(&event).map_err(|error| failure_code(&error))?;
        check_all_accepted(&response, 1)
    }

    fn send_bulk(&mut self) -> Result<(), String> {
        let mut lines = String::new();
        for number in 0..self.bulk_size {
            let _ = writeln!(lines, "{}", self.generate_event(number.into()));
        }
        let response = self
            .client
            .post_lines::<EventsAnswer>("/v1/events", lines.as_bytes())
            .map_err(|error| failure_code(&error))?;
        check_all_accepted(&response, self.bulk_size.into())
    }

    fn decide(&mut self, channel: &str, direction: DirectionWord) -> Result<(), String> {
        let customer = self.sample_customer();
        let request = DecisionQuestion {
            channel: channel.into(),
            direction: Some(direction),
            limit: Some(13),
            ..DecisionQuestion::default()
        };
        let response = self.client.post::<MinimalDecision>(&customer_path(&customer, "/decisions"), &request);
        let MinimalDecision { decision_id, items } =
            response.map_err(|error| failure_code(&error))?.into_inner();
        if let Some(first) = items.into_iter().next() {
            if self.decisions.len() == DECISIONS_MAX {
                self.decisions.remove(0);
            }
            self.decisions.push(PastDecision { customer, decision_id, offer: first.offer });
        }
        Ok(())
    }

    fn respond(&mut self) -> Result<(), String> {
        let Some(decision) = self.decisions.pop() else { return Ok(()) };
        let id = format!("{}-{}", self.id_prefix, self.sent);
        let mut report =
            ResponseReport::for_offer(&decision.decision_id, &decision.offer, ResponseWord::Clicked, id);
        report.at = Some(Time(now()));
        let path = customer_path(&decision.customer, "/responses");
        self.client.post::<IgnoredAny>(&path, &report).map(|_| ()).map_err(|error| failure_code(&error))
    }

    fn view_customer(&mut self) -> Result<(), String> {
        let path = customer_path(&self.sample_customer(), "");
        self.client.get::<IgnoredAny>(&path).map(|_| ()).map_err(|error| failure_code(&error))
    }
}

/// Duplicates count as accepted, since the call may have been retried.
fn check_all_accepted(response: &EventsAnswer, sent: u64) -> Result<(), String> {
    if response.accepted + response.duplicate == sent {
        return Ok(());
    }
    Err(response.rejected.first().map_or("not_all_events_taken", |event| &event.code).to_owned())
}

/// The code under which the report counts a failure.
fn failure_code(error: &CallError) -> String {
    match error {
        CallError::NoNode { .. } => "no_node".to_owned(),
        CallError::Interrupted { .. } => "interrupted".to_owned(),
        CallError::Refused(problem) if !problem.code.is_empty() => problem.code.clone(),
        CallError::Refused(problem) => format!("http_{}", problem.status),
        CallError::NotRapport { .. } => "not_rapport".to_owned(),
    }
}
