//! An order's limit per customer, and its budget for all customers.
//!
//! A budget is a quota ([`crate::policy::totals`]) whose units are fractions of the currency.

use super::OrderCause;
use crate::inputs::Turn;
use crate::offers::acceptance::LATE_TRIGGER_MS;
use crate::orders::OrdersMut;
use crate::policy::windows::calendar_window;
use crate::state::orders::sales::{OrderAccount, Spending};
use crate::state::{Customer, JourneyRef, OrderBound};
use playbook::base::timestamp::Timestamp;
use playbook::contact_rules::CapWindow;
use playbook::orders::{COST_MAX, OrderTemplate};
use playbook::{Name, Playbook};

impl OrdersMut<'_> {
    /// Drops the sales that no order or journey needs, and the counts of windows that admit no more orders.
    pub(crate) fn prune_sales_ledger(&mut self, playbook: &Playbook, now: Timestamp) {
        if self.billing.ledger.is_empty() {
            return;
        }
        let zone = self.zone(playbook, now);
        let oldest_open = now.plus_ms(-LATE_TRIGGER_MS);
        let running: Vec<JourneyRef> = self.journeys.running().map(JourneyRef::from).collect();
        let mut ledger = self.billing.ledger.clone();
        ledger.sales.retain(|sale| {
            sale.order.as_ref().is_some_and(|key| self.orders().get(key).is_some())
                || sale.journeys.iter().any(|instance| running.contains(instance))
        });
        ledger.limit_uses.retain(|order, uses| {
            let retain_from = match playbook
                .orders
                .get(order)
                .and_then(|template| template.limit)
                .map(|limit| limit.window)
            {
                Some(CapWindow::Lifetime) => return !uses.is_empty(),
                Some(CapWindow::Calendar(unit)) => calendar_window(unit, oldest_open, &zone).0,
                Some(CapWindow::Rolling { length_ms }) => oldest_open.plus_ms(-length_ms),
                None => oldest_open,
            };
            uses.retain(|used_at| *used_at >= retain_from);
            !uses.is_empty()
        });
        if ledger != self.billing.ledger {
            self.billing_mut().ledger = ledger;
        }
    }
}

impl Customer {
    /// The account of a new order. An order that exceeds a bound uses nothing of the others.
    pub(super) fn open_account(
        &self,
        order: &Name,
        template: &OrderTemplate,
        cost: Option<f64>,
        cause: &OrderCause<'_>,
        turn: Turn<'_>,
    ) -> OrderAccount {
        // A promise was checked against the limit and the budget when it was made.
        let promise = cause
            .target
            .filter(|_| cause.fulfils_sale)
            .and_then(|target| self.promises.find(&target.offer, &target.decision_id));
        let reservation = promise
            .and_then(|promise| promise.reservation.as_ref())
            .filter(|reserved| reserved.order == *order);
        let budget = template.budget.filter(|_| reservation.is_none());

        let cost =
            reservation.map(|reserved| reserved.cost).or(cost.filter(|cost| (0.0..=COST_MAX).contains(cost)));
        let zone = &turn.active.playbook.tenant.zone;
        let spending =
            budget.zip(cost).map(|(budget, cost)| Spending::from_budget(order, budget, cost, turn.now, zone));
        let exceeded = if promise.is_none()
            && template.limit.is_some_and(|limit| !self.is_within_limit(order, limit, cause.trigger.at, turn))
        {
            Some(OrderBound::Limit)
        } else if budget.is_some()
            && spending.as_ref().is_none_or(|spending| !self.is_within_budget(spending, turn))
        {
            Some(OrderBound::Budget)
        } else {
            self.orders().is_full().then_some(OrderBound::OpenOrders)
        };
        OrderAccount {
            origin: cause.origin.clone(),
            cost: cost.unwrap_or(0.0),
            spending: spending.filter(|spending| exceeded.is_none() && spending.amount > 0),
            counted_at: (exceeded.is_none() && template.limit.is_some()).then_some(cause.trigger.at),
            exceeded,
            release_on_failure: template.release_on_failure,
            follows_result: cause.trigger.is_order_result,
            ..OrderAccount::default()
        }
    }

    /// Whether the budget covers this amount besides the turn's other orders.
    fn is_within_budget(&self, spending: &Spending, turn: Turn<'_>) -> bool {
        let accounts = self.orders().all().iter().filter_map(|order| order.account.as_deref());
        let unbooked = accounts
            .filter(|account| account.booking.is_none())
            .filter_map(|account| account.spending.as_ref());
        let spent: u64 = unbooked.filter(|other| other.unit == spending.unit).map(|other| other.amount).sum();
        spent + spending.amount <= spending.available(turn.units_left)
    }
}
