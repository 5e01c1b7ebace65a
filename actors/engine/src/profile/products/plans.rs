//! A customer has one plan of a family, so the next one ends a holding that has no end of its own, and paying for it again is no
//! purchase.
//!
//! This follows from the reports when they are read, so their order of arrival does not matter. In doubt both plans are held, because
//! that costs an offer for a while, and the opposite offers customers what they pay for.
//!
//! ```text
//!                Jan   Feb   Mar   Apr
//! a change       L     L     S     S      L has ended
//! side by side   L  S  L  S  L  S  L  S   both are held, wherever the data stops
//! one is given up L S  L  S     S     S   L has ended, since S was paid when L was overdue
//! ```

use crate::state::Customer;
use crate::state::profile::holdings::{Report, ReportKind};
use crate::state::profile::purchases::{Days, Purchases};
use playbook::base::timestamp::DAY_MS;
use playbook::offer::Offer;
use playbook::plan_families::{Period, PlanFamily};
use playbook::{Playbook, Timestamp};
use std::borrow::Cow;

/// The other plans of a customer that are consulted, which bounds a decision's work. Without the rest, a plan is only held longer.
const PLANS_MAX: usize = 64;

/// When the payment that follows one is expected.
#[derive(Clone, Copy)]
struct Rhythm {
    length_ms: i64,
    /// A little less than a period, since months differ in length.
    due_ms: i64,
    /// A period and half of another, but between three and fifteen days more.
    overdue_ms: i64,
}

impl Rhythm {
    fn from_plan(plan: &Offer) -> Self {
        let length_ms = plan.period().unwrap_or(Period::Month).length_ms();
        Rhythm {
            length_ms,
            due_ms: length_ms - length_ms / 10,
            overdue_ms: length_ms + (length_ms / 2).clamp(3 * DAY_MS, 15 * DAY_MS),
        }
    }
}

impl Customer {
    /// When another plan took the place of this product, if its own reports still make an owner.
    pub(super) fn succeeded_at(
        &self,
        product: &str,
        playbook: &Playbook,
        now: Timestamp,
    ) -> Option<Timestamp> {
        let families = &playbook.plan_families;
        if !families.has_recurring && families.owning_tags.is_empty() {
            return None;
        }

        let plan = playbook.offer(product)?;
        let family = families.family_of(plan)?;
        let last = self.holdings.covering(product, now).next()?.at;
        if now < last.plus_ms(Rhythm::from_plan(plan).overdue_ms)
            || !self.holdings.covering(product, now).all(has_unknown_end)
        {
            return None;
        }
        self.find_successor(plan, family, last, playbook)
    }

    /// Whether an imported row with this start only pays for a plan that the customer had. The first payment after a sale, an event
    /// or a change of the tag is the purchase, since outcomes count none of those.
    pub(crate) fn is_renewal(
        &self,
        product: &str,
        start: Timestamp,
        playbook: &Playbook,
        now: Timestamp,
    ) -> bool {
        let Some((plan, family)) = recurring_plan(product, playbook) else { return false };
        let rhythm = Rhythm::from_plan(plan);
        let is_long_before = |at: Timestamp| start.since_ms(at) >= rhythm.overdue_ms;
        let is_continued = |report: &Report| {
            let end = self.holdings.end_of(product, report, now);
            let successor =
                is_long_before(report.at).then(|| self.find_successor(plan, family, report.at, playbook));
            end.is_none_or(|end| start.since_ms(end) <= rhythm.overdue_ms - rhythm.length_ms)
                && successor.flatten().is_none_or(|at| at >= start)
        };

        let reports = self.holdings.reports(product);
        let is_earlier = |report: &&Report| match report.kind {
            ReportKind::Import => report.at < start,
            kind => kind.is_start() && is_long_before(report.at),
        };
        if reports.iter().rfind(is_earlier).is_some_and(is_continued) {
            return true;
        }

        let Some(tagged) = self.tagged_products(playbook).find(|tagged| tagged.product == product) else {
            return false;
        };
        let since = self.tagged_since(tagged);
        let has_other = self.other_plans(plan, family, playbook).next().is_some();
        let is_announced =
            reports.iter().any(|report| report.kind.is_start() && report.kind != ReportKind::Import);
        since <= start && (is_long_before(since) || !has_other && !is_announced)
    }

    /// The [latest purchases](Customer::latest_purchases) without the renewals of plans. A product keeps at least its first day.
    pub fn new_purchases(&self, playbook: &Playbook, now: Timestamp) -> Cow<'_, Purchases> {
        let latest = self.latest_purchases();
        let is_repeated_plan =
            |product: &str, days: &[i32]| days.len() > 1 && recurring_plan(product, playbook).is_some();
        if !playbook.plan_families.has_recurring
            || !latest.iter().any(|(product, purchase)| is_repeated_plan(product, purchase.days()))
        {
            return Cow::Borrowed(latest);
        }

        Cow::Owned(Purchases::from_days(latest.iter().map(|(product, purchase)| {
            let is_new = |report: &Report| {
                report.kind != ReportKind::Import || !self.is_renewal(product, report.at, playbook, now)
            };
            let mut days = Days::from(purchase.days());
            if is_repeated_plan(product, &days) {
                let new_days = self.holdings.purchase_days_where(product, &is_new);
                days = if new_days.is_empty() { Days::from(&days[..1]) } else { new_days };
            }
            (product, days)
        })))
    }

    /// The earliest sign that another plan has followed `plan`, which was last reported at `last`.
    fn find_successor(
        &self,
        plan: &Offer,
        family: &PlanFamily,
        last: Timestamp,
        playbook: &Playbook,
    ) -> Option<Timestamp> {
        let rhythm = Rhythm::from_plan(plan);
        let succession = |other: &Offer| {
            let reports = self.holdings.reports(&other.id);
            let starts = || {
                reports
                    .iter()
                    .filter(|report| report.kind.is_start() && report.end.is_none())
                    .map(|report| report.at)
            };
            let is_paid_within =
                |from_ms, to_ms| starts().any(|at| from_ms < at.since_ms(last) && at.since_ms(last) <= to_ms);
            // A payment a whole period earlier may be the last before a change to `plan`. Then no other follows it on time.
            let Rhythm { due_ms, overdue_ms, .. } = Rhythm::from_plan(other);
            let is_side_by_side = is_paid_within(-due_ms, 0)
                || is_paid_within(-overdue_ms, 0) && is_paid_within(0, rhythm.due_ms);

            let proof_from = last.plus_ms(if is_side_by_side { rhythm.overdue_ms } else { rhythm.due_ms });
            let is_proven = family.is_recurring && starts().any(|at| at >= proof_from);
            let by_start = is_proven
                .then(|| if is_side_by_side { Some(proof_from) } else { starts().find(|at| *at > last) })
                .flatten();

            let recorded =
                reports.iter().filter(|report| report.kind == ReportKind::Tag).map(|report| report.at);
            let present = self.tagged_products(playbook).filter(|tagged| *tagged.product == *other.id);
            let tagged = recorded.chain(present.map(|tagged| self.tagged_since(tagged)));
            tagged.filter(|at| *at >= last && !is_side_by_side).chain(by_start).min()
        };
        self.other_plans(plan, family, playbook).filter_map(succession).min()
    }

    /// The other plans of the family that the customer has or had.
    fn other_plans<'a>(
        &'a self,
        plan: &'a Offer,
        family: &'a PlanFamily,
        playbook: &'a Playbook,
    ) -> impl Iterator<Item = &'a Offer> {
        // Either the family or the customer's products can number thousands.
        let is_small = family.plans.len() <= self.holdings.products().len();
        let members = is_small.then(|| {
            family
                .plans
                .iter()
                .copied()
                .filter(|ix| !self.holdings.reports(&playbook.offers[*ix].id).is_empty())
        });
        let reported =
            (!is_small).then(|| self.holdings.products().filter_map(|product| playbook.offer_ix(product)));
        let tagged = self.tagged_products(playbook).filter_map(|tagged| tagged.offer);

        let known = tagged.chain(members.into_iter().flatten()).chain(reported.into_iter().flatten());
        let plans = known.filter(|ix| family.plans.binary_search(ix).is_ok()).map(|ix| &playbook.offers[ix]);
        plans.filter(|other| other.id != plan.id).take(PLANS_MAX)
    }
}

pub(super) fn is_plan(product: &str, playbook: &Playbook) -> bool {
    playbook.offer(product).is_some_and(|offer| playbook.plan_families.family_of(offer).is_some())
}

fn recurring_plan<'a>(product: &str, playbook: &'a Playbook) -> Option<(&'a Offer, &'a PlanFamily)> {
    let plan = playbook.offer(product)?;
    Some((plan, playbook.plan_families.family_of(plan).filter(|family| family.is_recurring)?))
}

/// Whether the source has said neither when the holding ends, nor that it is still running.
fn has_unknown_end(report: &Report) -> bool {
    report.end.is_none() && report.kind != ReportKind::Inventory && !report.is_running
}
