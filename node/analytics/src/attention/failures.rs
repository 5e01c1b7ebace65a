//! Finds silent programmes and failing orders in the daily counts, and bad trainings.
//! Only missing consent is confirmed on a sample of customers.

use crate::learner::history_runs::{HELD_BACK_MAX, HistoryRuns};
use crate::results::counts::{Activity, ENTERED};
use crate::results::offer_day::read_with_offers;
use engine::decision::reasons::main_reason::PROFILING;
use engine::state::Customer;
use engine::state::sending::not_sent_code::NotSentCode;
use futures_util::future::try_join_all;
use learning::active::PlaybookState;
use node_api::attention::{AttentionAnswer, AttentionItem, DEGRADED, HELD_BACK, ROUND_OVER, UNDELIVERED};
use node_delivery::gateway::holds::run_key;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::counts::Rounding;
use node_web::sample::{SAMPLE_TIME, fold_for};
use node_web::{Core, dependents, missed_entries, origin_totals};
use playbook::base::day::Day;
use playbook::base::origin::{Origin, RunRound};
use playbook::journeys::Action;
use playbook::statistics::shares::Share;
use playbook::{Name, Playbook, Timestamp};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Including today.
pub(super) const DAYS: i32 = 7;
/// With fewer customers, silence may be chance.
const CUSTOMERS_MIN: u64 = 100;
const SENT_PERCENT_MIN: u64 = 5;
const FAILED_ORDERS_PERCENT_MAX: u64 = 20;
/// Missing consent is no matter of chance, so fewer triggers suffice.
const MISSED_ENTRIES_MIN: u64 = 10;
/// If fewer lack consent to profiling, the others' triggers show that the entry rule rarely holds.
const UNPROFILED_PERCENT_MIN: u64 = 25;
/// So many customers tell a tenth from a quarter.
const CONSENT_SAMPLE_MIN: u64 = 100;
/// Some acceptances always come too late.
const REFUSED_MIN: u64 = 10;
const REFUSED_PERCENT_MAX: u64 = 10;
/// Some phones are always switched off.
const UNDELIVERED_MIN: u64 = 10;
const UNDELIVERED_PERCENT_MAX: u64 = 20;

/// The problems of the last seven days, those with the most failures first.
pub(super) async fn find(core: &Core, mask: &TagMask) -> Result<AttentionAnswer, Problem> {
    let active = core.node.require_playbook()?;
    let playbook = &*active.playbook;
    let today = Day::from_timestamp((core.clock)(), &playbook.tenant.zone);
    let days = Vec::from_iter((1 - DAYS..=0).map(|offset| today.plus(offset).to_string()));
    let mut week = Activity::default();
    for day in
        try_join_all(days.iter().map(|day| read_with_offers(&*core.store, day))).await?.iter().flatten()
    {
        week.merge(day);
    }
    let mut items = Vec::from_iter(playbook.orders.keys().filter_map(|id| failing_order(id, &week)));
    items.extend(week.refused.keys().filter_map(|offer| refused_offer(offer, &week)));
    items.extend(playbook.orders.keys().filter_map(|id| orders_in_doubt(id, &week)));
    for journey in playbook.journeys.iter().filter(|journey| !journey.is_archived) {
        if let Some(item) = entries_without_consent(&journey.id, &week)
            && many_lack_profiling(core, &active.playbook, &journey.purpose).await?
        {
            items.push(item);
        }
    }
    for (journey, count) in missed_entries::by_journey(core).await? {
        items.push(entries_out_of_time(&journey, count, &week));
    }
    for origin in sending_steps(playbook) {
        items.extend(confirmed_silence(core, &origin, &week, Rounding::default()).await?);
    }
    for campaign in dependents::read_all(core).await?.into_iter().filter(|dependent| dependent.is_recurring())
    {
        let run = campaign.user().id;
        let rounding = mask.rounding_for_stored_run(&*core.store, &run_key(&run)).await?;
        let origin = Origin::Campaign(RunRound { run, round: 0 });
        items.extend(confirmed_silence(core, &origin, &week, rounding).await?);
    }
    let sending = week.breakdown.keys().filter_map(|key| key.strip_prefix("origin:"));
    for origin in BTreeSet::from_iter(sending.chain(week.unsent.keys().map(String::as_str))) {
        for item in lost_messages(core, mask, origin, &week).await? {
            if !items.iter().any(|other| other.subject() == item.subject() && other.reason == item.reason) {
                items.push(item);
            }
        }
    }
    items.extend(worse_model(&HistoryRuns::document(&*core.store).peek_or_default().await?, &active));

    items.sort_by_key(|item| std::cmp::Reverse(item.failed));
    Ok(AttentionAnswer { from: days[0].clone(), to: today.to_string(), items, dismissed: Vec::new() })
}

/// Listed until a better model is published, or one on request.
fn worse_model(runs: &HistoryRuns, active: &PlaybookState) -> Option<AttentionItem> {
    let report = active.history().filter(|_| active.playbook.learning.strength().is_some())?.report();
    let (reason, count) = match runs.held_back_runs {
        Some(count) => (HELD_BACK, count),
        None => report.lost_lead().map(|_| (DEGRADED, HELD_BACK_MAX + 1))?,
    };
    Some(AttentionItem::new("model", "history", reason, Share { count: count.into(), total: count.into() }))
}

fn sending_steps(playbook: &Playbook) -> Vec<Origin> {
    let mut origins = Vec::new();
    for journey in playbook.journeys.iter().filter(|journey| !journey.is_archived) {
        let steps = journey.steps.iter().filter(|step| match &step.action {
            Action::Offer(offer) => offer.send.is_some(),
            action => matches!(action, Action::Message(_)),
        });
        origins.extend(steps.map(|step| Origin::Journey {
            journey: Name::clone(&journey.id),
            step: Name::clone(&step.id),
            entered_by: None,
        }));
    }
    origins
}

/// Messages that still wait, as in quiet hours, are expected to leave.
async fn confirmed_silence(
    core: &Core,
    origin: &Origin,
    week: &Activity,
    rounding: Rounding,
) -> Result<Option<AttentionItem>, Problem> {
    let Some(item) = silence(origin, week, rounding) else { return Ok(None) };
    let waiting = rounding.apply(origin_totals::read(&*core.store, &origin.to_string()).await?.waiting);
    Ok(is_silent(item.total + waiting, item.failed).then_some(item))
}

/// Judges the rounded counts, so that being listed reveals no more than they do.
fn silence(origin: &Origin, week: &Activity, rounding: Rounding) -> Option<AttentionItem> {
    let codes = week.unsent.get(&origin.to_string())?.iter();
    let is_intended = |code: NotSentCode<'_>| code == NotSentCode::Holdout || code.is_cancellation();
    let unintended = codes.filter(|(code, _)| !is_intended(code.as_str().into()));
    // A count is negative if it only retracts one of an earlier week.
    let reasons = Vec::from_iter(unintended.map(|(code, count)| (u64::try_from(*count).unwrap_or(0), code)));
    let (_, reason) = reasons.iter().max_by_key(|(count, _)| rounding.apply(*count))?;
    let failed = rounding.apply(reasons.iter().map(|(count, _)| *count).sum());
    let sent = week.breakdown.get(&format!("origin:{origin}")).map_or(0, |counts| counts.sent);
    let total = failed + rounding.apply(sent);
    let (journey, step) = origin.step().unzip();
    let id = journey.or(origin.run().map(|round| &round.run))?;
    is_silent(total, failed).then(|| AttentionItem {
        step: step.cloned(),
        ..AttentionItem::new(origin.kind(), id, reason, Share { count: failed, total })
    })
}

/// `origin` is the key of a run or a journey's step; any other is not listed.
async fn lost_messages(
    core: &Core,
    mask: &TagMask,
    origin: &str,
    week: &Activity,
) -> Result<Vec<AttentionItem>, Problem> {
    let unsent =
        |code| week.unsent.get(origin).and_then(|codes| u64::try_from(*codes.get(code)?).ok()).unwrap_or(0);
    let counts = week.breakdown.get(&format!("origin:{origin}")).copied().unwrap_or_default();
    let losses = NotSentCode::LOSSES.map(|code| (code.as_str(), unsent(code.as_str())));
    let undelivered = counts.failed_messages.saturating_sub(unsent(NotSentCode::Failed.as_str()));
    if undelivered == 0 && losses.iter().all(|(_, count)| *count == 0) {
        return Ok(Vec::new());
    }

    let Some((kind, name)) = origin.split_once(':') else { return Ok(Vec::new()) };
    let (id, step, rounding) = match (kind, name.split_once('/')) {
        ("campaign", _) => (name, None, mask.rounding_for_stored_run(&*core.store, &run_key(name)).await?),
        ("journey", Some((journey, step))) => (journey, Some(Name::from(step)), Rounding::default()),
        _ => return Ok(Vec::new()),
    };
    let item = |reason: &str, count, total| AttentionItem {
        step: step.clone(),
        ..AttentionItem::new(kind, id, reason, Share { count, total })
    };

    let sent = rounding.apply(counts.sent);
    let losses =
        losses.map(|(code, count)| (code, rounding.apply(count))).into_iter().filter(|(_, count)| *count > 0);
    let mut items = Vec::from_iter(losses.map(|(code, count)| item(code, count, count + sent)));

    let undelivered = rounding.apply(undelivered);
    if undelivered >= UNDELIVERED_MIN && undelivered * 100 > sent * UNDELIVERED_PERCENT_MAX {
        items.push(item(UNDELIVERED, undelivered, sent.max(undelivered)));
    }
    Ok(items)
}

fn is_silent(total: u64, failed: u64) -> bool {
    total >= CUSTOMERS_MIN && (total - failed) * 100 < total * SENT_PERCENT_MIN
}

fn entries_without_consent(journey: &Name, week: &Activity) -> Option<AttentionItem> {
    let counts = week.entries.get(&**journey)?;
    let failed = *counts.get(PROFILING)?;
    let entered = counts.get(ENTERED).copied().unwrap_or(0);
    let total = failed + entered;

    (failed >= MISSED_ENTRIES_MIN && entered * 100 < total * SENT_PERCENT_MIN)
        .then(|| AttentionItem::new("journey", journey, PROFILING, Share { count: failed, total }))
}

/// The sampled customers who consent to a purpose.
struct ConsentSample {
    playbook: Arc<Playbook>,
    purpose: Name,
    customers: u64,
    without_profiling: u64,
}

impl ConsentSample {
    fn add(&mut self, customer: &Customer, now: Timestamp) {
        if customer.consents_to_purpose(&self.purpose, &self.playbook, now) {
            let has_profiling = customer.consents.permits_profiling("any", &self.playbook.default_bases, now);
            self.customers += 1;
            self.without_profiling += u64::from(!has_profiling);
        }
    }
}

/// A trigger without consent counts as missed whatever the tags are, and one whose rule is false does not count at all. So the counts
/// can't tell missing consent from a rule that rarely holds.
async fn many_lack_profiling(core: &Core, playbook: &Arc<Playbook>, purpose: &Name) -> Result<bool, Problem> {
    let empty = ConsentSample {
        playbook: Arc::clone(playbook),
        purpose: Name::clone(purpose),
        customers: 0,
        without_profiling: 0,
    };
    let is_full = |sample: &ConsentSample| sample.customers >= CONSENT_SAMPLE_MIN;
    let (sample, _) = fold_for(core, SAMPLE_TIME, playbook, empty, ConsentSample::add, is_full).await?;
    Ok(sample.without_profiling * 100 >= sample.customers * UNPROFILED_PERCENT_MIN)
}

fn entries_out_of_time(journey: &str, failed: u64, week: &Activity) -> AttentionItem {
    let entered = week.entries.get(journey).and_then(|counts| counts.get(ENTERED)).copied().unwrap_or(0);
    AttentionItem::new("journey", journey, ROUND_OVER, Share { count: failed, total: entered + failed })
}

fn failing_order(id: &Name, week: &Activity) -> Option<AttentionItem> {
    let counts = week.breakdown.get(&format!("order:{id}"))?;
    let failed = u64::try_from(counts.failed_orders).ok()?;
    let total = counts.orders.max(failed);
    (failed * 100 > total * FAILED_ORDERS_PERCENT_MAX)
        .then(|| AttentionItem::new("order", id, "order_failed", Share { count: failed, total }))
}

fn refused_offer(id: &str, week: &Activity) -> Option<AttentionItem> {
    let codes = week.refused.get(id)?;
    let (reason, _) = codes.iter().max_by_key(|(_, count)| **count)?;
    let failed = codes.values().sum::<u64>();
    let total = failed + week.breakdown.get(&format!("offer:{id}")).map_or(0, |counts| counts.accepted);
    (failed >= REFUSED_MIN && failed * 100 > total * REFUSED_PERCENT_MAX)
        .then(|| AttentionItem::new("offer", id, reason, Share { count: failed, total }))
}

/// They count on the day on which they timed out, until their result is reported.
fn orders_in_doubt(id: &Name, week: &Activity) -> Option<AttentionItem> {
    let origin = Origin::Order { order: Name::clone(id), text: None };
    let count =
        u64::try_from(*week.unsent.get(&origin.to_string())?.get(NotSentCode::Doubtful.as_str())?).ok()?;
    let placed = week.breakdown.get(&format!("order:{id}")).map_or(0, |counts| counts.orders);

    (count > 0).then(|| {
        AttentionItem::new(
            "order",
            id,
            NotSentCode::Doubtful.as_str(),
            Share { count, total: placed.max(count) },
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_is_under_five_percent_of_a_hundred_outside_control_groups() {
        let check = |sent: u64, codes: &[(&str, i64)], expected: Option<&str>| {
            let mut week = Activity::default();
            week.breakdown.entry("origin:campaign:r".to_owned()).or_default().sent = sent;
            let codes = codes.iter().map(|(code, count)| ((*code).to_owned(), *count));
            week.unsent.insert("campaign:r".to_owned(), codes.collect());
            let origin = Origin::Campaign(RunRound { run: "r".into(), round: 0 });
            let reason = silence(&origin, &week, Rounding::default()).map(|item| item.reason);
            assert_eq!(reason.as_deref(), expected, "{week:?}");
        };
        check(4, &[("cap", 50), ("consent", 46), ("outranked", -3), ("holdout", 900)], Some("cap"));
        check(5, &[("cap", 95)], None);
        check(0, &[("cap", 99), ("holdout", 900), ("journey_exited", 900)], None);
    }

    #[test]
    fn ten_refused_acceptances_are_listed_if_they_exceed_a_tenth() {
        for (accepted, expired, expected) in [(0, 8, None), (89, 9, Some((99, 10))), (90, 9, None)] {
            let mut week = Activity::default();
            week.breakdown.entry("offer:pass".to_owned()).or_default().accepted = accepted;
            let codes = [("expired".to_owned(), expired), ("step_left".to_owned(), 1)];
            week.refused.insert("pass".to_owned(), codes.into());
            assert_eq!(refused_offer("pass", &week).map(|item| (item.total, item.failed)), expected);
        }
    }

    #[test]
    fn an_order_may_fail_a_fifth_of_the_time() {
        for (failed, is_listed) in [(-1, false), (2, false), (3, true)] {
            let mut week = Activity::default();
            let counts = week.breakdown.entry("order:credit".to_owned()).or_default();
            counts.orders = 10;
            counts.failed_orders = failed;
            assert_eq!(failing_order(&"credit".into(), &week).is_some(), is_listed, "{failed}");
        }
    }
}
