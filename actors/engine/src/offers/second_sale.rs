//! Keeps a product from being sold to a customer who has it, or is about to.

use crate::inputs::Turn;
use crate::offers::acceptance::OrderPath;
use crate::state::profile::holdings::{Report, ReportKind};
use crate::state::{Customer, Order, OrderState};
use playbook::base::timestamp::DAY_MS;
use playbook::base::word::InternedStr;
use playbook::{Name, Timestamp};

pub(super) const ALREADY_OWNED: InternedStr = "already_owned";
pub(super) const ALREADY_ORDERED: InternedStr = "already_ordered";

/// How long an offer without `lasts` waits for the operator to report the ownership.
const REPORT_WAIT_MS: i64 = 7 * DAY_MS;

impl Customer {
    /// The code with which an acceptance is refused. `path` is `None` if it would place no order.
    pub(crate) fn find_second_sale(
        &self,
        id: &Name,
        path: Option<&OrderPath>,
        turn: Turn<'_>,
    ) -> Option<InternedStr> {
        let offer = turn.active.offer_or_removed(id)?;
        let is_order_open = || self.has_ordered(id, Timestamp::MAX);
        if offer.lasts_ms() > 0 {
            return if self.owns(id, &turn.active.playbook, turn.now) {
                Some(ALREADY_OWNED)
            } else {
                is_order_open().then_some(ALREADY_ORDERED)
            };
        }

        if !path?.needs_recheck || !(offer.excludes_owners() || offer.replaces_family()) {
            return None;
        }
        (is_order_open() || self.is_unreported(id, turn)).then_some(ALREADY_ORDERED)
    }

    /// Whether the customer has been given a plan that the operator has yet to report.
    pub(super) fn has_unreported_plan(&self, id: &Name, turn: Turn<'_>) -> bool {
        let offer = turn.active.playbook.offer(id);
        offer.is_some_and(|offer| offer.replaces_family() && offer.lasts_ms() == 0)
            && self.is_unreported(id, turn)
    }

    fn is_unreported(&self, id: &Name, turn: Turn<'_>) -> bool {
        let mut orders = self.orders().all().iter().filter(|order| order.offer.as_ref() == Some(id));
        orders.any(|order| self.awaits_ownership(id, order, turn))
    }

    /// Whether the order is done, and the operator has not reported since whether the customer owns the product.
    fn awaits_ownership(&self, product: &Name, order: &Order, turn: Turn<'_>) -> bool {
        if order.state != OrderState::Done || turn.now.since_ms(order.changed_at) >= REPORT_WAIT_MS {
            return false;
        }

        let sale = Report::new(ReportKind::Sale, order.created_at, None, &turn.active.playbook);
        let is_news = |report: &Report| match report.kind {
            ReportKind::Sale | ReportKind::Upcoming => false,
            // An end from before the result says only that the order had not been carried out yet.
            kind if kind.is_end() => report.at >= order.changed_at,
            _ => report.follows(&sale) || report.end.is_some_and(|end| end >= order.changed_at),
        };
        !self.holdings.reports(product).iter().any(is_news)
            && self.ownership_times.products.get(product).is_none_or(|time| time.at < sale.at)
    }
}
