//! The calls that a channel, a billing system or the network would make, counted as they are made.

use super::counts::PlayCounts;
use super::events::event;
use super::world::World;
use crate::client::{Answer, CallError, Client};
use crate::clock::{Stopwatch, now};
use crate::cmd::customer::decide::explain;
use node_api::consent::ConsentBody;
use node_api::customer::CustomerAnswer;
use node_api::decision::{DecisionAnswer, DecisionQuestion, DirectionWord, ItemAnswer};
use node_api::event::EventsAnswer;
use node_api::import::ImportAnswer;
use node_api::response::{ResponseAnswer, ResponseReport, ResponseWord};
use node_api::text_reply::{ReplyAnswer, ReplyReport};
use node_api::time::Time;
use node_api::url::customer_path;
use node_api::words::{Word, word_of};
use serde::de::IgnoredAny;
use serde_json::Value;

/// One connection's worth of calls.
pub struct Player<'a> {
    /// The world that is played.
    pub world: &'a World,
    /// What was counted.
    pub counts: PlayCounts,
    client: &'a Client,
    sent: u64,
}

/// A question to the decision.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// Where.
    pub channel: &'static str,
    /// Where in the channel.
    pub placement: &'a str,
    /// Where the customer is: shop, airport...
    pub place: Option<&'a str>,
}

/// Channels that we begin in.
pub const OUTBOUND: [&str; 3] = ["sms", "push", "email"];

impl<'a> Player<'a> {
    /// Nothing called yet.
    pub fn new(world: &'a World, client: &'a Client) -> Self {
        Player { world, counts: PlayCounts::new(), client, sent: 0 }
    }

    /// Sets tags, one line a customer.
    pub fn import_tags(&mut self, lines: &[Value]) -> Result<(), CallError> {
        let answer = self.client.post_lines::<ImportAnswer>("/v1/imports/tags", &joined(lines))?;
        self.counts.tagged += answer.applied + answer.unchanged;
        answer.rejected.iter().for_each(|line| self.count_rejected(&line.code, &line.detail));
        Ok(())
    }

    /// Records consents.
    pub fn put_consents(&mut self, customer: &str, records: &[ConsentBody]) -> Result<(), CallError> {
        self.client.put::<IgnoredAny>(&customer_path(customer, "/consents"), &records.to_vec())?;
        self.counts.consents += records.len() as u64;
        Ok(())
    }

    /// Streams events.
    pub fn stream_events(&mut self, events: &[Value]) -> Result<(), CallError> {
        if events.is_empty() {
            return Ok(());
        }
        let answer = self.client.post_lines::<EventsAnswer>("/v1/events", &joined(events))?;
        self.count_events(&answer);
        Ok(())
    }

    /// Sends one event that happens now.
    pub fn happens(&mut self, customer: &str, kind: &str, data: &Value) -> Result<(), CallError> {
        self.sent += 1;
        let at = now();
        let place = format!("now.{}.{}", at.ms(), self.sent);
        let answer = self.client.post_event(&event(self.world, customer, &place, at, kind, data))?;
        self.count_events(&answer);
        Ok(())
    }

    /// The customer came to us.
    pub fn ask(&mut self, customer: &str, ask: &Question<'_>) -> Result<DecisionAnswer, CallError> {
        let context = ask.place.map(|place| ("place", actors::Value::Text(place.to_owned())));
        let question = DecisionQuestion {
            channel: ask.channel.into(),
            placement: Some(ask.placement.into()),
            direction: Some(DirectionWord::Inbound),
            context: Some(context.into_iter().collect()),
            ..DecisionQuestion::default()
        };
        self.decide(customer, ask.channel, &question)
    }

    /// We would like to go to the customer.
    pub fn approach(&mut self, customer: &str, channel: &'static str) -> Result<DecisionAnswer, CallError> {
        let question = DecisionQuestion {
            channel: channel.into(),
            direction: Some(DirectionWord::Outbound),
            purpose: Some("marketing".into()),
            limit: Some(1),
            ..DecisionQuestion::default()
        };
        self.decide(customer, channel, &question)
    }

    /// The customer writes back.
    pub fn writes_back(
        &mut self,
        customer: &str,
        channel: &str,
        text: &str,
    ) -> Result<ReplyAnswer, CallError> {
        self.sent += 1;
        let reply_id = format!("reply.{}.{}", now().ms(), self.sent);
        let reply = ReplyReport {
            reply_id,
            channel: channel.into(),
            text: text.to_owned(),
            ..ReplyReport::default()
        };
        let answer = self.client.post::<ReplyAnswer>(&customer_path(customer, "/replies"), &reply)?;
        self.counts.responses += 1;
        Ok(answer.into_inner())
    }

    fn decide(
        &mut self,
        customer: &str,
        channel: &'static str,
        question: &DecisionQuestion,
    ) -> Result<DecisionAnswer, CallError> {
        let stopwatch = Stopwatch::start();
        let decision = self
            .client
            .post::<DecisionAnswer>(&customer_path(customer, "/decisions"), question)?
            .into_inner();
        self.counts.took(stopwatch.elapsed());
        let counted = self.counts.channels.entry(channel).or_default();
        counted.decisions += 1;
        if let Some(first) = decision.items.first() {
            counted.with_offer += 1;
            counted.contacts += u64::from(first.contact_id.is_some());
            *self.counts.firsts.entry(first.offer.to_string()).or_default() += 1;
        }
        let mut codes: Vec<&str> = decision.withheld.iter().map(|it| &*it.code).collect();
        codes.dedup();
        for code in codes {
            *self.counts.withheld.entry(code.to_owned()).or_default() += 1;
        }
        *self.counts.arms.entry(decision.arm.to_string()).or_default() += 1;
        self.counts.context_only += u64::from(decision.basis == "context_only");
        Ok(decision)
    }

    /// Says what became of a decision's top recommendation.
    pub fn respond(
        &mut self,
        customer: &str,
        decision: &DecisionAnswer,
        response: ResponseWord,
    ) -> Result<(), CallError> {
        decision.items.first().map_or(Ok(()), |first| self.respond_about(customer, decision, first, response))
    }

    /// Says what became of any item of a decision.
    pub fn respond_about(
        &mut self,
        customer: &str,
        decision: &DecisionAnswer,
        item: &ItemAnswer,
        response: ResponseWord,
    ) -> Result<(), CallError> {
        let (id, word) = (&decision.decision_id, word_of(response));
        let mut report = ResponseReport::for_offer(id, &item.offer, response, format!("{id}-{word}"));
        (report.contact_id, report.at) = (item.contact_id.clone(), Some(Time(now())));
        let answer = self.client.post::<ResponseAnswer>(&customer_path(customer, "/responses"), &report)?;
        self.counts.responses += 1;
        if !answer.applied && self.counts.surprise.is_none() {
            self.counts.surprise = Some(format!("a response `{word}` was not applied: {}", answer.json()));
        }
        match (response, self.counts.channels.get_mut(&*decision.channel)) {
            (ResponseWord::Accepted, Some(channel)) => channel.accepted += 1,
            (ResponseWord::Rejected, Some(channel)) => channel.rejected += 1,
            _ => {}
        }
        Ok(())
    }

    /// The reason code of one offer in a decision.
    pub fn explain(&self, customer: &str, decision: &DecisionAnswer, offer: &str) -> Result<Word, CallError> {
        let candidates = explain(self.client, decision, customer, offer)?.into_inner().candidates;
        Ok(candidates.into_iter().find(|one| *one.offer == *offer).map(|one| one.code).unwrap_or_default())
    }

    /// Everything known of a customer.
    pub fn view(&self, customer: &str) -> Result<CustomerAnswer, CallError> {
        self.client.get(&customer_path(customer, "")).map(Answer::into_inner)
    }

    fn count_events(&mut self, answer: &EventsAnswer) {
        self.counts.events += answer.accepted;
        answer.rejected.iter().for_each(|event| self.count_rejected(&event.code, &event.detail));
    }

    fn count_rejected(&mut self, code: &str, detail: &str) {
        *self.counts.rejected.entry(code.to_owned()).or_default() += 1;
        self.counts.surprise.get_or_insert_with(|| format!("a line was rejected: {detail} ({code})"));
    }
}

fn joined(lines: &[Value]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(lines.len() * 256);
    for line in lines {
        bytes.extend(line.to_string().bytes());
        bytes.push(b'\n');
    }
    bytes
}
