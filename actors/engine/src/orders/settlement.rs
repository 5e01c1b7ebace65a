//! The consequences of an order's result: a definite failure releases what the sale holds, a later success restores it, and journeys
//! react. For reports, see [`super::booking`].

use crate::inputs::Turn;
use crate::inputs::event::Event;
use crate::state::Customer;
use crate::state::offers::plans::{CancelledPlan, LedgerEntry};
use crate::state::orders::order::{Order, OrderState};
use crate::state::orders::sales::Sale;
use crate::turn::Reply;
use crate::turn::outcome::Outcome;
use playbook::base::value::{Name, Value};
use playbook::orders::RESULT_EVENT;

const PLAN_CANCELLATION_REASON: &str = "order_failed";

impl Customer {
    /// Applies the results that orders have received since the last call.
    pub(super) fn apply_order_results(&mut self, turn: Turn<'_>, outcome: &mut Outcome) {
        let settled: Vec<Order> =
            self.orders().all().iter().filter(|order| order.has_new_result()).cloned().collect();
        // Release first, so that a journey can make the offer again.
        for order in &settled {
            self.settle_account(order);
            self.settle_sale(order, turn, outcome);
        }
        self.advance_journeys_on_orders(turn, outcome);
        if turn.active.playbook.events.contains_key(RESULT_EVENT) {
            for event in settled.iter().filter_map(result_event) {
                self.on_event(&event, turn, outcome);
            }
        }
    }

    /// Returns or retakes the order's place under its limit. Its budget stays spent, because a `done` may follow any failure.
    fn settle_account(&mut self, order: &Order) {
        let section = &mut *self.billing;
        let Some(account) = section.orders.get_mut(&order.key).and_then(|order| order.account.as_deref_mut())
        else {
            return;
        };
        account.has_new_result = false;
        account.result_count += 1;
        let is_released = account.release_on_failure && order.has_definitely_failed();
        if let Some(at) = account.counted_at
            && is_released != account.is_released
        {
            let uses = section.ledger.limit_uses.entry(Name::clone(&order.order)).or_default();
            if !is_released {
                uses.push(at);
            } else if let Some(ix) = uses.iter().position(|used_at| *used_at == at) {
                uses.remove(ix);
            }
        }
        account.is_released = is_released;
    }

    /// Releases or restores the sale that the order fulfils, unless it is in that state already.
    fn settle_sale(&mut self, order: &Order, turn: Turn<'_>, outcome: &mut Outcome) {
        let Some(ix) = self.billing.ledger.position_by_order(&order.key) else { return };
        let mut sale = self.billing.ledger.sales[ix].clone();
        let may_release = order.account.as_ref().is_some_and(|account| account.release_on_failure);
        let mut effects = Outcome::changed(Reply::TimerFired { next_at: None });
        if may_release && order.has_definitely_failed() && sale.released.is_none() {
            sale.released =
                Some(self.refusals.lift(sale.terms.sale_id(), &sale.terms.offer, sale.accepted_at));
            effects.units.released.clone_from(&sale.stock);
            effects.plans.extend(self.cancel_sold_plan(&mut sale));
        } else if order.state == OrderState::Done
            && let Some(lifted) = sale.released.take()
        {
            self.refusals.absorb(&lifted);
            effects.units.owed.clone_from(&sale.stock);
            effects.plans.extend(self.reissue_sold_plan(&mut sale));
        } else {
            return;
        }
        self.billing.ledger.sales[ix] = sale;
        self.invalidate_recommendations();
        self.enqueue_billing(turn, &mut effects);
        outcome.absorb(effects);
    }

    /// Cancels the plan from its start. A plan that was cancelled for another reason is forgotten, so that it is never reissued.
    fn cancel_sold_plan(&mut self, sale: &mut Sale) -> Option<LedgerEntry> {
        let instance = sale.issued_plan.take()?;
        let entry = self.plans.cancel(CancelledPlan {
            instance: Name::clone(&instance),
            at: sale.accepted_at,
            reason: Some(PLAN_CANCELLATION_REASON.into()),
            by: sale.by,
        })?;
        sale.issued_plan = Some(instance);
        Some(entry)
    }

    fn reissue_sold_plan(&mut self, sale: &mut Sale) -> Option<LedgerEntry> {
        let cancelled = sale.issued_plan.take()?;
        let instance = Name::from(format!("p-{:032x}", xxhash_rust::xxh3::xxh3_128(cancelled.as_bytes())));
        sale.issued_plan = Some(Name::clone(&instance));
        self.plans.reissue(&cancelled, instance)
    }
}

fn result_event(order: &Order) -> Option<Event> {
    let account = order.account.as_ref().filter(|account| !account.follows_result)?;
    let texts = [
        ("order", &*order.order),
        ("order_id", &*order.key),
        ("state", order.state.as_str()),
        ("reason", order.reason.as_deref().unwrap_or_default()),
        ("offer", order.offer.as_deref().unwrap_or_default()),
        ("journey", order.journey.as_ref().map_or("", |instance| &*instance.journey)),
    ];
    let fields = texts.into_iter().map(|(name, text)| (name.to_owned(), Value::Text(text.to_owned())));
    let doubtful =
        ("doubtful".to_owned(), Value::Bool(order.state == OrderState::Failed && order.is_doubtful));
    Some(Event {
        id: format!("{}/{}", order.key, account.result_count).into(),
        source: super::ORDER.into(),
        kind: RESULT_EVENT.into(),
        at: None,
        data: Value::Map(fields.chain([doubtful]).collect()),
    })
}
