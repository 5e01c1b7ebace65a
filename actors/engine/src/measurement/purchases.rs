//! Counts imported purchases as outcomes: once for each product and start, when the row first takes effect. A refund is an outcome of its own,
//! so nothing is retracted.
//!
//! Acceptances and events never count here. A control group has no acceptances, so both groups are measured by the feed alone.

use crate::effects::Effects;
use crate::effects::facts::Occurrence;
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::profile::event::AppliedEvent;
use crate::profile::products::ImportedPurchase;
use crate::state::measurement::results::CountedPurchase;
use crate::state::profile::holdings::{Report, ReportKind};
use playbook::outcomes::{LATE_PURCHASE_MS, OutcomeSource};
use playbook::{Playbook, Timestamp, Value};

impl MeasurementMut<'_> {
    /// `row` has started, and the holdings lacked it.
    pub(crate) fn attribute_purchase(
        &mut self,
        row: &ImportedPurchase,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let playbook = &*turn.active.playbook;
        let expiry = |within_ms: i64| row.at.plus_ms(within_ms + LATE_PURCHASE_MS);
        let Some(expires_at) = playbook.results.purchase_window_ms().map(expiry).filter(|at| turn.now <= *at)
        else {
            return;
        };
        let key = CountedPurchase::key(&row.product, row.at);
        if self.experiments.results.counted_purchase(key).is_some() {
            return;
        }

        let at = attributed_at(row, playbook).min(turn.now);
        let data = outcome_data(row, row.amount);
        let applied =
            AppliedEvent { playbook, data: &data, at, local_now: self.local_now(playbook, turn.now) };
        let occurrence = Occurrence::Purchase { product: &row.product, start: row.at };

        let rules = playbook.results.with_source(OutcomeSource::Purchases);
        let credited = Vec::from_iter(
            rules
                .filter(|rule| turn.now <= expiry(rule.within_ms))
                .filter_map(|rule| self.attribute_outcome(rule, occurrence, &applied, turn, effects)),
        );

        if !credited.is_empty() {
            let mut reports = credited.concat();
            reports.sort_unstable();
            reports.dedup();

            let counted =
                CountedPurchase { key, at, expires_at, amount: row.amount, reports, is_refunded: false };
            self.experiments_mut().results.keep_purchase(counted, turn.now);
        }
    }

    /// Counts the first undoing of a counted purchase, with the amount and the time of that purchase. Returns whether it was one.
    pub(crate) fn attribute_refund(
        &mut self,
        row: &ImportedPurchase,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> bool {
        let playbook = &*turn.active.playbook;
        let counted = self.experiments.results.counted_purchase(CountedPurchase::key(&row.product, row.at));
        let Some(counted) =
            counted.filter(|counted| !counted.is_refunded && turn.now <= counted.expires_at).cloned()
        else {
            return false;
        };

        let data = outcome_data(row, counted.amount);
        let local_now = self.local_now(playbook, turn.now);
        let applied = AppliedEvent { playbook, data: &data, at: counted.at, local_now };
        let occurrence = Occurrence::Refund { product: &row.product, reports: &counted.reports };
        for rule in playbook.results.with_source(OutcomeSource::Refunds) {
            self.attribute_outcome(rule, occurrence, &applied, turn, effects);
        }

        self.experiments_mut()
            .results
            .keep_purchase(CountedPurchase { is_refunded: true, ..counted }, turn.now);
        effects.changed = true;
        true
    }
}

fn outcome_data(row: &ImportedPurchase, amount: Option<f64>) -> Value {
    let product = ("product", Value::Text(row.product.to_string()));
    Value::Map([product].into_iter().chain(amount.map(|amount| ("amount", Value::Number(amount)))).collect())
}

/// A row without a time counts at the end of its day. At midnight, it would precede that day's messages.
fn attributed_at(row: &ImportedPurchase, playbook: &Playbook) -> Timestamp {
    let date = Report::new(ReportKind::Import, row.at, None, playbook).bare_date();
    let next_day =
        date.and_then(|date| date.tomorrow().ok()?.to_zoned_datetime(playbook.tenant.zone.clone()).ok());
    next_day.map_or(row.at, |start| Timestamp::from(start.timestamp()).plus_ms(-1))
}
