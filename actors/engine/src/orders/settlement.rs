//! The consequences of an order's result: a definite failure releases what the sale holds, and a later success restores it.
//! For reports, see [`super::booking`].

use crate::effects::Effects;
use crate::inputs::{Event, Turn};
use crate::orders::OrdersMut;
use crate::state::{Order, OrderState};
use playbook::orders::RESULT_EVENT;
use playbook::{Name, Value};

impl OrdersMut<'_> {
    /// Applies the results that orders have received since the last call, and returns those orders.
    pub(crate) fn settle_new_results(&mut self, turn: Turn<'_>, effects: &mut Effects) -> Vec<Order> {
        let settled: Vec<Order> =
            self.orders().all().iter().filter(|order| order.has_new_result()).cloned().collect();

        for order in &settled {
            self.settle_account(order);
            self.settle_sale(order, turn, effects);
            if order.is_in_doubt() {
                self.list_order_in_doubt(order, turn, effects);
            }
            self.send_result_text(order, turn, effects);
        }
        settled
    }

    /// Returns or retakes the order's place under its limit. Its budget stays spent, because a `done` may follow any failure.
    fn settle_account(&mut self, order: &Order) {
        let section = &mut **self.billing_mut();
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
    fn settle_sale(&mut self, order: &Order, turn: Turn<'_>, effects: &mut Effects) {
        let Some(ix) = self.billing.ledger.position_by_order(&order.key) else { return };
        let mut sale = self.billing.ledger.sales[ix].clone();
        self.update_holding(&sale, !order.has_definitely_failed(), turn);

        let may_release = order.account.as_ref().is_some_and(|account| account.release_on_failure);
        let mut changes = Effects::changed();
        if may_release && order.has_definitely_failed() && sale.released.is_none() {
            sale.released = Some(self.as_policy().lift_suppressions(&sale));
            changes.units.released.clone_from(&sale.stock);
            changes.plans.extend(self.as_offers().cancel_sold_plan(&mut sale));
        } else if order.state == OrderState::Done
            && let Some(lifted) = sale.released.take()
        {
            self.as_policy().restore_suppressions(&lifted);
            changes.units.owed.clone_from(&sale.stock);
            changes.plans.extend(self.as_offers().reissue_sold_plan(&mut sale));
        } else {
            return;
        }
        self.billing_mut().ledger.sales[ix] = sale;
        self.invalidate_recommendations();
        self.enqueue_billing(turn, &mut changes);
        effects.absorb(changes);
    }
}

pub(crate) fn result_event(order: &Order) -> Option<Event> {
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
    let doubtful = ("doubtful".to_owned(), Value::Bool(order.is_in_doubt()));
    Some(Event {
        id: format!("{}/{}", order.key, account.result_count).into(),
        source: super::ORDER.into(),
        kind: RESULT_EVENT.into(),
        at: None,
        data: Value::Map(fields.chain([doubtful]).collect()),
    })
}
