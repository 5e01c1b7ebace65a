//! A customer has one plan of a family, so the next one ends a holding that has no end of its own.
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
use playbook::base::timestamp::DAY_MS;
use playbook::offer::Offer;
use playbook::plan_families::{Period, PlanFamily};
use playbook::{Playbook, Timestamp};

/// The other plans of a customer that are consulted, which bounds a decision's work. Without the rest, a plan is only held longer.
const PLANS_MAX: usize = 64;

/// When the payment that follows one is expected.
#[derive(Clone, Copy)]
struct Rhythm {
    /// A little less than a period, since months differ in length.
    due_ms: i64,
    /// A period and half of another, but between three and fifteen days more.
    overdue_ms: i64,
}

impl Rhythm {
    fn from_plan(plan: &Offer) -> Self {
        let length_ms = plan.period().unwrap_or(Period::Month).length_ms();
        Rhythm {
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
            let Rhythm { due_ms, overdue_ms } = Rhythm::from_plan(other);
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

/// Whether the source has said neither when the holding ends, nor that it would.
fn has_unknown_end(report: &Report) -> bool {
    report.end.is_none() && report.kind != ReportKind::Inventory
}
