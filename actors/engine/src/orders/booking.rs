//! Orders in reports. An order is booked when it is placed; a failure reverses its cost and its sale, and a later success books them again.
//!
//! Each fact carries only the change, so any consumer computes exact sums.

use crate::effects::{Effects, facts};
use crate::inputs::Turn;
use crate::measurement::results::{ORDER_FAILED, ORDER_PLACED, ORDER_RESTORED};
use crate::orders::OrdersMut;
use crate::state::orders::sales::Booking;
use crate::state::{Fact, Order, OrderState, ReportOutcome};
use playbook::Name;

impl OrdersMut<'_> {
    /// Emits the facts of the turn's orders, and charges new ones to their budgets. An order's last fact carries the changes to reports.
    pub(crate) fn book_orders(&mut self, turn: Turn<'_>, effects: &mut Effects) {
        for (ix, order) in effects.orders.iter().enumerate() {
            let mut fact = facts::from_order(order);
            if !effects.orders[ix + 1..].iter().any(|later| later.key == order.key) {
                let new_account = order.account.as_ref().filter(|account| account.booking.is_none());
                effects.units.spent.extend(new_account.and_then(|account| account.spending.clone()));
                fact = self.book_order(order, fact, turn);
            }
            effects.facts.push(fact);
        }
        self.prune_sales_ledger(&turn.active.playbook, turn.now);
    }

    fn book_order(&mut self, order: &Order, mut fact: Fact, turn: Turn<'_>) -> Fact {
        let Some(account) = &order.account else { return fact };
        let is_new = account.booking.is_none();
        let is_failed = order.state == OrderState::Failed;
        if account.booking.as_ref().is_some_and(|booking| booking.is_failed == is_failed) {
            return fact;
        }
        let sale_ix = self.billing.ledger.position_by_order(&order.key);
        let sale = sale_ix.map(|ix| self.billing.ledger.sales[ix].clone());
        let booking = account.booking.clone().unwrap_or_else(|| {
            let at = sale.as_ref().map_or(order.created_at, |sale| sale.accepted_at);
            Booking { at, segments: self.segments(turn), arm: self.report_arm(at, turn), is_failed: false }
        });
        // Each change is -1, 0 or 1.
        let failed_change = f64::from(is_failed) - f64::from(booking.is_failed);
        let sale_change = sale.as_ref().map_or(0.0, |sale| f64::from(sale.is_void) - f64::from(is_failed));
        let cost = (f64::from(is_new) - failed_change) * account.cost
            + sale_change * sale.as_ref().map_or(0.0, |sale| sale.offer_cost);

        let metrics =
            [(ORDER_PLACED, is_new), (ORDER_FAILED, is_failed), (ORDER_RESTORED, booking.is_failed)];
        let mut counts = Vec::new();
        let mut worth = 0.0 - cost;
        for (metric, _) in metrics.into_iter().filter(|(_, applies)| *applies) {
            let metric = Name::from(metric);
            let credit = ReportOutcome { worth: std::mem::take(&mut worth), ..ReportOutcome::new(&metric) };
            counts.extend(self.as_measurement().credit_order(order, sale.as_ref(), booking.at, credit, turn));
        }
        if let Some((kpi, value)) = sale.as_ref().and_then(|sale| sale.value.as_ref())
            && sale_change != 0.0
        {
            let metric = Name::from(format!("kpi:{kpi}"));
            let credit = ReportOutcome { amount: Some(sale_change * value), ..ReportOutcome::new(&metric) };
            counts.extend(self.as_measurement().credit_order(order, sale.as_ref(), booking.at, credit, turn));
        }

        fact.body = facts::with_origin(fact.body, account.origin.as_ref())
            .with("booked_at", booking.at)
            .with("placed", f64::from(is_new))
            .with("failed", failed_change)
            .with_optional_field("cost", (cost != 0.0).then_some(cost))
            .with_optional_field("sale_channel", sale.as_ref().and_then(|sale| sale.terms.channel.as_ref()))
            .with_optional_field("segments", (!booking.segments.is_empty()).then(|| booking.segments.clone()))
            .with_optional_field("experiment", booking.arm.as_ref().map(|(experiment, _)| experiment))
            .with_optional_field("experiment_arm", booking.arm.as_ref().map(|(_, arm)| arm));
        if let Some(ix) = sale_ix {
            self.billing_mut().ledger.sales[ix].is_void = is_failed;
        }
        if let Some(stored) =
            self.billing_mut().orders.get_mut(&order.key).and_then(|order| order.account.as_deref_mut())
        {
            stored.booking = Some(Booking { is_failed, ..booking });
        }
        fact.with_counts(counts)
    }
}
