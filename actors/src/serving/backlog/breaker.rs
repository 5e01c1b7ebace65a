//! A channel's circuit breaker, which also decides whether its gateway is down. A pure state machine: the caller supplies the time.
//!
//! No error text tells a bad recipient from a broken gateway; other messages do. So only first failures open the breaker, and the
//! [groups](ProbeGroup) then take turns at probing.
//!
//! Most failures cost nothing but a retry. The breaker then hurries to find a good recipient: new messages probe often, and retries on
//! a schedule of their own. Once a failure has [been costly](Streak::is_costly), all probes share the slow schedule of the retries.

use engine::effects::outbound::OutboundMessage;
use engine::sending::dispatch_report::DispatchResult;
use engine::state::sending::parking::ProbeGroup;
use playbook::base::timestamp::MINUTE_MS;
use playbook::{Adapter, Timestamp};

/// The number of consecutive failures that opens the breaker.
pub const FAILURES_MAX: u32 = 5;
/// The same among scattered failures, unless one was costly. If half of all numbers fail, five do so in a row every 64 messages, and
/// twenty every two million.
const SCATTERED_FAILURES_MAX: u32 = 20;
/// After fewer failures, a gateway is down if nothing succeeds for this long. The first retry comes after 30 seconds by default, and an
/// operator should know within a minute.
const DOWN_AFTER_MS: i64 = 45_000;
/// The bounds of the time between two probes. The longest is short enough that a recovered gateway is noticed soon.
const PROBE_INTERVAL_MS: (i64, i64) = (1_000, 60_000);
/// How many cheap probes of new messages double the slow interval. Any other does so alone.
const CHEAP_PROBES_PER_DOUBLING: u32 = 4;
/// How many probes of new messages double their own interval. Forty bad recipients in a row thus pass in about a minute.
const NEW_PROBES_PER_DOUBLING: u32 = 16;
/// While probes time out, this many repeat a message for each one that puts another in doubt.
const REPEATS_PER_NEW_PROBE: u32 = 9;
/// For this long after a receipt has asked for a retry, a gateway's acceptance proves nothing.
const RECEIPT_DOUBT_MS: i64 = 5 * MINUTE_MS;

#[derive(Clone, Debug, Default)]
pub struct Breaker {
    /// The receipts that have asked for a retry since a message last arrived, and the time of the latest.
    failed_receipts: Option<(u32, Timestamp)>,
    /// When the last attempt began that the gateway accepted or rejected.
    last_response_at: Option<Timestamp>,
    /// When a success last showed that a few failures were those of their messages.
    last_isolated_at: Option<Timestamp>,
    /// The error of the last attempt, if it failed.
    last_error: String,
    streak: Option<Streak>,
    /// The channel's `retry_most`, which caps the interval.
    retry_max_ms: Option<i64>,
}

/// The failures since the last response.
#[derive(Clone, Debug)]
struct Streak {
    failures: u32,
    since: Timestamp,
    /// When an attempt last failed, or a probe began.
    last_attempt_at: Timestamp,
    /// The same, for messages that had never failed. Retries can thus not take their probes.
    last_new_attempt_at: Timestamp,
    /// The same, for the others.
    last_retry_at: Timestamp,
    last_cost: Cost,
    /// Whether a failure has put a further message in doubt by a timeout or for good, or the gateway has asked for fewer requests.
    is_costly: bool,
    /// Whether it began soon after a success had ended another.
    is_scattered: bool,
    /// The groups that have failed or probed, the most recent first.
    groups: Vec<ProbeGroup>,
    /// The probes so far, weighted by their cost.
    backoff: u32,
    /// The probes of new messages so far.
    new_probes: u32,
    /// The consecutive probes of messages that had failed before.
    repeats: u32,
}

/// What a failure costs its message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cost {
    Cheap,
    /// It is in doubt, and is not repeated.
    Lost,
    /// It is in doubt, and the gateway may be busy with it.
    TimedOut,
}

/// What the breaker needs to know of an attempt besides its result.
#[derive(Clone, Debug)]
pub struct Attempt {
    pub group: ProbeGroup,
    pub started_at: Timestamp,
    pub is_at_most_once: bool,
    /// Whether it took most of the channel's `timeout`.
    pub is_slow: bool,
    /// Whether the gateway has named a limit of rate or credit.
    pub is_throttled: bool,
}

impl Attempt {
    pub fn new(message: &OutboundMessage, started_at: Timestamp) -> Self {
        Attempt {
            group: message.probe_group(),
            started_at,
            is_at_most_once: message.is_at_most_once,
            is_slow: false,
            is_throttled: false,
        }
    }

    /// A recipient who always hangs is repeated for a day, and must not slow the others for so long.
    fn is_costly(&self, result: &DispatchResult, cost: Cost) -> bool {
        match cost {
            Cost::Lost => true,
            Cost::TimedOut => !matches!(self.group, ProbeGroup::InDoubt | ProbeGroup::FailedAgain),
            Cost::Cheap => {
                let has_retry_after = matches!(result, DispatchResult::NotSent { not_before: Some(_), .. });
                (self.is_throttled || has_retry_after) && !self.group.has_failed()
            }
        }
    }
}

impl Breaker {
    /// From when a group may send a probe. `None` if it may send freely: the breaker is closed, or has just opened for other groups.
    pub fn probe_at(&self, group: &ProbeGroup, now: Timestamp) -> Option<Timestamp> {
        let streak = self.streak.as_ref().filter(|streak| streak.is_open())?;
        let position = streak.groups.iter().position(|other| other == group);
        if position.is_none() && !group.has_failed() && *group != ProbeGroup::Unknown {
            return (streak.backoff > 0).then_some(now);
        }

        let doublings = if streak.is_costly || group.has_failed() {
            streak.backoff / CHEAP_PROBES_PER_DOUBLING
        } else {
            streak.new_probes / NEW_PROBES_PER_DOUBLING
        };
        let interval_ms = (PROBE_INTERVAL_MS.0 << doublings.min(10))
            .min(PROBE_INTERVAL_MS.1)
            .min(self.retry_max_ms.unwrap_or(i64::MAX));
        // A later attempt means that the clock was set back.
        Some(if now < streak.last_attempt_at { now } else { streak.probe_at(group, position, interval_ms) })
    }

    /// Lets an attempt begin, if need be as a probe.
    ///
    /// # Errors
    /// The time of its group's next probe.
    pub fn admit(
        &mut self,
        message: &OutboundMessage,
        adapter: &Adapter,
        now: Timestamp,
    ) -> Result<(), Timestamp> {
        self.retry_max_ms = Some(adapter.retry_max_ms);
        let group = message.probe_group();
        let (Some(probe_at), Some(streak)) = (self.probe_at(&group, now), &mut self.streak) else {
            return Ok(());
        };

        // The probe of a node that relays has had its turn there.
        let is_probe = message.admission.as_ref().is_some_and(|admission| admission.is_probe);
        if now < probe_at && !(is_probe && streak.last_attempt_at < message.dispatched_at) {
            return Err(probe_at);
        }

        let is_cheap = streak.last_cost == Cost::Cheap && !group.has_failed();
        streak.backoff = streak.backoff.saturating_add(if is_cheap { 1 } else { CHEAP_PROBES_PER_DOUBLING });
        streak.new_probes = streak.new_probes.saturating_add((!group.has_failed()).into());
        streak.repeats = if group.has_failed() { streak.repeats.saturating_add(1) } else { 0 };
        streak.take_turn(group, now);
        Ok(())
    }

    pub fn record(&mut self, attempt: &Attempt, result: &DispatchResult, now: Timestamp) {
        let (error, cost) = match result {
            DispatchResult::Sent | DispatchResult::Refused { .. } => {
                return self.record_response(attempt, now);
            }
            DispatchResult::Doubtful { reason } if attempt.is_at_most_once => (reason, Cost::Lost),
            DispatchResult::Doubtful { reason } if attempt.is_slow => (reason, Cost::TimedOut),
            DispatchResult::Doubtful { reason } | DispatchResult::NotSent { reason, .. } => {
                (reason, Cost::Cheap)
            }
        };
        self.last_error.clone_from(error);

        // Until a gateway has responded, as after a restart, even a repeated failure is all that is known of it.
        let is_own_fault = self.last_response_at.is_some_and(|response_at| {
            attempt.group.has_failed() || attempt.started_at < response_at && response_at <= now
        });
        if self.is_open() || !is_own_fault {
            let streak = self.count_failure(attempt, now);
            streak.last_cost = cost;
            streak.is_costly |= attempt.is_costly(result, cost);
        }
    }

    /// Adopts the open breaker of the node that has returned a relayed attempt.
    pub fn open(&mut self, attempt: &Attempt, error: &str, now: Timestamp) {
        error.clone_into(&mut self.last_error);
        let streak = self.count_failure(attempt, now);
        streak.failures = streak.failures.max(SCATTERED_FAILURES_MAX);
    }

    /// Counts a receipt that asks for a retry.
    pub fn record_failed_receipt(&mut self, group: ProbeGroup, now: Timestamp) {
        let count = self.recent_failed_receipts(now).saturating_add(1);
        self.failed_receipts = Some((count, now));
        if count >= FAILURES_MAX {
            let attempt = Attempt {
                group,
                started_at: now,
                is_at_most_once: false,
                is_slow: false,
                is_throttled: true,
            };
            self.open(
                &attempt,
                "the gateway accepts messages, and then reports that it could not send them",
                now,
            );
            self.streak.iter_mut().for_each(|streak| streak.is_costly = true);
        }
    }

    /// A message has arrived, which ends an outage that receipts have shown.
    pub fn record_arrival(&mut self) {
        if self.failed_receipts.take().is_some_and(|(count, _)| count >= FAILURES_MAX) {
            self.last_error.clear();
            self.streak = None;
        }
    }

    fn recent_failed_receipts(&self, now: Timestamp) -> u32 {
        let recent = self.failed_receipts.filter(|(_, at)| now.since_ms(*at).abs() < RECEIPT_DOUBT_MS);
        recent.map_or(0, |(count, _)| count)
    }

    pub fn is_open(&self) -> bool {
        self.streak.as_ref().is_some_and(Streak::is_open)
    }

    /// The start of the outage. Among scattered failures, the last few of a busy period are none.
    pub fn down_since(&self, now: Timestamp) -> Option<Timestamp> {
        let streak = self.streak.as_ref()?;
        let is_suspect = !streak.is_scattered || streak.failures >= FAILURES_MAX;
        let is_down = streak.is_open() || is_suspect && now.since_ms(streak.since) >= DOWN_AFTER_MS;
        is_down.then_some(streak.since)
    }

    pub fn last_error(&self) -> &str {
        &self.last_error
    }

    pub fn last_response_at(&self) -> Option<Timestamp> {
        self.last_response_at
    }

    fn record_response(&mut self, attempt: &Attempt, now: Timestamp) {
        if self.recent_failed_receipts(now) >= FAILURES_MAX {
            return;
        }
        if self.streak.is_some() && self.down_since(now).is_none() {
            self.last_isolated_at = Some(now);
        }
        self.last_response_at = Some(attempt.started_at);
        self.last_error.clear();
        self.streak = None;
    }

    fn count_failure(&mut self, attempt: &Attempt, now: Timestamp) -> &mut Streak {
        let streak = self.streak.get_or_insert_with(|| Streak {
            failures: 0,
            since: attempt.started_at,
            last_attempt_at: now,
            last_new_attempt_at: now,
            last_retry_at: now,
            last_cost: Cost::Cheap,
            is_costly: false,
            is_scattered: self.last_isolated_at.is_some_and(|at| attempt.started_at.since_ms(at) < MINUTE_MS),
            groups: Vec::new(),
            backoff: 0,
            new_probes: 0,
            repeats: 0,
        });
        streak.failures = streak.failures.saturating_add(1);
        streak.since = streak.since.min(attempt.started_at);
        streak.take_turn(attempt.group.clone(), now);
        streak
    }
}

impl Streak {
    fn is_open(&self) -> bool {
        self.failures
            >= if self.is_scattered && !self.is_costly { SCATTERED_FAILURES_MAX } else { FAILURES_MAX }
    }

    fn take_turn(&mut self, group: ProbeGroup, now: Timestamp) {
        if group.has_failed() {
            self.last_retry_at = now;
        } else {
            self.last_new_attempt_at = now;
        }
        self.groups.retain(|other| *other != group);
        self.groups.insert(0, group);
        self.last_attempt_at = now;
    }

    /// The groups become due one after another, in the last eighth of the interval. A group with nothing to send thus delays no other.
    fn probe_at(&self, group: &ProbeGroup, position: Option<usize>, interval_ms: i64) -> Timestamp {
        let wants_repeat = self.last_cost == Cost::TimedOut && self.repeats < REPEATS_PER_NEW_PROBE;
        let ranks = self.groups.len() as i64 + 1;
        let rank = position.unwrap_or(self.groups.len()) as i64;

        let last_retry_at = if self.is_costly { self.last_attempt_at } else { self.last_retry_at };
        let (since, lead) = match group {
            ProbeGroup::InDoubt if wants_repeat => (last_retry_at, 2 * ranks),
            _ if group.has_failed() => (last_retry_at, rank),
            _ if wants_repeat && self.is_costly => return self.last_attempt_at.plus_ms(2 * interval_ms),
            _ => (self.last_new_attempt_at, ranks + rank),
        };
        // After the clock was set back, only the time of the last attempt has been renewed.
        let since = since.min(self.last_attempt_at);
        since.plus_ms(interval_ms - interval_ms * lead / (16 * ranks))
    }
}

#[cfg(test)]
mod tests;
