//! Writes a customer's holdings, from events, sales, imports and tags, and reads what the customer owns.

mod import;
pub mod correction;
mod legacy;
pub(crate) mod lines;
mod ownership;
mod owning_tags;
mod plans;

use crate::inputs::Turn;
use crate::profile::ProfileMut;
use crate::profile::event::AppliedEvent;
use crate::state::profile::holdings::{Holdings, Report, ReportKind};
pub use import::{ImportedPurchase, LineFields, RowMeaning};
use playbook::base::limits::FUTURE_MAX_MS;
use playbook::{Name, Timestamp, Value};

/// The maximum length of a product name.
pub const PRODUCT_BYTES_MAX: usize = 256;

/// The event data field in which an inventory summarises the customer's other products of the same offering: `still_owned`, whether any of
/// them is still owned, and `as_of`, the time in milliseconds of the latest change to any of them. `is_own` says that the product came
/// from the inventory, rather than standing for a holding from another source. `is_repeat` says that it is unchanged.
pub const INVENTORY: &str = "_inventory";

impl ProfileMut<'_> {
    /// Applies an event's `own` or `disown`.
    pub(super) fn on_ownership_event(
        &mut self,
        product: &Name,
        is_owned: bool,
        event: &AppliedEvent<'_>,
        turn: Turn<'_>,
    ) {
        let inventory = |field: &str| event.data.at(INVENTORY)?.at(field);
        let is_set = |field: &str| matches!(inventory(field), Some(Value::Bool(true)));
        if !is_owned && is_set("still_owned") {
            return;
        }

        // Each night would otherwise count as another day of purchase.
        let is_held =
            self.holdings.covering(product, turn.now).any(|report| report.kind == ReportKind::Inventory);
        if is_owned && is_set("is_repeat") && is_held {
            return;
        }

        let at = match inventory("as_of") {
            Some(Value::Int(ms)) => {
                Timestamp::from_ms(*ms).min(turn.now.plus_ms(FUTURE_MAX_MS)).max(event.at)
            }
            _ => event.at,
        };

        let kind = match is_owned {
            true if event.data.at(INVENTORY).is_some() => ReportKind::Inventory,
            true => ReportKind::Event,
            false if is_set("is_own") => ReportKind::InventoryEnd,
            false => ReportKind::Disown,
        };
        let report = Report::new(kind, at, None, event.playbook);
        self.change_holding(product, turn.now, &|holdings| holdings.record(product, report, turn.now));
    }

    /// Records an acceptance, which makes an owner for `lasts_ms`.
    pub(crate) fn record_sale(&mut self, product: &Name, at: Timestamp, lasts_ms: i64, turn: Turn<'_>) {
        let sale = Report::new(ReportKind::Sale, at, Some(at.plus_ms(lasts_ms)), &turn.active.playbook);
        self.change_holding(product, turn.now, &|holdings| holdings.record(product, sale, turn.now));
    }

    pub(crate) fn take_back_sale(&mut self, product: &Name, at: Timestamp, turn: Turn<'_>) {
        self.change_holding(product, turn.now, &|holdings| holdings.remove_sale(product, at));
    }

    /// Passes a change on to decisions and journeys. `change` returns whether it had an effect.
    fn change_holding(&mut self, product: &Name, now: Timestamp, change: &dyn Fn(&mut Holdings) -> bool) {
        self.convert_to_holdings();
        let inputs = |holdings: &Holdings| (holdings.owns(product, now), holdings.purchase_days(product));
        let (was_owned, earlier_days) = inputs(&self.holdings);
        if !change(self.holdings_mut()) {
            return;
        }

        let (is_owned, days) = inputs(&self.holdings);
        self.holdings_mut().evict(now);
        self.pending_changes_mut().products |= is_owned != was_owned;
        if is_owned != was_owned || days != earlier_days {
            self.invalidate_recommendations();
        }
    }
}
