//! The calls that an operator's systems and channels make for a batch of customers.

use super::behaviour::Customer;
use super::calls::Calls;
use super::events::{self, Event, Occasion};
use super::gateway::{Inbox, Message};
use super::purchases;
use super::subscribers::{Persona, Subscriber};
use super::world::World;
use crate::error::Failure;
use crate::rng::Rng;
use node_api::response::{ResponseReport, ResponseWord};
use node_api::url::{customer_path, encode};
use playbook::Playbook;
use playbook::base::timestamp::{DAY_MS, MINUTE_MS, Timestamp};
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The daily probability that a customer uses an inbound channel.
const VISIT_PROBABILITY: f64 = 0.04;
/// The channel and placement of a visit, with their weights.
const VISITS: [((&str, &str), u32); 3] = [(("app", "home_banner"), 65), (("web", "plans"), 20), (CALL, 15)];
const CALL: (&str, &str) = ("desk", "call");
/// The probabilities that a message fails, and that a customer who reads a marketing text without interest replies STOP.
const FAILURE_PROBABILITY: f64 = 0.02;
const STOP_PROBABILITY: f64 = 0.01;
/// The reply with which a customer accepts a text that asks for it.
const YES: &str = "YES";
/// The time between a customer's events in one round.
const EVENT_INTERVAL_MS: i64 = 4 * MINUTE_MS;
/// Enough for the highest target of the recipe `prepaid-life-cycle` (EUR).
const PROMPTED_TOP_UP: f64 = 30.0;

/// What a customer does besides reading their messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    Reading,
    /// Everything that happens in a day, perhaps with a visit.
    Day,
    Visit,
    Occasion(Occasion),
}

/// Makes the calls of one batch of customers at one time.
pub struct Player<'a> {
    world: &'a World,
    /// The active playbook, which a visitor may have changed.
    playbook: &'a Playbook,
    calls: &'a Calls<'a>,
    day: u32,
    now: Timestamp,
    /// Events that are sent together at the end.
    events: Vec<Value>,
    visit_count: u32,
}

#[derive(Deserialize)]
struct Outcome {
    code: Option<String>,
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

impl<'a> Player<'a> {
    pub fn new(
        world: &'a World,
        playbook: &'a Playbook,
        calls: &'a Calls<'a>,
        day: u32,
        now: Timestamp,
    ) -> Self {
        Player { world, playbook, calls, day, now, events: Vec::new(), visit_count: 0 }
    }

    /// Creates the customers who join today, with their addresses, earlier purchases and last top-up.
    pub fn register(&mut self, batch: &[Customer]) -> Result<(), Failure> {
        let world = self.world;
        let day = self.day;
        let subscribers = batch.iter().map(|customer| &customer.subscriber);
        let joining = subscribers.filter(move |subscriber| subscriber.joins_on == day);
        self.import(
            "/v1/imports/consents",
            joining.clone().flat_map(|subscriber| subscriber.consents(world)),
        )?;
        self.import("/v1/imports/tags", joining.clone().map(|subscriber| subscriber.tag_line(world)))?;
        let aliases = |subscriber: &Subscriber| {
            subscriber.addresses().map(|alias| json!({"customer": subscriber.id, "alias": alias}))
        };
        self.import("/v1/imports/aliases", joining.clone().flat_map(aliases))?;
        self.import("/v1/imports/purchases", purchases::lines(world, joining.clone(), self.now))?;
        for subscriber in joining {
            if subscriber.persona == Persona::Prepaid && !subscriber.is_new() {
                let at = self.now.plus_ms(-i64::from(subscriber.days_since_top_up(0) + 2) * DAY_MS);
                events::top_up("t-earlier", subscriber.top_up_amount)
                    .into_iter()
                    .for_each(|event| self.record(subscriber, at, event));
            }
        }
        Ok(())
    }

    /// Imports earlier usage, and once a month the scores that would otherwise expire.
    pub fn import_tags(&self, batch: &[Customer]) -> Result<(), Failure> {
        let subscribers = batch.iter().map(|customer| &customer.subscriber);
        let usage = subscribers.clone().filter_map(|subscriber| subscriber.usage_line(self.world, self.day));
        let scored =
            subscribers.filter(|subscriber| self.day.is_multiple_of(30) && subscriber.joins_on < self.day);
        self.import("/v1/imports/tags", usage.chain(scored.map(Subscriber::score_line)))
    }

    /// Imports the new prices, and then the list of the customers who must be notified.
    pub fn import_price_rise(&self, batch: &[Customer]) -> Result<(), Failure> {
        let line = |customer: &Customer| customer.subscriber.price_rise_line(self.world, self.day);
        let lines =
            Vec::from_iter(batch.iter().filter(|customer| !customer.actual.has_left).filter_map(line));
        let ids = Vec::from_iter(lines.iter().map(|line| line["customer"].clone()));
        self.import("/v1/imports/tags", lines.into_iter())?;
        if !ids.is_empty() {
            self.calls.post::<IgnoredAny>("/v1/audiences/price-rise", &json!({"add": ids}))?;
        }
        Ok(())
    }

    /// Lets a customer read their inbox, and then act.
    pub fn play(
        &mut self,
        customer: &mut Customer,
        activity: Activity,
        inbox: &Inbox,
        rng: &mut Rng,
    ) -> Result<(), Failure> {
        let world = self.world;
        let day = self.day;
        if customer.is_erased {
            return Ok(());
        }

        let mut events = Vec::new();
        for order in &inbox.orders {
            if order.needs_report {
                let path =
                    customer_path(&customer.subscriber.id, &format!("/orders/{}", encode(&order.order_id)));
                self.calls.post::<IgnoredAny>(&path, &json!({"state": "done"}))?;
            }

            // A journey's later orders, such as a call-back, also name the offer that was accepted.
            let offer = order.offer.as_deref().and_then(|id| self.playbook.offer(id));
            if let Some(offer) = offer.filter(|offer| offer.order().is_some_and(|id| **id == *order.order)) {
                events.extend(customer.receive(world, day, offer, order.data["price"].as_f64()));
            }
        }
        for message in &inbox.messages {
            events.extend(self.read_message(customer, message, rng)?);
        }

        match activity {
            Activity::Day if day >= customer.subscriber.joins_on => {
                events.extend(customer.act(world, day));
                if !customer.actual.has_left {
                    self.use_phone(customer, rng)?;
                }
            }
            Activity::Day | Activity::Reading => {}
            Activity::Visit => {
                self.visit(customer, rng.pick_weighted(&VISITS), rng)?;
            }
            Activity::Occasion(occasion) => {
                events.extend(occasion.events(world, &customer.subscriber, &self.now.ms().to_string(), rng));
            }
        }
        events.into_iter().for_each(|event| self.record(&customer.subscriber, self.now, event));
        Ok(())
    }

    /// Sends the events. Returns those that were acknowledged.
    pub fn finish(mut self) -> Result<Vec<Value>, Failure> {
        let Some(rejected) = self.calls.import("/v1/events", &mut self.events.iter())? else {
            return Ok(Vec::new());
        };
        self.events.retain(|event| rejected.iter().all(|line| line.id.as_deref() != event["id"].as_str()));
        Ok(self.events)
    }

    fn use_phone(&mut self, customer: &Customer, rng: &mut Rng) -> Result<(), Failure> {
        let events = events::on_day(self.world, &customer.subscriber, self.day);
        let mut at = self.now.plus_ms(-EVENT_INTERVAL_MS * events.len() as i64);
        for event in events {
            self.record(&customer.subscriber, at, event);
            at = at.plus_ms(EVENT_INTERVAL_MS);
        }
        if customer.calls_to_cancel(self.day) {
            // After a rejection, the agent asks for a better offer.
            if self.visit(customer, CALL, rng)? == Some(ResponseWord::Rejected) {
                self.visit(customer, CALL, rng)?;
            }
        } else if rng.random_bool(VISIT_PROBABILITY) {
            self.visit(customer, rng.pick_weighted(&VISITS), rng)?;
        }
        Ok(())
    }

    /// Returns the response to the best offer, if there is one.
    fn visit(
        &mut self,
        customer: &Customer,
        (channel, placement): (&str, &str),
        rng: &mut Rng,
    ) -> Result<Option<ResponseWord>, Failure> {
        self.visit_count += 1;
        let request_id = format!("{}-{}", self.now.ms(), self.visit_count);
        let request =
            json!({"channel": channel, "placement": placement, "limit": 1, "request_id": request_id});
        let path = customer_path(&customer.subscriber.id, "/decisions");
        let Some(decision) = self.calls.post::<Decision>(&path, &request)? else { return Ok(None) };
        let Some(offer) = decision.items.first().and_then(|item| self.playbook.offer(&item.offer)) else {
            return Ok(None);
        };
        let id = &decision.decision_id;
        let mut response = customer.respond(self.world, offer, channel, "", rng);
        // Only events accept such an offer.
        if response == ResponseWord::Accepted && offer.accepted_by().is_some() {
            response = ResponseWord::Seen;
        }

        let mut report = ResponseReport::for_offer(id, &offer.id, response, id.clone());
        if channel == "desk" && response == ResponseWord::Rejected {
            report.reason = Some(rng.pick(&["too expensive", "no need", "bad timing"]).to_owned());
        }
        self.post_response(&customer.subscriber.id, "/responses", &report, response)?;
        Ok(Some(response))
    }

    /// Reports only the last status of a message, which implies the earlier ones.
    fn read_message(
        &self,
        customer: &mut Customer,
        message: &Message,
        rng: &mut Rng,
    ) -> Result<Vec<Event>, Failure> {
        let offer = self.playbook.offer(&message.offer);
        let channel = message.channel.as_str();
        let text = message.content["text"].as_str().unwrap_or_default();
        let mut response = if rng.random_bool(FAILURE_PROBABILITY) {
            ResponseWord::Failed
        } else if rng.random_bool(if channel == "sms" { 0.8 } else { 0.45 }) {
            let response = offer.map(|offer| customer.respond(self.world, offer, channel, text, rng));
            response.filter(|response| *response != ResponseWord::Ignored).unwrap_or(ResponseWord::Seen)
        } else {
            ResponseWord::Delivered
        };
        let mut events = Vec::new();
        let mut reply = None;
        match (response, offer) {
            (ResponseWord::Accepted, Some(offer)) if offer.accepted_by().is_some() => {
                response = ResponseWord::Seen;
                events.extend(events::top_up(&message.contact_id, PROMPTED_TOP_UP));
            }
            (ResponseWord::Accepted, _) if channel == "sms" && text.contains(YES) => {
                response = ResponseWord::Seen;
                reply = Some(YES);
            }
            (ResponseWord::Seen, Some(_)) if channel == "sms" && rng.random_bool(STOP_PROBABILITY) => {
                reply = Some("STOP");
            }
            (ResponseWord::Seen, None) if message.offer == "abandoned-cart" => {
                events = customer.reconsider_cart(rng);
            }
            (ResponseWord::Seen, None) if text.contains("recommend us") => {
                reply = Some(rng.pick(&["10", "9", "8", "4"]));
            }
            _ => {}
        }
        let id = Some(message.contact_id.clone());
        let report =
            ResponseReport { contact_id: id.clone(), response_id: id, ..ResponseReport::new(response) };
        self.post_response(&message.customer, "/responses", &report, response)?;
        if let Some(text) = reply {
            let id = &message.contact_id;
            let reply = json!({"reply_id": id, "contact_id": id, "channel": channel, "text": text});
            let meaning = if text == YES { ResponseWord::Accepted } else { response };
            self.post_response(&message.customer, "/replies", &reply, meaning)?;
        }
        Ok(events)
    }

    /// Posts a report or a reply that means `response`, and counts an acceptance that was not applied.
    fn post_response(
        &self,
        customer: &str,
        route: &str,
        body: &impl Serialize,
        response: ResponseWord,
    ) -> Result<(), Failure> {
        let outcome = self.calls.post::<Outcome>(&customer_path(customer, route), body)?;
        let code = outcome.and_then(|outcome| outcome.code);
        if let Some(code) = code.filter(|_| response == ResponseWord::Accepted) {
            self.calls.count_refusal(&code, &format!("an acceptance by {customer}"));
        }
        Ok(())
    }

    fn record(&mut self, subscriber: &Subscriber, at: Timestamp, (kind, data): Event) {
        self.events.push(json!({
            "specversion": "1.0", "id": format!("{}-{}-{}", subscriber.id, at.ms(), self.events.len()), "source": "/demo",
            "type": kind, "subject": subscriber.id, "time": at.to_string(), "data": data,
        }));
    }

    fn import(&self, path: &str, lines: impl Iterator<Item = Value>) -> Result<(), Failure> {
        self.calls.import(path, &mut Vec::from_iter(lines).iter()).map(drop)
    }
}
