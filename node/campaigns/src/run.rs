//! A run as all nodes know it: what it asks, how fast and when, and how far it has come.
//!
//! Plain data and plain functions: time comes in as an argument. Its JSON is stored, so fields are added and never change their meaning.

use super::audience::Member;
use super::budget::{MoneyBudget, decode_unread_ranges};
use super::ranking::{self, Cutoff};
use super::registry::RunError;
use super::schedule::{Anchor, Interval};
use engine::command::journey::entry::RunEntry;
use engine::decision::place::{is_open, opens_at};
use jiff::tz::TimeZone;
use node_api::job::ScanState;
use node_web::masks::TagAccess;
use node_web::scan::{Scan, ScanCounters};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction, OfferFilter, RunParams};
use playbook::base::hold::{Hold, HoldAttributes, HoldScope, Holds, RunDeadline};
use playbook::base::origin::{Origin, RunRound};
use playbook::extras::OpenHours;
use playbook::{Name, Playbook, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use storage::TokenRange;

/// Customers asked in a second when nobody says.
const PER_SECOND: u32 = 100;
/// Among a scan's sums: the time that it has worked, without waiting for the run.
pub const BUSY_MS: &str = "busy_ms";
/// The prefix of a reason among them.
const REASON: &str = "why/";

/// Whom a run asks for what. Never changes once it has started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunQuestion {
    /// Only customers for whom this rule holds; `None`: all.
    pub segment: Option<String>,
    /// The channel to send by, or the preferred one.
    pub channel: Name,
    /// What messages are for.
    pub purpose: Name,
    /// The offers it is for; `None`: whichever is best for each customer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub about: Option<OfferFilter>,
    /// Only customers of this audience.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Name>,
    /// The journey that its customers enter, instead of a decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journey: Option<Name>,
}

/// How fast and when a run asks. May change while it runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunPace {
    /// Customers asked in a second at most; 0: as before, else the usual pace.
    pub per_second: u32,
    /// It begins then; `None`: at once.
    pub starts_at: Option<Timestamp>,
    /// [`Anchor::local`] of that start.
    pub starts_local: Option<Timestamp>,
    /// It ends then, wherever it stands.
    pub ends_at: Option<Timestamp>,
    /// Everybody is asked again so long after the round before began, in milliseconds; whole days go by the tenant's calendar.
    pub every_ms: Option<i64>,
    /// The same in months. At most one of the two is set.
    pub every_months: Option<u32>,
    /// Whether each round ranks its customers before it spends the budget.
    pub best_first: Option<bool>,
    /// Messages that may be paid for, in parts of text messages.
    pub budget: Option<u64>,
    /// What `budget` was converted from.
    pub money: Option<MoneyBudget>,
    /// The size of its own control group, in hash buckets.
    pub control_buckets: Option<u16>,
    /// Local times of day in the tenant's zone, in minutes after midnight; empty: all day.
    pub hours: Vec<(u16, u16)>,
    /// Weekdays on which they begin, Monday = 0; empty: every day.
    pub days: Vec<u8>,
}

impl RunPace {
    /// What is said now, and for the rest what was said before.
    pub fn or(self, before: &RunPace) -> RunPace {
        let start =
            if self.starts_at.is_some_and(|at| Some(at) != before.starts_at) { &self } else { before };
        let repeat = if self.interval().is_some() { &self } else { before };
        RunPace {
            per_second: if self.per_second == 0 { before.per_second } else { self.per_second },
            starts_at: start.starts_at,
            starts_local: start.starts_local,
            ends_at: self.ends_at.or(before.ends_at),
            every_ms: repeat.every_ms,
            every_months: repeat.every_months,
            best_first: self.best_first.or(before.best_first).filter(|is_on| *is_on),
            budget: self.budget.or(before.budget),
            money: if self.budget.is_some() { self.money } else { before.money },
            control_buckets: self.control_buckets.or(before.control_buckets).filter(|buckets| *buckets > 0),
            hours: if self.hours.is_empty() { before.hours.clone() } else { self.hours },
            days: if self.days.is_empty() { before.days.clone() } else { self.days },
        }
    }

    /// The time between two rounds; `None`: there is one round.
    pub fn interval(&self) -> Option<Interval> {
        self.every_months.map(Interval::Months).or(self.every_ms.map(Interval::Fixed))
    }

    pub fn check(&self) -> Result<(), RunError> {
        if self.starts_at.zip(self.ends_at).is_some_and(|(starts_at, ends_at)| ends_at <= starts_at) {
            return Err(RunError::Invalid("end is not after start"));
        }
        if self.best_first == Some(true) && self.budget.is_none() {
            return Err(RunError::Invalid("best_first needs a budget to allocate; add a budget, or omit it"));
        }
        Ok(())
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

playbook::word_enum! {
    /// Why a run has ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum RunEnd {
        /// Everybody was asked.
        Done = "done",
        /// Its end has come.
        Time = "time",
        /// Its budget is used up.
        Budget = "budget",
        /// Somebody ended it.
        Stopped = "stopped",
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
    /// Entered into the journey.
    pub entered: u64,
    /// Decided again when quiet hours end.
    pub deferred: u64,
    /// For whom nothing fits or may be sent.
    pub nothing: u64,
    /// Refused by the customer's turn.
    pub refused: u64,
    /// For whom nothing could be decided.
    pub failed: u64,
    /// Messages that are paid for. One that is deferred counts with its forecast.
    pub parts: u64,
    /// Why those who got nothing at once did not, by code.
    pub reasons: BTreeMap<String, u64>,
}

impl RunCounts {
    /// Adds the sums of a scan.
    pub fn add(&mut self, sums: &ScanCounters) {
        for (name, count) in self.by_name() {
            *count = count.saturating_add(sums.get(name).copied().unwrap_or(0));
        }
        for (code, count) in sums.iter().filter_map(|(name, count)| Some((name.strip_prefix(REASON)?, count)))
        {
            *self.reasons.entry(code.to_owned()).or_default() += count;
        }
    }

    /// As the sums of a scan.
    pub fn into_sums(mut self) -> ScanCounters {
        let mut sums: ScanCounters =
            self.by_name().into_iter().map(|(name, count)| (name.to_owned(), *count)).collect();
        sums.extend(self.reasons.into_iter().map(|(code, count)| (format!("{REASON}{code}"), count)));
        sums
    }

    fn by_name(&mut self) -> [(&'static str, &mut u64); 10] {
        [
            ("walked", &mut self.walked),
            ("not_looked_at", &mut self.not_looked_at),
            ("asked", &mut self.asked),
            ("delivered", &mut self.delivered),
            ("entered", &mut self.entered),
            ("deferred", &mut self.deferred),
            ("nothing", &mut self.nothing),
            ("refused", &mut self.refused),
            ("failed", &mut self.failed),
            ("parts", &mut self.parts),
        ]
    }
}

/// The scan that a round has under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass {
    /// It only builds the histogram of priorities.
    pub is_ranking: bool,
    /// What the ranking has found.
    pub cutoff: Option<Cutoff>,
}

/// Why a run does not go on by itself at this moment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFailure {
    /// What to do about it.
    pub why: String,
    /// Since when.
    pub since: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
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
    /// This round skips the customers up to here: an earlier release has evaluated them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// How many those are.
    #[serde(default)]
    pub round_walked: u64,
    /// Nobody behind the cursor was evaluated in this round before then.
    pub moved_at: Timestamp,
    /// What became of the customers, without the pass under way.
    pub counts: RunCounts,
    /// What keeps it from going on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trouble: Option<RunFailure>,
    /// Customers evaluated in a minute of its last pass.
    #[serde(default)]
    pub asked_per_minute: u64,
    /// The planned start from which its rounds are counted. Earlier releases did not store it.
    pub planned_at: Option<Timestamp>,
    /// The scan under way.
    pub pass: Option<Pass>,
    /// How far its last pass had come when the run ended.
    #[serde(default)]
    pub progress: f64,
    /// Parts that were spent without a charge to the budget's total: before there was a budget, or by an earlier release.
    pub uncharged_parts: Option<u64>,
    /// When somebody ended it.
    pub stopped_at: Option<Timestamp>,
    /// Whether that cancelled its decided messages.
    #[serde(default)]
    pub is_cancelled: bool,
    /// Counts the changes of its [deadline](CampaignRun::deadline).
    #[serde(default)]
    pub revision: u64,
    /// Its name for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// Whether lists for people hide it.
    #[serde(default)]
    pub is_archived: bool,
    /// The private tags that its rule has ever read; `None`: not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_tags: Option<Vec<TagAccess>>,
    /// False if it evaluated customers before origins were recorded.
    #[serde(default)]
    pub has_origins: bool,
    /// The budget that ended it, if a higher one can continue it.
    pub spent_budget: Option<u64>,
    /// The tokens that this round had not read when the budget ended it.
    pub unread: Option<Vec<TokenRange>>,
    /// How often a higher budget has continued it.
    #[serde(default)]
    pub reopened_count: u32,
}

/// What a run does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStep {
    /// It asks the next customers.
    Ask,
    /// It looks again then at the latest.
    Wait(Timestamp),
    End(RunEnd),
    /// It has ended.
    Over,
}

impl CampaignRun {
    /// A run that begins now, or at its time.
    pub fn new(run: String, question: RunQuestion, pace: RunPace, now: Timestamp) -> Self {
        let pace = pace.or(&RunPace { per_second: PER_SECOND, ..RunPace::default() });
        let planned_at = pace.starts_at.unwrap_or(now);
        CampaignRun {
            run,
            question,
            pace,
            state: RunState::Running,
            ended_by: None,
            created_at: now,
            round: 1,
            round_at: planned_at.max(now),
            cursor: None,
            round_walked: 0,
            moved_at: now,
            counts: RunCounts::default(),
            trouble: None,
            asked_per_minute: 0,
            planned_at: Some(planned_at),
            pass: None,
            progress: 0.0,
            uncharged_parts: Some(0),
            stopped_at: None,
            is_cancelled: false,
            revision: 0,
            title: None,
            is_archived: false,
            private_tags: None,
            has_origins: true,
            spent_budget: None,
            unread: None,
            reopened_count: 0,
        }
    }

    /// Takes all settings of `wanted`, until its first round begins. A pause stays.
    pub fn replace(&mut self, wanted: &CampaignRun) -> Result<(), RunError> {
        if self.question == wanted.question && self.pace == wanted.pace {
            self.title.clone_from(&wanted.title);
            return Ok(());
        }
        if self.state == RunState::Ended {
            return Err(RunError::Ended(self.run.clone()));
        }
        if self.has_evaluated() || self.round > 1 {
            return Err(RunError::Started(self.run.clone()));
        }
        wanted.pace.check()?;
        let revision = self.revision + u64::from(wanted.pace.ends_at != self.pace.ends_at);
        *self = CampaignRun { state: self.state, created_at: self.created_at, revision, ..wanted.clone() };
        Ok(())
    }

    /// Applies what `wanted` sets. `spent` counts the parts of the pass under way too, and those that nodes have leased.
    pub fn edit(
        &mut self,
        wanted: &RunPace,
        spent: u64,
        now: Timestamp,
        zone: &TimeZone,
    ) -> Result<(), RunError> {
        let (mut pace, before) = (wanted.clone().or(&self.pace), self.pace.clone());
        if self.has_evaluated() {
            pace.apply_budget_change(&before);
        }
        if (RunPace { per_second: before.per_second, ..pace.clone() }) == before {
            self.pace = pace;
            return Ok(());
        }
        let continues = self.would_resume_with(pace.budget) && pace.ends_at.is_none_or(|end| now < end);
        if self.state == RunState::Ended && !continues {
            return Err(RunError::Ended(self.run.clone()));
        }
        pace.check()?;
        if pace.control_buckets != before.control_buckets && self.has_evaluated() {
            return Err(RunError::Invalid(
                "control_share can't change once customers have been evaluated; start another run",
            ));
        }
        let (has_new_start, has_new_budget) =
            (pace.starts_at != before.starts_at, pace.budget != before.budget);
        let fixed = [
            (has_new_start, "its start".to_owned()),
            (pace.best_first != before.best_first, "best_first".to_owned()),
            (has_new_budget && pace.best_first.is_some(), "the budget of a best_first run".to_owned()),
            (has_new_budget && pace.budget < Some(spent), "its budget to below what it has spent".to_owned()),
        ];
        if let Some((_, what)) = fixed.into_iter().find(|(is_changed, _)| *is_changed && self.has_begun()) {
            return Err(RunError::RoundInProgress { run: self.run.clone(), setting: what });
        }
        if before.budget.is_none() && has_new_budget {
            self.uncharged_parts = Some(spent);
        }
        self.revision += u64::from(pace.ends_at != before.ends_at);
        self.pace = pace;
        if let Some(starts_at) = self.pace.starts_at.filter(|_| has_new_start) {
            self.planned_at = Some(starts_at);
            let planned = self.planned_after(now, zone).filter(|_| self.round > 1 && starts_at < now);
            self.round_at = planned.unwrap_or(starts_at.max(now));
        } else if self.pace.interval() != before.interval() && self.round > 1 && now < self.round_at {
            self.planned_at.get_or_insert(self.round_at);
            self.round_at = self.planned_after(now, zone).unwrap_or(self.round_at);
        }
        self.reopen_if_raised();
        Ok(())
    }

    /// What to do now.
    pub fn next_step(&self, now: Timestamp, playbook: &Playbook) -> RunStep {
        let zone = &playbook.tenant.zone;
        match self.state {
            RunState::Ended => return RunStep::Over,
            _ if self.pace.ends_at.is_some_and(|ends_at| now >= ends_at) => {
                return RunStep::End(RunEnd::Time);
            }
            RunState::Paused => return RunStep::Wait(Timestamp::MAX),
            RunState::Running => {}
        }
        if self.pace.budget.is_some_and(|budget| self.counts.parts >= budget) {
            return RunStep::End(RunEnd::Budget);
        }
        if now < self.round_at {
            return RunStep::Wait(self.round_at);
        }
        match self.next_opening(now, zone) {
            Some(at) if at <= now => RunStep::Ask,
            later => RunStep::Wait(later.unwrap_or(Timestamp::MAX)),
        }
    }

    /// When its remaining rounds start to send, the current one included, if each takes no time.
    pub fn sending_times(&self, now: Timestamp, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
        let first = self.next_opening(now.max(self.round_at), zone);
        let next = move |last: &Timestamp| {
            self.next_opening(self.planned_after(*last, zone).filter(|at| *at < Timestamp::MAX)?, zone)
        };
        std::iter::successors(first, next).take_while(move |at| self.pace.ends_at.is_none_or(|end| *at < end))
    }

    /// The first moment from `at` on that is within its hours and days.
    fn next_opening(&self, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let whole_day = || vec![(0, 24 * 60)];
        let local = Some(self.pace.hours.clone()).filter(|hours| !hours.is_empty()).unwrap_or_else(whole_day);
        let hours = [OpenHours { local, days: self.pace.days.clone(), holidays: Vec::new() }];
        if is_open(&hours, at, zone) { Some(at) } else { opens_at(&hours, at, zone) }
    }

    /// The hold that it waits for: on the run, on everything, on its channel, or on an offer that it names.
    pub fn hold<'a>(&self, holds: &'a Holds, playbook: &Playbook) -> Option<&'a Hold> {
        if holds.is_empty() {
            return None;
        }
        let of_channel = HoldAttributes::for_channel(&self.question.channel);
        let on_offer = |about: &OfferFilter| {
            let named = playbook
                .offers
                .iter()
                .filter(|offer| about.includes(&offer.id, offer.use_case().map(|it| &it.id)));
            let mut marks = named.map(|offer| HoldAttributes {
                offer: Some(offer.id.clone()),
                campaign: offer.campaign().cloned(),
                ..of_channel.clone()
            });
            marks.find_map(|marks| holds.find_blocking(&marks))
        };
        holds
            .on_run(&self.run)
            .or_else(|| holds.find_blocking(&of_channel))
            .or_else(|| on_offer(self.question.about.as_ref()?))
    }

    /// The planned start of the next round that has not begun.
    pub fn next_start(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let next = if self.has_begun() { self.planned_after(now, zone)? } else { self.round_at };
        Some(next)
            .filter(|next| self.state != RunState::Ended && self.pace.ends_at.is_none_or(|end| *next < end))
    }

    /// Whether any round has begun.
    pub fn has_evaluated(&self) -> bool {
        self.has_begun() || self.counts.walked > 0
    }

    fn has_begun(&self) -> bool {
        self.pass.is_some() || self.round_walked > 0 || self.unread.is_some()
    }

    fn planned_after(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let anchor = Anchor { at: self.planned_at.unwrap_or(self.round_at), local: self.pace.starts_local };
        Some(self.pace.interval()?.next_start(anchor, after, zone))
    }

    /// Begins the round's first pass.
    pub fn begin_round(&mut self) {
        self.has_origins |= !self.has_evaluated();
        self.planned_at.get_or_insert(self.round_at);
        self.uncharged_parts.get_or_insert(self.counts.parts);
        self.moved_at = self.moved_at.max(self.round_at);
        self.pass = Some(Pass { is_ranking: self.pace.best_first.is_some(), cutoff: None });
    }

    /// The id of the scan under way.
    pub fn scan_id(&self) -> Option<String> {
        let pass = if self.pass?.is_ranking { "rank" } else { "send" };
        let continued =
            self.unread.as_ref().map_or_else(String::new, |_| format!("-{}", self.reopened_count));
        Some(format!("campaign:{}:{}:{pass}{continued}", self.run, self.round))
    }

    /// Adds what a sending pass has counted so far.
    pub fn count(&mut self, scan: &Scan) {
        self.counts.add(&scan.counters);
        let sum = |name: &str| scan.counters.get(name).copied().unwrap_or(0);
        let per_minute = sum("asked").saturating_mul(60_000).checked_div(sum(BUSY_MS));
        self.asked_per_minute = per_minute.unwrap_or(self.asked_per_minute);
    }

    /// Takes the result of a scan that has ended, once, and moves on to the next pass, the next round or the end.
    pub fn finish_pass(&mut self, scan: &Scan, now: Timestamp, zone: &TimeZone) {
        let is_current = self.scan_id().is_some_and(|id| id == scan.id);
        let Some(pass) = self.pass.take_if(|_| is_current) else { return };
        self.count(scan);
        self.trouble = None;
        if scan.state == ScanState::Cancelled {
            self.stop(now);
        }
        if self.state == RunState::Ended {
            self.progress = if pass.is_ranking { 0.0 } else { scan.progress.max(self.progress) };
            if self.spent_budget.is_some() {
                self.unread = Some(decode_unread_ranges(&scan.counters));
                self.round_walked += scan.scanned;
            }
            return self.reopen_if_raised();
        }
        if pass.is_ranking {
            let left = self.pace.budget.unwrap_or(u64::MAX).saturating_sub(self.counts.parts);
            self.pass = Some(Pass { is_ranking: false, cutoff: ranking::cutoff(&scan.counters, left) });
            return;
        }
        (self.unread, self.progress) = (None, 0.0);
        // Rounds that were missed meanwhile are skipped.
        match self.planned_after(now.max(self.round_at), zone) {
            Some(next) => {
                (self.round, self.round_at, self.round_walked, self.cursor) = (self.round + 1, next, 0, None);
            }
            None => {
                self.progress = 1.0;
                self.end(if pass.cutoff.is_some() { RunEnd::Budget } else { RunEnd::Done });
            }
        }
    }

    /// Ends it by hand, which cancels what it has deferred, even if it was over already.
    pub fn stop(&mut self, now: Timestamp) {
        self.revision += u64::from(self.stopped_at.is_none());
        self.stopped_at.get_or_insert(now);
        self.end(RunEnd::Stopped);
    }

    /// The same, and cancels its decided messages too.
    pub fn cancel(&mut self, now: Timestamp) {
        self.stop(now);
        self.revision += u64::from(!self.is_cancelled);
        self.is_cancelled = true;
    }

    /// When its customers stop sending for it.
    pub fn deadline(&self) -> Option<RunDeadline> {
        // An end that was removed has been published, and must be superseded.
        let never = (self.revision > 0).then_some(Timestamp::MAX);
        let at = self.pace.ends_at.into_iter().chain(self.stopped_at).min().or(never)?;
        let cancellation = self.is_cancelled.then(|| Hold {
            scope: HoldScope::Run,
            subject: self.run.as_str().into(),
            reason: format!("campaign run {} was cancelled", self.run).into(),
            by: "campaign end".into(),
            at,
            marketing_only: false,
            stops_experiment: false,
            is_recovery: false,
        });
        Some(RunDeadline { at, cancellation, revision: self.revision })
    }

    /// Ends it, for this reason.
    pub fn end(&mut self, why: RunEnd) {
        if self.state != RunState::Ended {
            (self.state, self.ended_by, self.trouble) = (RunState::Ended, Some(why), None);
            // A ranked round can't be continued: the customers below its cutoff are in no range of tokens.
            let is_between_rounds = self.pass.is_none() && self.pace.interval().is_some();
            if why == RunEnd::Budget && (self.pace.best_first.is_none() || is_between_rounds) {
                self.spent_budget = self.pace.budget;
            }
        }
    }

    /// The id under which a customer is asked in this round. The first round has that of earlier releases.
    pub fn request_id(&self, customer: &str) -> String {
        match self.round {
            1 => format!("campaign:{}:{customer}", self.run),
            round => format!("campaign:{}:{round}:{customer}", self.run),
        }
    }

    /// The decision request for a customer, without its ids.
    pub fn request(&self, member: &Member) -> DecisionRequest {
        let limit = |parts: u64| u32::try_from(parts).unwrap_or(u32::MAX);
        let uncharged = self.uncharged_parts.unwrap_or(0);
        let of_run =
            self.pace.budget.map(|budget| (self.budget_total(), limit(budget.saturating_sub(uncharged))));
        let cutoff = self.pass.and_then(|pass| pass.cutoff).filter(|_| member.is_marginal);
        let of_bucket =
            cutoff.map(|cutoff| (format!("run:{}:{}", self.run, self.round).into(), limit(cutoff.parts)));
        let budgets = of_run.into_iter().chain(of_bucket).collect();
        let terms = RunParams {
            run: self.run.as_str().into(),
            link_chars: member.link_chars,
            budgets,
            parts_charged: 0,
            control_buckets: self.pace.control_buckets.unwrap_or(0),
            is_recurring: self.pace.interval().is_some(),
        };
        DecisionRequest {
            purpose: Some(Name::clone(&self.question.purpose)),
            limit: 1,
            delivery: Delivery::Outbox,
            offer_filter: self.question.about.clone(),
            run: Some(Box::new(terms)),
            explicit_origin: Some(Box::new(Origin::Campaign(self.current_round()))),
            ..DecisionRequest::new(Name::clone(&self.question.channel), Direction::Outbound)
        }
    }

    /// The total that its messages are charged to.
    pub fn budget_total(&self) -> Name {
        format!("run:{}", self.run).into()
    }

    /// The command's contents, if it enters a journey.
    pub fn entry(&self) -> Option<RunEntry> {
        Some(RunEntry {
            journey: self.question.journey.clone()?,
            since: self.round_at,
            run: Some(self.current_round()),
            control_buckets: self.pace.control_buckets.unwrap_or(0),
        })
    }

    fn current_round(&self) -> RunRound {
        RunRound { run: self.run.as_str().into(), round: self.round }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use compiler::compile::compile;
    use playbook::Dictionary;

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
            RunQuestion { channel: "sms".into(), purpose: "marketing".into(), ..RunQuestion::default() };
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
}
