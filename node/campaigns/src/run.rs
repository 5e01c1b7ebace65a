//! The stored state of a run: its targeting, its rate and schedule, and its progress.
//!
//! The logic is pure, and takes the time as an argument. The JSON is stored, so fields may be added but must never change their meaning.

use super::audience::Member;
use super::budget::{MoneyBudget, decode_unread_ranges};
use super::ranking::{self, Cutoff};
use super::refusals::RefusalPause;
use super::registry::RunError;
use super::schedule::{Anchor, Interval};
use engine::decision::stages::place::{is_open, opens_at};
use engine::journeys::entry::RunEntry;
use jiff::tz::TimeZone;
use node_api::campaign::audience_rule;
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

/// The default rate, in customers per second.
const DEFAULT_RATE: u32 = 100;
/// The name of the scan counter that holds the working time, excluding time in which the run waited.
pub const BUSY_MS: &str = "busy_ms";
/// The name prefix of the scan counters for reason codes.
const REASON_PREFIX: &str = "why/";

/// A run's audience, channel and offers. Immutable once the run has started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSpec {
    /// Only customers for whom this rule holds; `None`: all.
    pub segment: Option<String>,
    /// The channel to send by, or the preferred one.
    pub channel: Name,
    pub purpose: Name,
    /// The offers to choose from; `None` allows any.
    #[serde(rename = "about", default, skip_serializing_if = "Option::is_none")]
    pub offer_filter: Option<OfferFilter>,
    /// Only customers of this audience.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Name>,
    /// The journey that its customers enter, instead of a decision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub journey: Option<Name>,
    /// See [`RunParams::is_notice`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_notice: bool,
}

/// A run's rate, schedule and budget. These may change while it runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunSettings {
    /// Maximum customers per second. 0 keeps the previous value, or the default.
    pub per_second: u32,
    /// `None` starts immediately.
    pub starts_at: Option<Timestamp>,
    /// [`Anchor::local`] of that start.
    pub starts_local: Option<Timestamp>,
    /// The run ends at this time, even in the middle of a round.
    pub ends_at: Option<Timestamp>,
    /// The interval between round starts, in milliseconds. Whole days follow the tenant's calendar.
    pub every_ms: Option<i64>,
    /// The interval in months. Mutually exclusive with `every_ms`.
    pub every_months: Option<u32>,
    /// Whether each round ranks its customers before it spends the budget.
    pub best_first: Option<bool>,
    /// The budget, in message parts.
    pub budget: Option<u64>,
    /// The amount that `budget` was converted from.
    pub money: Option<MoneyBudget>,
    /// The size of its own control group, in hash buckets.
    pub control_buckets: Option<u16>,
    /// Local times of day in the tenant's zone, in minutes after midnight; empty: all day.
    pub hours: Vec<(u16, u16)>,
    /// The weekdays on which `hours` begin, with Monday as 0. Empty means every day.
    pub days: Vec<u8>,
    /// Its goal in reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outcome: Option<Name>,
}

impl RunSettings {
    /// Fills unset fields from `before`.
    pub fn or(self, before: &RunSettings) -> RunSettings {
        let start =
            if self.starts_at.is_some_and(|at| Some(at) != before.starts_at) { &self } else { before };
        let repeat = if self.interval().is_some() { &self } else { before };
        RunSettings {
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
            outcome: self.outcome.or_else(|| before.outcome.clone()),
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

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// Evaluating customers, or waiting for its next sending time.
    #[default]
    Running,
    /// Stored by earlier releases. A [pause](crate::pause) is a hold.
    Paused,
    Ended,
}

playbook::string_enum! {
    /// Why a run has ended.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum RunEnd {
        /// All customers were evaluated.
        Done = "done",
        /// The end time was reached.
        Time = "time",
        /// Its budget is used up.
        Budget = "budget",
        /// A user ended the run.
        Stopped = "stopped",
    }
}

/// Customer counts by outcome. `evaluated` is the sum of the fields from `delivered` to `failed`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RunCounts {
    /// Customers read by the scan.
    #[serde(rename = "walked")]
    pub scanned: u64,
    /// Scanned customers whose tags the segment may not read.
    #[serde(rename = "not_looked_at")]
    pub without_consent: u64,
    /// Customers in the segment who were evaluated.
    #[serde(rename = "asked")]
    pub evaluated: u64,
    /// Customers for whom a message was queued.
    pub delivered: u64,
    /// Entered into the journey.
    pub entered: u64,
    /// Postponed, for example until quiet hours end.
    pub deferred: u64,
    /// Customers with no offer that is eligible and may be sent.
    #[serde(rename = "nothing")]
    pub withheld: u64,
    /// Refused by the customer's turn.
    pub refused: u64,
    /// Customers whose evaluation failed.
    pub failed: u64,
    /// Message parts charged. A deferred message counts with its forecast.
    pub parts: u64,
    /// Customers without an immediate message, by reason code.
    pub reasons: BTreeMap<String, u64>,
}

impl RunCounts {
    /// Adds a scan's counters.
    pub fn add(&mut self, counters: &ScanCounters) {
        for (name, count) in self.by_name() {
            *count = count.saturating_add(counters.get(name).copied().unwrap_or(0));
        }
        for (code, count) in
            counters.iter().filter_map(|(name, count)| Some((name.strip_prefix(REASON_PREFIX)?, count)))
        {
            *self.reasons.entry(code.to_owned()).or_default() += count;
        }
    }

    /// Encodes the counts as scan counters.
    pub fn into_counters(mut self) -> ScanCounters {
        let mut counters: ScanCounters =
            self.by_name().into_iter().map(|(name, count)| (name.to_owned(), *count)).collect();
        counters
            .extend(self.reasons.into_iter().map(|(code, count)| (format!("{REASON_PREFIX}{code}"), count)));
        counters
    }

    fn by_name(&mut self) -> [(&'static str, &mut u64); 10] {
        [
            ("walked", &mut self.scanned),
            ("not_looked_at", &mut self.without_consent),
            ("asked", &mut self.evaluated),
            ("delivered", &mut self.delivered),
            ("entered", &mut self.entered),
            ("deferred", &mut self.deferred),
            ("nothing", &mut self.withheld),
            ("refused", &mut self.refused),
            ("failed", &mut self.failed),
            ("parts", &mut self.parts),
        ]
    }
}

/// A round's current scan.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pass {
    /// Whether this pass only builds the histogram of priorities.
    pub is_ranking: bool,
    /// The result of the ranking pass.
    pub cutoff: Option<Cutoff>,
}

/// An error that currently blocks a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunFailure {
    /// The error message, with advice for fixing it.
    #[serde(rename = "why")]
    pub message: String,
    /// The time of the first failure.
    pub since: Timestamp,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CampaignRun {
    /// The run's unique name.
    pub run: String,
    #[serde(rename = "question")]
    pub spec: RunSpec,
    #[serde(rename = "pace")]
    pub settings: RunSettings,
    pub state: RunState,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_by: Option<RunEnd>,
    pub created_at: Timestamp,
    /// The current round, starting at 1.
    pub round: u32,
    /// When this round begins, or began.
    pub round_at: Timestamp,
    /// This round starts after this scan position, because an earlier release evaluated the customers up to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
    /// The number of customers scanned in this round before the current pass.
    #[serde(rename = "round_walked", default)]
    pub round_scanned: u64,
    /// No customer past the cursor was evaluated in this round before this time.
    #[serde(rename = "moved_at")]
    pub progressed_at: Timestamp,
    /// The counts of finished passes.
    pub counts: RunCounts,
    #[serde(rename = "trouble", default, skip_serializing_if = "Option::is_none")]
    pub failure: Option<RunFailure>,
    /// The throughput of the last pass.
    #[serde(rename = "asked_per_minute", default)]
    pub evaluated_per_minute: u64,
    /// The planned start from which its rounds are counted. Earlier releases did not store it.
    pub planned_at: Option<Timestamp>,
    /// The scan under way.
    pub pass: Option<Pass>,
    /// The fraction of the last pass that was complete when the run ended.
    #[serde(default)]
    pub progress: f64,
    /// Message parts that were sent without being charged to the budget counter, either before a budget was set or by an earlier release.
    pub uncharged_parts: Option<u64>,
    /// When a user ended the run.
    pub stopped_at: Option<Timestamp>,
    /// Whether ending the run also cancelled its queued messages.
    #[serde(default)]
    pub is_cancelled: bool,
    /// Counts the changes of its [deadline](CampaignRun::deadline).
    #[serde(default)]
    pub revision: u64,
    /// The display name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub title: Option<String>,
    /// Whether the run is hidden from default listings.
    #[serde(default)]
    pub is_archived: bool,
    /// The private tags that its rule has ever read; `None`: not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub private_tags: Option<Vec<TagAccess>>,
    /// False if it evaluated customers before origins were recorded.
    #[serde(default)]
    pub has_origins: bool,
    /// The exhausted budget, if a higher one can resume the run.
    pub spent_budget: Option<u64>,
    /// The token ranges that this round had not scanned when the budget ran out.
    pub unread: Option<Vec<TokenRange>>,
    /// How often a higher budget has resumed the run.
    #[serde(default)]
    pub reopened_count: u32,
    /// A digest of the texts and audience rules that were approved for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approved_content: Option<String>,
    /// Since `ClusterVersion::V5`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refusal_pause: Option<RefusalPause>,
}

/// A run's next action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunStep {
    /// Evaluate the next customers.
    Evaluate,
    /// Check again by this time.
    Wait(Timestamp),
    End(RunEnd),
    /// The run has already ended.
    Over,
}

impl CampaignRun {
    /// Creates a run that starts now or at its planned time.
    pub fn new(run: String, spec: RunSpec, settings: RunSettings, now: Timestamp) -> Self {
        let settings = settings.or(&RunSettings { per_second: DEFAULT_RATE, ..RunSettings::default() });
        let planned_at = settings.starts_at.unwrap_or(now);
        CampaignRun {
            run,
            spec,
            settings,
            state: RunState::Running,
            ended_by: None,
            created_at: now,
            round: 1,
            round_at: planned_at.max(now),
            cursor: None,
            round_scanned: 0,
            progressed_at: now,
            counts: RunCounts::default(),
            failure: None,
            evaluated_per_minute: 0,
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
            approved_content: None,
            refusal_pause: None,
        }
    }

    /// Replaces all settings with those of `requested`. Allowed only before the first round. A paused run stays paused.
    pub fn replace(&mut self, requested: &CampaignRun) -> Result<(), RunError> {
        if self.spec == requested.spec && self.settings == requested.settings {
            self.title.clone_from(&requested.title);
            return Ok(());
        }
        if self.state == RunState::Ended {
            return Err(RunError::Ended(self.run.clone()));
        }
        if self.has_evaluated() || self.round > 1 {
            return Err(RunError::Started(self.run.clone()));
        }
        requested.settings.check()?;
        let revision = self.revision + u64::from(requested.settings.ends_at != self.settings.ends_at);
        *self = CampaignRun { state: self.state, created_at: self.created_at, revision, ..requested.clone() };
        Ok(())
    }

    /// Applies the fields that `requested` sets. `spent` is in message parts, and includes the current pass and the nodes' leases.
    pub fn edit(
        &mut self,
        requested: &RunSettings,
        spent: u64,
        now: Timestamp,
        zone: &TimeZone,
    ) -> Result<(), RunError> {
        let mut settings = requested.clone().or(&self.settings);
        let before = self.settings.clone();
        if self.has_evaluated() {
            settings.apply_budget_change(&before);
        }
        if (RunSettings { per_second: before.per_second, ..settings.clone() }) == before {
            self.settings = settings;
            return Ok(());
        }
        let continues =
            self.would_resume_with(settings.budget) && settings.ends_at.is_none_or(|end| now < end);
        if self.state == RunState::Ended && !continues {
            return Err(RunError::Ended(self.run.clone()));
        }
        settings.check()?;
        if settings.control_buckets != before.control_buckets && self.has_evaluated() {
            return Err(RunError::Invalid(
                "control_share can't change once customers have been evaluated; start another run",
            ));
        }
        let has_new_start = settings.starts_at != before.starts_at;
        let has_new_budget = settings.budget != before.budget;
        let restricted_changes = [
            (has_new_start, "its start".to_owned()),
            (settings.best_first != before.best_first, "best_first".to_owned()),
            (has_new_budget && settings.best_first.is_some(), "the budget of a best_first run".to_owned()),
            (
                has_new_budget && settings.budget < Some(spent),
                "its budget to below what it has spent".to_owned(),
            ),
        ];
        if let Some((_, setting)) =
            restricted_changes.into_iter().find(|(is_changed, _)| *is_changed && self.has_begun())
        {
            return Err(RunError::RoundInProgress { run: self.run.clone(), setting });
        }
        if before.budget.is_none() && has_new_budget {
            self.uncharged_parts = Some(spent);
        }
        self.revision += u64::from(settings.ends_at != before.ends_at);
        self.settings = settings;
        if let Some(starts_at) = self.settings.starts_at.filter(|_| has_new_start) {
            self.planned_at = Some(starts_at);
            let planned = self.planned_after(now, zone).filter(|_| self.round > 1 && starts_at < now);
            self.round_at = planned.unwrap_or(starts_at.max(now));
        } else if self.settings.interval() != before.interval() && self.round > 1 && now < self.round_at {
            self.planned_at.get_or_insert(self.round_at);
            self.round_at = self.planned_after(now, zone).unwrap_or(self.round_at);
        }
        self.reopen_if_raised();
        Ok(())
    }

    pub fn next_step(&self, now: Timestamp, playbook: &Playbook) -> RunStep {
        let zone = &playbook.tenant.zone;
        match self.state {
            RunState::Ended => return RunStep::Over,
            _ if self.settings.ends_at.is_some_and(|ends_at| now >= ends_at) => {
                return RunStep::End(RunEnd::Time);
            }
            RunState::Paused => return RunStep::Wait(Timestamp::MAX),
            RunState::Running => {}
        }
        if self.settings.budget.is_some_and(|budget| self.counts.parts >= budget) {
            return RunStep::End(RunEnd::Budget);
        }
        if now < self.round_at && !self.was_due_by_wrong_clock(now) {
            return RunStep::Wait(self.round_at);
        }
        match self.next_opening(now, zone) {
            Some(at) if at <= now => self.quiet_wait(now, playbook).map_or(RunStep::Evaluate, RunStep::Wait),
            later => RunStep::Wait(later.unwrap_or(Timestamp::MAX)),
        }
    }

    /// Whether the round is future-dated although it has begun, or was to begin at once.
    fn was_due_by_wrong_clock(&self, now: Timestamp) -> bool {
        let is_immediate = self.round == 1 && self.settings.starts_at.is_none_or(|at| at <= now);
        self.round_at.is_future_dated(now) && (self.has_begun() || is_immediate)
    }

    /// The start that the next round should have, if a wrong clock has planned it for later. A round that was sent early is skipped.
    pub fn corrected_start(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let interval = self.settings.interval()?;
        if self.round == 1 || self.has_begun() || !self.round_at.is_future_dated(now) {
            return None;
        }

        let mut anchor = Anchor { at: self.planned_at?, local: self.settings.starts_local };
        if self.settings.starts_at.is_none() && anchor.at.is_future_dated(now) {
            // The run was created by the wrong clock.
            anchor.at = interval.rewind(anchor.at, now);
        }

        let next = |after| interval.next_start(anchor, after, zone);
        let mut start = next(now);
        if start == self.progressed_at {
            start = next(start);
        }
        // A change of the tenant's zone moves the start too, but by less than a round.
        (next(start) <= self.round_at).then_some(start)
    }

    /// Moves the next round to its [corrected start](Self::corrected_start).
    pub fn reschedule(&mut self, start: Timestamp) {
        self.round_at = start;
        self.progressed_at = start;
        self.planned_at = self.planned_at.min(Some(start));
    }

    /// The corrected start, if it has come since `checked_at` and no later one has.
    ///
    /// The run stays unchanged until then, because it may be the present clock that is wrong. Its correction must not make a round due.
    pub fn due_correction(
        &self,
        checked_at: Timestamp,
        now: Timestamp,
        zone: &TimeZone,
    ) -> Option<Timestamp> {
        let start = self.corrected_start(checked_at, zone)?;
        let following = self.settings.interval()?.next_start(Anchor { at: start, local: None }, start, zone);
        (start..following).contains(&now).then_some(start)
    }

    /// The times at which the current and remaining rounds start sending, assuming that rounds finish instantly.
    pub fn sending_times(&self, now: Timestamp, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
        let first = self.next_opening(now.max(self.round_at), zone);
        let next = move |last: &Timestamp| {
            self.next_opening(self.planned_after(*last, zone).filter(|at| *at < Timestamp::MAX)?, zone)
        };
        std::iter::successors(first, next)
            .take_while(move |at| self.settings.ends_at.is_none_or(|end| *at < end))
    }

    /// The first moment from `at` on that is within its hours and days.
    pub(crate) fn next_opening(&self, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let whole_day = || vec![(0, 24 * 60)];
        let local =
            Some(self.settings.hours.clone()).filter(|hours| !hours.is_empty()).unwrap_or_else(whole_day);
        let hours = [OpenHours { local, days: self.settings.days.clone(), holidays: Vec::new() }];
        if is_open(&hours, at, zone) { Some(at) } else { opens_at(&hours, at, zone) }
    }

    /// The hold that blocks the run: on the run itself, on everything, on its channel, or on one of its offers.
    pub fn blocking_hold<'a>(&self, holds: &'a Holds, playbook: &Playbook) -> Option<&'a Hold> {
        if holds.is_empty() {
            return None;
        }
        let channel_attributes = HoldAttributes::for_channel(&self.spec.channel);
        let on_offer = |filter: &OfferFilter| {
            let offers = playbook
                .offers
                .iter()
                .filter(|offer| filter.includes(&offer.id, || playbook.use_case_of(offer)));
            let mut attributes = offers.map(|offer| HoldAttributes {
                offer: Some(offer.id.clone()),
                campaign: offer.campaign().cloned(),
                ..channel_attributes.clone()
            });
            attributes.find_map(|attributes| holds.find_blocking(&attributes))
        };
        holds
            .on_run(&self.run)
            .or_else(|| holds.find_blocking(&channel_attributes))
            .or_else(|| on_offer(self.spec.offer_filter.as_ref()?))
    }

    /// The planned start of the next round that has not begun.
    pub fn next_start(&self, now: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let next = if self.has_begun() {
            self.planned_after(now, zone)?
        } else {
            self.corrected_start(now, zone).unwrap_or(self.round_at)
        };
        Some(next).filter(|next| {
            self.state != RunState::Ended && self.settings.ends_at.is_none_or(|end| *next < end)
        })
    }

    /// Whether any round has begun.
    pub fn has_evaluated(&self) -> bool {
        self.has_begun() || self.counts.scanned > 0
    }

    /// The round whose messages are leaving. After its scan, `round` is already the next one.
    pub fn sending_round(&self) -> u32 {
        if self.has_begun() { self.round } else { self.round - u32::from(self.state != RunState::Ended) }
    }

    fn has_begun(&self) -> bool {
        self.pass.is_some() || self.round_scanned > 0 || self.unread.is_some()
    }

    fn planned_after(&self, after: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let anchor =
            Anchor { at: self.planned_at.unwrap_or(self.round_at), local: self.settings.starts_local };
        Some(self.settings.interval()?.next_start(anchor, after, zone))
    }

    /// Begins the round's first pass.
    pub fn begin_round(&mut self) {
        self.has_origins |= !self.has_evaluated();
        self.planned_at.get_or_insert(self.round_at);
        self.uncharged_parts.get_or_insert(self.counts.parts);
        self.progressed_at = self.progressed_at.max(self.round_at);
        self.pass = Some(Pass { is_ranking: self.settings.best_first.is_some(), cutoff: None });
    }

    /// The id of the scan under way.
    pub fn scan_id(&self) -> Option<String> {
        let pass = if self.pass?.is_ranking { "rank" } else { "send" };
        let continued =
            self.unread.as_ref().map_or_else(String::new, |_| format!("-{}", self.reopened_count));
        Some(format!("campaign:{}:{}:{pass}{continued}", self.run, self.round))
    }

    /// Adds a sending pass's counts so far.
    pub fn add_scan_counts(&mut self, scan: &Scan) {
        self.counts.add(&scan.counters);
        let counter = |name: &str| scan.counters.get(name).copied().unwrap_or(0);
        let per_minute = counter("asked").saturating_mul(60_000).checked_div(counter(BUSY_MS));
        self.evaluated_per_minute = per_minute.unwrap_or(self.evaluated_per_minute);
    }

    /// Applies a finished scan's result exactly once, and moves on to the next pass, the next round or the end.
    pub fn finish_pass(&mut self, scan: &Scan, now: Timestamp, zone: &TimeZone) {
        let is_current = self.scan_id().is_some_and(|id| id == scan.id);
        let Some(pass) = self.pass.take_if(|_| is_current) else { return };
        self.add_scan_counts(scan);
        self.failure = None;
        if scan.state == ScanState::Cancelled {
            self.stop(now);
        }
        if self.state == RunState::Ended {
            self.progress = if pass.is_ranking { 0.0 } else { scan.progress.max(self.progress) };
            if self.spent_budget.is_some() {
                self.unread = Some(decode_unread_ranges(&scan.counters));
                self.round_scanned += scan.scanned;
            }
            return self.reopen_if_raised();
        }
        self.advance_after(pass, &scan.counters, now, zone);
    }

    /// Moves on from a complete pass. `histogram` is the result of a ranking pass.
    pub fn advance_after(&mut self, pass: Pass, histogram: &ScanCounters, now: Timestamp, zone: &TimeZone) {
        if pass.is_ranking {
            let remaining = self.settings.budget.unwrap_or(u64::MAX).saturating_sub(self.counts.parts);
            self.pass = Some(Pass { is_ranking: false, cutoff: ranking::cutoff(histogram, remaining) });
            return;
        }
        (self.unread, self.progress) = (None, 0.0);
        // Rounds that were missed meanwhile are skipped.
        match self.planned_after(now.max(self.round_at), zone) {
            Some(next) => {
                (self.round, self.round_at, self.round_scanned, self.cursor) =
                    (self.round + 1, next, 0, None);
            }
            None => {
                self.progress = 1.0;
                self.end(if pass.cutoff.is_some() { RunEnd::Budget } else { RunEnd::Done });
            }
        }
    }

    /// Ends the run manually. This cancels its deferred messages, even if the run had already ended.
    pub fn stop(&mut self, now: Timestamp) {
        self.revision += u64::from(self.stopped_at.is_none());
        self.stopped_at.get_or_insert(now);
        self.end(RunEnd::Stopped);
    }

    /// Like [`Self::stop`], but also cancels queued messages.
    pub fn cancel(&mut self, now: Timestamp) {
        self.stop(now);
        self.revision += u64::from(!self.is_cancelled);
        self.is_cancelled = true;
    }

    /// The time after which this run's messages are no longer sent.
    pub fn deadline(&self) -> Option<RunDeadline> {
        // If an end time was removed, the deadline that was already published must be superseded.
        let never = (self.revision > 0).then_some(Timestamp::MAX);
        let at = self.settings.ends_at.into_iter().chain(self.stopped_at).min().or(never)?;
        let reason = format!("campaign run {} was cancelled", self.run);
        let cancellation =
            self.is_cancelled.then(|| Hold::new(HoldScope::Run, &self.run, "campaign end", &reason, at));
        Some(RunDeadline { at, cancellation, revision: self.revision })
    }

    pub fn end(&mut self, reason: RunEnd) {
        if self.state != RunState::Ended {
            (self.state, self.ended_by, self.failure) = (RunState::Ended, Some(reason), None);
            // A ranked round can't be resumed, because the customers below its cutoff do not form a token range.
            let is_between_rounds = self.pass.is_none() && self.settings.interval().is_some();
            if reason == RunEnd::Budget && (self.settings.best_first.is_none() || is_between_rounds) {
                self.spent_budget = self.settings.budget;
            }
        }
    }

    /// A customer's request id in this round. The first round uses the format of earlier releases.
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
        let run_budget = self
            .settings
            .budget
            .map(|budget| (self.budget_counter_name(), limit(budget.saturating_sub(uncharged))));
        let cutoff = self.pass.and_then(|pass| pass.cutoff).filter(|_| member.is_marginal);
        let bucket_budget =
            cutoff.map(|cutoff| (format!("run:{}:{}", self.run, self.round).into(), limit(cutoff.parts)));
        let budgets = run_budget.into_iter().chain(bucket_budget).collect();
        let audience = audience_rule(self.spec.audience.as_deref(), self.spec.segment.as_deref());
        let params = RunParams {
            run: self.run.as_str().into(),
            link_chars: member.link_chars,
            budgets,
            parts_charged: 0,
            control_buckets: self.settings.control_buckets.unwrap_or(0),
            is_recurring: self.settings.interval().is_some(),
            is_notice: self.spec.is_notice,
            per_second: self.settings.per_second,
            audience: audience.map(Name::from),
        };
        DecisionRequest {
            purpose: Some(Name::clone(&self.spec.purpose)),
            limit: 1,
            delivery: Delivery::Outbox,
            offer_filter: self.spec.offer_filter.clone(),
            run: Some(Box::new(params)),
            explicit_origin: Some(Box::new(Origin::Campaign(self.current_round()))),
            ..DecisionRequest::new(Name::clone(&self.spec.channel), Direction::Outbound)
        }
    }

    /// The name of the global counter that the run's messages are charged to.
    pub fn budget_counter_name(&self) -> Name {
        format!("run:{}", self.run).into()
    }

    /// The journey entry command, if the run targets a journey.
    pub fn journey_entry(&self) -> Option<RunEntry> {
        Some(RunEntry {
            journey: self.spec.journey.clone()?,
            since: self.round_at,
            run: Some(self.current_round()),
            control_buckets: self.settings.control_buckets.unwrap_or(0),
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

    fn run(settings: RunSettings) -> CampaignRun {
        let spec = RunSpec { channel: "sms".into(), purpose: "marketing".into(), ..RunSpec::default() };
        CampaignRun::new("spring".into(), spec, settings, at("2026-03-02T06:00:00Z"))
    }

    #[test]
    fn a_run_sends_within_its_hours_and_ends_on_time_or_budget() {
        let playbook = playbook();
        let settings = RunSettings {
            starts_at: Some(at("2026-03-02T07:00:00Z")),
            ends_at: Some(at("2026-03-09T00:00:00Z")),
            budget: Some(100),
            hours: vec![(9 * 60, 18 * 60)],
            days: vec![0, 1, 2, 3, 4],
            ..RunSettings::default()
        };
        let mut run = run(settings);
        let check = |run: &CampaignRun, now: &str, expected: RunStep| {
            assert_eq!(run.next_step(at(now), &playbook), expected, "{now}");
        };
        // A Monday; Berlin is an hour ahead.
        check(&run, "2026-03-02T06:30:00Z", RunStep::Wait(at("2026-03-02T07:00:00Z")));
        check(&run, "2026-03-02T07:30:00Z", RunStep::Wait(at("2026-03-02T08:00:00Z")));
        check(&run, "2026-03-02T08:00:00Z", RunStep::Evaluate);
        check(&run, "2026-03-06T17:00:00Z", RunStep::Wait(at("2026-03-09T08:00:00Z")));
        check(&run, "2026-03-09T00:00:00Z", RunStep::End(RunEnd::Time));
        run.counts.parts = 100;
        check(&run, "2026-03-02T08:00:00Z", RunStep::End(RunEnd::Budget));
        run.state = RunState::Paused;
        check(&run, "2026-03-02T08:00:00Z", RunStep::Wait(Timestamp::MAX));
        run.end(RunEnd::Stopped);
        run.end(RunEnd::Done);
        check(&run, "2026-03-02T08:00:00Z", RunStep::Over);
        assert_eq!(run.ended_by, Some(RunEnd::Stopped), "the first end reason is not overwritten");
    }
}
