//! Counts imported purchases as outcomes: once for each line, when it first takes effect. A refund is an outcome of its own. When a line or
//! its returns change, both are corrected by the difference.
//!
//! Acceptances and events never count here. A control group has no acceptances, so both groups are measured by the feed alone.

use crate::effects::Effects;
use crate::effects::facts::Occurrence;
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::profile::event::AppliedEvent;
use crate::profile::products::ImportedPurchase;
use crate::state::Section;
use crate::state::measurement::results::CountedPurchase;
use crate::state::profile::holdings::{Report, ReportKind};
use crate::state::profile::order_lines::LineSubject;
use playbook::base::version::ClusterVersion;
use playbook::outcomes::{LATE_PURCHASE_MS, OutcomeSource};
use playbook::{Name, Playbook, Timestamp, Value};
use std::collections::HashMap;

impl MeasurementMut<'_> {
    /// Makes the outcomes agree with the order lines. Returns the indexes of those that are no longer pending.
    pub(crate) fn attribute_lines(&mut self, turn: Turn<'_>, effects: &mut Effects) -> Vec<usize> {
        let lines = Section::clone(&self.order_lines);
        let counted = self
            .experiments
            .results
            .counted_purchases()
            .iter()
            .filter(|counted| turn.now <= counted.expires_at);
        let mut counted: HashMap<u64, CountedPurchase> =
            counted.map(|counted| (counted.key, counted.clone())).collect();
        let mut seen = Vec::new();

        for (ix, (line, balance)) in lines.lines.iter().zip(lines.settle().balances).enumerate() {
            let LineSubject { product, at: start, .. } = &line.subject;
            let is_upcoming = |report: &Report| report.is_upcoming() && report.at == *start;
            let has_begun = *start <= turn.now || !self.holdings.reports(product).iter().any(is_upcoming);
            let mut is_due = line.is_pending && has_begun && !balance.is_undone && !line.is_void();
            seen.extend(is_due.then_some(ix));
            if counted.is_empty() && !is_due {
                continue;
            }

            let mut known = counted.remove(&line.key());
            // On another day it may belong to other reports.
            let has_moved =
                |known: &mut CountedPurchase| known.start.is_some_and(|counted| counted != *start);
            // The earlier payments for a plan may arrive later.
            let is_renewal = || self.is_renewal(product, *start, &turn.active.playbook, turn.now);
            if let Some(mut wrong) = known.take_if(|known| line.is_void() || has_moved(known) || is_renewal())
            {
                wrong.product.get_or_insert_with(|| Name::clone(product));
                self.restate(&wrong, None, turn, effects);
                self.experiments_mut().results.forget_purchase(wrong.key);
                is_due = has_begun && !line.is_void();
            }
            if known.is_none() && is_due {
                known = self.count_purchase(line.key(), (product, *start), balance.amount, turn, effects);
            }

            let Some(mut known) = known else { continue };
            known.product.get_or_insert_with(|| Name::clone(product));
            let wanted = CountedPurchase {
                start: Some(*start),
                product: Some(Name::clone(product)),
                amount: balance.amount,
                is_refunded: balance.refunded.is_some(),
                partial_refund: balance
                    .refunded
                    .filter(|refund| balance.amount.is_some_and(|amount| *refund < amount)),
                ..known.clone()
            };
            if wanted != known {
                let reports = self.restate(&known, Some(&wanted), turn, effects);
                self.experiments_mut().results.keep_purchase(CountedPurchase { reports, ..wanted }, turn.now);
                effects.changed = true;
            }
        }
        seen
    }

    /// For a row without a line, which has started, and which the holdings lacked.
    pub(crate) fn attribute_purchase(
        &mut self,
        row: &ImportedPurchase,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let key = CountedPurchase::key(&row.product, row.at);
        if self.experiments.results.counted_purchase(key).is_none() {
            self.count_purchase(key, (&row.product, row.at), row.amount, turn, effects);
        }
    }

    /// Counts the first undoing of a counted purchase without a line. Returns whether it was one.
    pub(crate) fn attribute_refund(
        &mut self,
        row: &ImportedPurchase,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> bool {
        let counted = self.experiments.results.counted_purchase(CountedPurchase::key(&row.product, row.at));
        let Some(counted) =
            counted.filter(|counted| !counted.is_refunded && turn.now <= counted.expires_at).cloned()
        else {
            return false;
        };

        let before = CountedPurchase { product: Some(Name::clone(&row.product)), ..counted.clone() };
        self.restate(&before, Some(&CountedPurchase { is_refunded: true, ..before.clone() }), turn, effects);
        self.experiments_mut()
            .results
            .keep_purchase(CountedPurchase { is_refunded: true, ..counted }, turn.now);
        effects.changed = true;
        true
    }

    /// Returns what it has kept, if the purchase is an outcome.
    fn count_purchase(
        &mut self,
        key: u64,
        (product, start): (&Name, Timestamp),
        amount: Option<f64>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Option<CountedPurchase> {
        let playbook = &*turn.active.playbook;
        let expiry = |within_ms: i64| start.plus_ms(within_ms + LATE_PURCHASE_MS);
        let expires_at = playbook.results.purchase_window_ms().map(expiry).filter(|at| turn.now <= *at)?;
        if self.is_renewal(product, start, playbook, turn.now) {
            return None;
        }
        let has_lines = turn.version >= ClusterVersion::V7;

        let at = attributed_at(start, playbook).min(turn.now);
        let data = outcome_data(product, amount);
        let applied =
            AppliedEvent { playbook, data: &data, at, local_now: self.local_now(playbook, turn.now) };
        let occurrence = Occurrence::Purchase { product, start: (!has_lines).then_some(start) };

        let rules = playbook.results.with_source(OutcomeSource::Purchases);
        let credited = Vec::from_iter(
            rules
                .filter(|rule| turn.now <= expiry(rule.within_ms))
                .filter_map(|rule| self.attribute_outcome(rule, occurrence, &applied, turn, effects)),
        );
        if credited.is_empty() {
            return None;
        }

        let counted = CountedPurchase {
            key,
            at,
            expires_at,
            amount,
            reports: distinct(credited.concat()),
            is_refunded: false,
            start: has_lines.then_some(start),
            product: has_lines.then(|| Name::clone(product)),
            partial_refund: None,
        };
        self.experiments_mut().results.keep_purchase(counted.clone(), turn.now);
        Some(counted)
    }

    /// Takes each outcome from what it has counted `before` to what it should count. Both have a product. Returns the reports that count it.
    fn restate(
        &mut self,
        before: &CountedPurchase,
        after: Option<&CountedPurchase>,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) -> Vec<u32> {
        let playbook = &*turn.active.playbook;
        let mut reports = before.reports.clone();
        let Some(product) = after.unwrap_or(before).product.as_ref() else { return reports };

        for source in [OutcomeSource::Purchases, OutcomeSource::Refunds] {
            let is_refund = source == OutcomeSource::Refunds;
            let data = [Some(before), after].map(|counted| {
                let counted = counted.filter(|counted| counted.is_refunded || !is_refund)?;
                let amount = counted.partial_refund.filter(|_| is_refund).or(counted.amount);
                Some(outcome_data(counted.product.as_ref()?, amount))
            });
            if data[0] == data[1] {
                continue;
            }

            let [old, new] = data.each_ref().map(|data| {
                Some(AppliedEvent {
                    playbook,
                    data: data.as_ref()?,
                    at: before.at,
                    local_now: self.local_now(playbook, turn.now),
                })
            });
            for rule in playbook.results.with_source(source) {
                let [counted, wanted] =
                    [&old, &new].map(|applied| self.evaluate_outcome(rule, applied.as_ref()?));
                match (counted, &new) {
                    (None, Some(new)) => {
                        let occurrence = if is_refund {
                            Occurrence::Refund { product, reports: &reports }
                        } else {
                            Occurrence::Purchase { product, start: None }
                        };
                        let credited = self.attribute_outcome(rule, occurrence, new, turn, effects);
                        reports.extend(credited.into_iter().flatten());
                    }
                    // Answers are averaged, so one can't be taken out again.
                    (Some(counted), _) if Some(counted) != wanted && rule.score.is_none() => {
                        self.correct_outcome(
                            rule,
                            (counted, wanted),
                            (product, before.at, &reports),
                            turn,
                            effects,
                        );
                    }
                    _ => {}
                }
            }
        }
        distinct(reports)
    }
}

fn distinct(mut reports: Vec<u32>) -> Vec<u32> {
    reports.sort_unstable();
    reports.dedup();
    reports
}

fn outcome_data(product: &Name, amount: Option<f64>) -> Value {
    let product = ("product", Value::Text(product.to_string()));
    Value::Map([product].into_iter().chain(amount.map(|amount| ("amount", Value::Number(amount)))).collect())
}

/// A row without a time counts at the end of its day. At midnight, it would precede that day's messages.
fn attributed_at(start: Timestamp, playbook: &Playbook) -> Timestamp {
    let date = Report::new(ReportKind::Import, start, None, playbook).bare_date();
    let next_day =
        date.and_then(|date| date.tomorrow().ok()?.to_zoned_datetime(playbook.tenant.zone.clone()).ok());
    next_day.map_or(start, |midnight| Timestamp::from(midnight.timestamp()).plus_ms(-1))
}
