//! The calls that an operator's systems and channels make for a batch of customers.

use super::behaviour::Customer;
use super::events::{self, Event};
use super::gateway::Message;
use super::subscribers::Subscriber;
use super::world::{Stream, World};
use crate::client::Client;
use crate::error::Failure;
use crate::rng::Rng;
use node_api::response::{ResponseReport, ResponseWord};
use node_api::url::{customer_path, encode};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

/// The daily probability that a customer uses an inbound channel.
const VISIT_PROBABILITY: f64 = 0.06;
/// The channel and placement of a visit, with their weights.
const VISITS: [((&str, &str), u32); 4] =
    [(("app", "home_banner"), 60), (("web", "plans"), 20), (("desk", "call"), 15), (("ivr", "menu"), 5)];
/// The probabilities that a message fails, and that a customer who reads a marketing text without interest replies STOP.
const FAILURE_PROBABILITY: f64 = 0.02;
const STOP_PROBABILITY: f64 = 0.025;

/// Makes the calls of one batch of customers on one day.
pub struct Player<'a> {
    world: &'a World,
    client: &'a Client,
    day: u32,
    /// Events that are sent together at the end.
    events: Vec<Value>,
}

#[derive(Deserialize)]
struct Decision {
    decision_id: String,
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    offer: String,
}

#[derive(Deserialize)]
struct Receipt {
    applied: bool,
}

#[derive(Deserialize)]
struct Import {
    rejected: Vec<Value>,
}

impl<'a> Player<'a> {
    pub fn new(world: &'a World, client: &'a Client, day: u32) -> Self {
        Player { world, client, day, events: Vec::new() }
    }

    /// Creates the customers, with their addresses, their plan and four weeks of usage.
    pub fn register(&mut self, batch: &[Customer]) -> Result<(), Failure> {
        let world = self.world;
        let subscribers = batch.iter().map(|customer| &customer.subscriber);
        self.import(
            "/v1/imports/consents",
            subscribers.clone().flat_map(|subscriber| subscriber.consents(world)),
        )?;
        self.import("/v1/imports/tags", subscribers.clone().map(|subscriber| subscriber.tag_line(world)))?;
        for subscriber in subscribers {
            for address in subscriber.addresses() {
                let path = customer_path(&subscriber.id, &format!("/aliases/{}", encode(&address)));
                self.client.put::<IgnoredAny>(&path, &json!({}))?;
            }
            if let Some(plan) = subscriber.plan() {
                let product = json!({"offer": plan, "status": "active"});
                self.record(subscriber, world.start(), ("tmf637.product", product));
            }
            let mut rng = world.rng(subscriber.number, 0, Stream::Usage);
            for week in (1..=4).rev() {
                let days_ago = 7 * week - (7 - subscriber.number % 7) % 7;
                let at = world.start().plus_ms(-i64::from(days_ago) * DAY_MS);
                self.record(subscriber, at, events::data_usage(subscriber, &mut rng));
            }
        }
        Ok(())
    }

    /// Imports the scores that would otherwise expire.
    pub fn import_scores(&self, batch: &[Customer]) -> Result<(), Failure> {
        let lines = batch.iter().map(|customer| customer.subscriber.score_line(self.world, self.day));
        self.import("/v1/imports/tags", lines)
    }

    /// Plays a customer's day at the time `at`.
    pub fn play(&mut self, customer: &mut Customer, inbox: &[Message], at: Timestamp) -> Result<(), Failure> {
        let mut events = customer.act(self.world, self.day);
        if !customer.actual.has_left {
            events.extend(events::on_day(self.world, &customer.subscriber, self.day));
            let mut rng = self.world.rng(customer.subscriber.number, self.day, Stream::Responses);
            if rng.random_bool(VISIT_PROBABILITY) {
                events.extend(self.visit(customer, &mut rng)?);
            }
            for message in inbox {
                events.extend(self.read_message(customer, message, &mut rng)?);
            }
        }
        events.into_iter().for_each(|event| self.record(&customer.subscriber, at, event));
        Ok(())
    }

    /// Sends the events.
    pub fn finish(mut self) -> Result<(), Failure> {
        let events = std::mem::take(&mut self.events);
        self.import("/v1/events", events.into_iter())
    }

    fn visit(&self, customer: &mut Customer, rng: &mut Rng) -> Result<Option<Event>, Failure> {
        let (channel, placement) = rng.pick_weighted(&VISITS);
        // Banners are for marketing. A caller may get a service action instead.
        let purpose = matches!(channel, "app" | "web").then_some("marketing");
        let request = json!({"channel": channel, "placement": placement, "purpose": purpose, "limit": 1});
        let path = customer_path(&customer.subscriber.id, "/decisions");
        let decision = self.client.post::<Decision>(&path, &request)?;
        let Some(offer) = decision.items.first().and_then(|item| self.world.playbook.offer(&item.offer))
        else {
            return Ok(None);
        };
        let id = &decision.decision_id;
        let response = customer.respond(offer, channel, "", rng);
        let mut report = ResponseReport::for_offer(id, &offer.id, response, id.clone());
        if channel == "desk" && response == ResponseWord::Rejected {
            report.reason = Some(rng.pick(&["too expensive", "no need", "bad timing"]).to_owned());
        }
        let is_accepted = self.report(customer, &report)? && response == ResponseWord::Accepted;
        Ok(if is_accepted { customer.accept(offer) } else { None })
    }

    /// Reports only the last status of a message, which implies the earlier ones.
    fn read_message(
        &self,
        customer: &mut Customer,
        message: &Message,
        rng: &mut Rng,
    ) -> Result<Option<Event>, Failure> {
        let offer = self.world.playbook.offer(&message.offer);
        let channel = message.channel.as_str();
        let response = if rng.random_bool(FAILURE_PROBABILITY) {
            ResponseWord::Failed
        } else if !rng.random_bool(if channel == "sms" { 0.7 } else { 0.4 }) {
            ResponseWord::Delivered
        } else {
            let text = message.content["text"].as_str().unwrap_or_default();
            let response = offer.map(|offer| customer.respond(offer, channel, text, rng));
            response.filter(|response| *response != ResponseWord::Ignored).unwrap_or(ResponseWord::Seen)
        };
        let id = Some(message.contact_id.clone());
        let report =
            ResponseReport { contact_id: id.clone(), response_id: id, ..ResponseReport::new(response) };
        let is_accepted = self.report(customer, &report)? && response == ResponseWord::Accepted;
        let is_annoyed = channel == "sms" && offer.is_some() && response == ResponseWord::Seen;
        if is_annoyed && rng.random_bool(STOP_PROBABILITY) {
            let reply = json!({"reply_id": message.contact_id, "channel": channel, "text": "STOP"});
            self.client.post::<IgnoredAny>(&customer_path(&message.customer, "/replies"), &reply)?;
        }
        Ok(offer.filter(|_| is_accepted).and_then(|offer| customer.accept(offer)))
    }

    /// Reports a response, and returns whether the node applied it. Late and repeated responses are not applied.
    fn report(&self, customer: &Customer, report: &ResponseReport) -> Result<bool, Failure> {
        Ok(self
            .client
            .post::<Receipt>(&customer_path(&customer.subscriber.id, "/responses"), report)?
            .applied)
    }

    fn record(&mut self, subscriber: &Subscriber, at: Timestamp, (kind, data): Event) {
        self.events.push(json!({
            "specversion": "1.0", "id": format!("{}-{}-{}", subscriber.id, at.ms(), self.events.len()), "source": "/demo",
            "type": kind, "subject": subscriber.id, "time": at.to_string(), "data": data,
        }));
    }

    fn import(&self, path: &str, lines: impl Iterator<Item = Value>) -> Result<(), Failure> {
        let body = lines.fold(String::new(), |body, line| body + &line.to_string() + "\n");
        if body.is_empty() {
            return Ok(());
        }
        match self.client.post_lines::<Import>(path, body.as_bytes())?.rejected.first() {
            Some(line) => Err(Failure::Failed(format!("{path} rejected a line of the simulation: {line}"))),
            None => Ok(()),
        }
    }
}
