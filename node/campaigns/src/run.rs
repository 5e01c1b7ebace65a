//! A run as all nodes know it: what it asks, how fast and when, and how far it has come.
//!
//! Plain data and plain functions: time comes in as an argument. Its JSON is stored, so fields are added and never change their meaning.

use actors::base::question::{DecisionRequest, Delivery, Direction, OfferChoice};
use actors::decision::place::{is_open, opens_at};
use actors::playbook::Playbook;
use actors::playbook::extras::OpenHours;
use actors::{Name, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Customers asked in a second when nobody says.
const PER_SECOND: u32 = 100;
/// How long the rate that is told is measured for.
const MEASURED_MS: i64 = 10_000;

/// Whom a run asks for what. Never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunQuestion {
    /// Only customers for whom this rule holds; `None`: all.
    pub segment: Option<String>,
    /// The channel to send by, or the preferred one.
    pub channel: Name,
    /// What messages are for.
    pub purpose: Name,
    /// The offers it is for; `None`: whichever is best for each customer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<OfferChoice>,
}

/// How fast and when a run asks. May change while it runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunPace {
    /// Customers asked in a second at most; 0: as before, else the usual pace.
    pub per_second: u32,
    /// It begins then; `None`: at once.
    pub starts_at: Option<Timestamp>,
    /// It ends then, wherever it stands.
    pub ends_at: Option<Timestamp>,
    /// Everybody is asked again so long after the round before began, in milliseconds; whole days go by the tenant's calendar.
    pub every_ms: Option<i64>,
    /// Messages that may be paid for, in parts of text messages.
    pub budget: Option<u64>,
    /// Local times of day in the tenant's zone, in minutes after midnight; empty: all day.
    pub hours: Vec<(u16, u16)>,
    /// Weekdays on which they begin, Monday = 0; empty: every day.
    pub days: Vec<u8>,
}

impl RunPace {
    /// What is said now, and for the rest what was said before.
    #[must_use]
    pub fn or(self, before: &RunPace) -> RunPace {
        RunPace {
            per_second: if self.per_second == 0 { before.per_second } else { self.per_second },
            starts_at: self.starts_at.or(before.starts_at),
            ends_at: self.ends_at.or(before.ends_at),
            every_ms: self.every_ms.or(before.every_ms),
            budget: self.budget.or(before.budget),
            hours: if self.hours.is_empty() { before.hours.clone() } else { self.hours },
            days: if self.days.is_empty() { before.days.clone() } else { self.days },
        }
    }
}

/// Whether a run goes on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// It asks, or waits for its time.
    #[default]
    Running,
    /// Somebody stopped it for now.
    Paused,
    /// It asks nobody any more.
    Ended,
}

/// Why a run has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunEnd {
    /// Everybody was asked.
    Done,
    /// Its end has come.
    Time,
    /// Its budget is used up.
    Budget,
    /// Somebody ended it.
    Stopped,
}

impl RunEnd {
    /// The word used in answers.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            RunEnd::Done => "done",
            RunEnd::Time => "time",
            RunEnd::Budget => "budget",
            RunEnd::Stopped => "stopped",
        }
    }
}

/// What became of the customers. `asked` is the sum of those who follow it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunCounts {
    /// Looked at.
    pub walked: u64,
    /// Of those, whose tags the segment may not read.
    pub not_looked_at: u64,
    /// Of the segment, and asked.
    pub asked: u64,
    /// With a message on its way.
    pub delivered: u64,
    /// Decided again when quiet hours end.
    pub deferred: u64,
    /// For whom nothing fits or may be sent.
    pub nothing: u64,
    /// Refused by the customer's turn.
    pub refused: u64,
    /// For whom nothing could be decided.
    pub failed: u64,
    /// Messages that are paid for. One that waits for a better hour counts as one part.
    pub parts: u64,
    /// Why those who got nothing at once did not, by code.
    pub reasons: BTreeMap<String, u64>,
}

impl RunCounts {
    /// Adds what became of others.
    pub fn add(&mut self, other: &RunCounts) {
        let pairs = [
            (&mut self.walked, other.walked),
            (&mut self.not_looked_at, other.not_looked_at),
            (&mut self.asked, other.asked),
            (&mut self.delivered, other.delivered),
            (&mut self.deferred, other.deferred),
            (&mut self.nothing, other.nothing),
            (&mut self.refused, other.refused),
            (&mut self.failed, other.failed),
            (&mut self.parts, other.parts),
        ];
        pairs.into_iter().for_each(|(sum, more)| *sum = sum.saturating_add(more));
        for (code, count) in &other.reasons {
            *self.reasons.entry(code.clone()).or_default() += count;
        }
    }
}

/// Why a run does not go on by itself at this moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFailure {
    /// What to do about it.
    pub why: String,
    /// Since when.
    pub since: Timestamp,
}

/// A run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignRun {
    /// Its name.
    pub run: String,
    /// Whom it asks for what.
    pub question: RunQuestion,
    /// How fast and when.
    pub pace: RunPace,
    /// Whether it goes on.
    pub state: RunState,
    /// Why it has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_by: Option<RunEnd>,
    /// When it was begun.
    pub created_at: Timestamp,
    /// Which round this is, from 1.
    pub round: u32,
    /// When this round begins, or began.
    pub round_at: Timestamp,
    /// Where the next batch begins; `None`: with the first customer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// Customers looked at in this round.
    #[serde(default)]
    pub round_walked: u64,
    /// Batches counted so far: of two nodes that finish the same one, one counts it.
    #[serde(default)]
    pub batches: u64,
    /// When the last of them was counted.
    pub moved_at: Timestamp,
    /// What became of the customers of all rounds.
    pub counts: RunCounts,
    /// What keeps it from going on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<RunFailure>,
    /// Customers asked in a minute, when that was last measured.
    #[serde(default)]
    pub asked_per_minute: u64,
    /// When that measurement began, and how many had been asked by then.
    pub measured_from: (Timestamp, u64),
}

/// What a run does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStep {
    /// It asks the next customers.
    Ask,
    /// It looks again then at the latest.
    Wait(Timestamp),
    /// It ends.
    End(RunEnd),
    /// It has ended.
    Over,
}

impl CampaignRun {
    /// A run that begins now, or at its time.
    #[must_use]
    pub fn new(run: String, question: RunQuestion, pace: RunPace, now: Timestamp) -> Self {
        let pace = pace.or(&RunPace { per_second: PER_SECOND, ..RunPace::default() });
        let round_at = pace.starts_at.map_or(now, |starts_at| starts_at.max(now));
        CampaignRun {
            run,
            question,
            pace,
            state: RunState::Running,
            ended_by: None,
            created_at: now,
            round: 1,
            round_at,
            cursor: None,
            round_walked: 0,
            batches: 0,
            moved_at: now,
            counts: RunCounts::default(),
            trouble: None,
            asked_per_minute: 0,
            measured_from: (now, 0),
        }
    }

    /// Goes on at another pace. What that does not say stays.
    #[must_use]
    pub fn at_pace(self, pace: RunPace, now: Timestamp) -> Self {
        let has_begun = self.batches > 0 || self.round > 1;
        let starts_at = pace.starts_at.filter(|_| !has_begun);
        let round_at = starts_at.map_or(self.round_at, |starts_at| starts_at.max(now));
        CampaignRun { pace: pace.or(&self.pace), round_at, ..self }
    }

    /// What to do now.
    #[must_use]
    pub fn next_step(&self, now: Timestamp, playbook: &Playbook) -> RunStep {
        let zone = &playbook.tenant.zone;
        match self.state {
            RunState::Ended => return RunStep::Over,
            RunState::Paused => return RunStep::Wait(Timestamp::MAX),
            RunState::Running => {}
        }
        if self.pace.ends_at.is_some_and(|ends_at| now >= ends_at) {
            return RunStep::End(RunEnd::Time);
        }
        if self.pace.budget.is_some_and(|budget| self.counts.parts >= budget) {
            return RunStep::End(RunEnd::Budget);
        }
        if now < self.round_at {
            return RunStep::Wait(self.round_at);
        }
        let whole_day = || vec![(0, 24 * 60)];
        let local = Some(self.pace.hours.clone()).filter(|hours| !hours.is_empty()).unwrap_or_else(whole_day);
        let hours = [OpenHours { local, days: self.pace.days.clone(), holidays: Vec::new() }];
        match is_open(&hours, now, zone) {
            true => RunStep::Ask,
            false => RunStep::Wait(opens_at(&hours, now, zone).unwrap_or(Timestamp::MAX)),
        }
    }

    /// Counts a batch that ends at `next`, if nobody did before; `None`: it was the last one.
    pub fn count(
        &mut self,
        batch: u64,
        counts: &RunCounts,
        next: Option<String>,
        now: Timestamp,
        playbook: &Playbook,
    ) {
        if self.batches != batch || self.state == RunState::Ended {
            return;
        }
        self.batches += 1;
        self.moved_at = now;
        self.trouble = None;
        self.counts.add(counts);
        self.round_walked += counts.walked;
        let (since, asked) = self.measured_from;
        if now.since_ms(since) >= MEASURED_MS {
            let more = self.counts.asked.saturating_sub(asked);
            self.asked_per_minute = more.saturating_mul(60_000) / now.since_ms(since).unsigned_abs().max(1);
            self.measured_from = (now, self.counts.asked);
        }
        self.cursor = next;
        if self.cursor.is_some() {
            return;
        }
        match self.pace.every_ms {
            Some(every_ms) => {
                let zone = &playbook.tenant.zone;
                // A round that took longer than its time is followed by the next one that is due.
                let mut next = self.round_at.plus_in(every_ms, zone);
                while next <= now && next < Timestamp::MAX {
                    next = next.plus_in(every_ms, zone);
                }
                (self.round, self.round_at, self.round_walked) = (self.round + 1, next, 0);
            }
            None => self.end(RunEnd::Done),
        }
    }

    /// Ends it, for this reason.
    pub fn end(&mut self, why: RunEnd) {
        if self.state != RunState::Ended {
            (self.state, self.ended_by, self.trouble) = (RunState::Ended, Some(why), None);
        }
    }

    /// The id under which a customer is asked in this round. The first round has that of earlier releases.
    #[must_use]
    pub fn request_id(&self, customer: &str) -> String {
        match self.round {
            1 => format!("campaign:{}:{customer}", self.run),
            round => format!("campaign:{}:{round}:{customer}", self.run),
        }
    }
}

impl RunQuestion {
    /// The question as each customer is asked it.
    #[must_use]
    pub fn request(&self) -> DecisionRequest {
        DecisionRequest {
            purpose: Some(Name::clone(&self.purpose)),
            limit: 1,
            delivery: Delivery::Outbox,
            about: self.about.clone(),
            ..DecisionRequest::plain(Name::clone(&self.channel), Direction::Outbound)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors::playbook::Dictionary;
    use actors::playbook::compile::compile;

    fn playbook() -> Playbook {
        let text = "tenant: {zone: Europe/Berlin}\ntags: [{id: age, type: int}]\noffers: [{id: a, value: {clv: 1}}]\n";
        compile(&[("p.yaml".to_owned(), text.to_owned())], &Dictionary::default())
            .expect("a playbook")
            .playbook
    }

    fn at(text: &str) -> Timestamp {
        Timestamp::parse(text).expect("a time")
    }

    fn run(pace: RunPace) -> CampaignRun {
        let question =
            RunQuestion { segment: None, channel: "sms".into(), purpose: "marketing".into(), about: None };
        CampaignRun::new("spring".into(), question, pace, at("2026-03-02T06:00:00Z"))
    }

    #[test]
    fn a_run_asks_in_its_hours_and_ends_with_its_time_or_budget() {
        let playbook = playbook();
        let pace = RunPace {
            starts_at: Some(at("2026-03-02T07:00:00Z")),
            ends_at: Some(at("2026-03-09T00:00:00Z")),
            budget: Some(100),
            hours: vec![(9 * 60, 18 * 60)],
            days: vec![0, 1, 2, 3, 4],
            ..RunPace::default()
        };
        let mut run = run(pace);
        let check = |run: &CampaignRun, now: &str, expected: RunStep| {
            assert_eq!(run.next_step(at(now), &playbook), expected, "{now}");
        };
        // A Monday; Berlin is an hour ahead.
        check(&run, "2026-03-02T06:30:00Z", RunStep::Wait(at("2026-03-02T07:00:00Z")));
        check(&run, "2026-03-02T07:30:00Z", RunStep::Wait(at("2026-03-02T08:00:00Z")));
        check(&run, "2026-03-02T08:00:00Z", RunStep::Ask);
        check(&run, "2026-03-06T17:00:00Z", RunStep::Wait(at("2026-03-09T08:00:00Z")));
        check(&run, "2026-03-09T00:00:00Z", RunStep::End(RunEnd::Time));
        run.counts.parts = 100;
        check(&run, "2026-03-02T08:00:00Z", RunStep::End(RunEnd::Budget));
        run.state = RunState::Paused;
        check(&run, "2026-03-02T08:00:00Z", RunStep::Wait(Timestamp::MAX));
        run.end(RunEnd::Stopped);
        run.end(RunEnd::Done);
        check(&run, "2026-03-02T08:00:00Z", RunStep::Over);
        assert_eq!(run.ended_by, Some(RunEnd::Stopped), "the first reason stays");
    }

    #[test]
    fn a_batch_counts_once_and_the_last_one_ends_the_run_or_its_round() {
        let playbook = playbook();
        let counts = RunCounts { walked: 9, asked: 7, delivered: 7, parts: 8, ..RunCounts::default() };
        let (now, next) = (at("2026-03-02T06:00:10Z"), Some("5".to_owned()));
        let mut once = run(RunPace::default());
        once.count(0, &counts, next.clone(), now, &playbook);
        once.count(0, &counts, next.clone(), now, &playbook);
        assert_eq!((once.counts.asked, once.batches, once.cursor.clone()), (7, 1, next));
        assert_eq!(once.asked_per_minute, 42, "seven in ten seconds");
        once.count(1, &counts, None, now, &playbook);
        assert_eq!((once.state, once.ended_by, once.counts.parts), (RunState::Ended, Some(RunEnd::Done), 16));

        let weekly = RunPace { every_ms: Some(7 * 86_400_000), ..RunPace::default() };
        let mut weekly = run(weekly);
        assert_eq!(weekly.request_id("ann"), "campaign:spring:ann");
        weekly.count(0, &counts, None, at("2026-03-20T06:00:00Z"), &playbook);
        assert_eq!((weekly.state, weekly.round), (RunState::Running, 2));
        assert_eq!(weekly.round_at, at("2026-03-23T06:00:00Z"), "two were missed");
        assert_eq!(weekly.request_id("ann"), "campaign:spring:2:ann");
        weekly.count(1, &counts, None, at("2026-03-24T06:00:00Z"), &playbook);
        assert_eq!(weekly.round_at, at("2026-03-30T05:00:00Z"), "at the same time of day");
    }
}
