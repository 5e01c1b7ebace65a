//! Counts imported purchases as outcomes: once for each product and start, when the row first takes effect.
//!
//! Acceptances and events never count here. A control group has no acceptances, so both groups are measured by the feed alone.

use crate::effects::Effects;
use crate::effects::facts::Occurrence;
use crate::inputs::Turn;
use crate::measurement::MeasurementMut;
use crate::profile::event::AppliedEvent;
use crate::profile::products::ImportedPurchase;
use crate::state::profile::holdings::{Report, ReportKind};
use playbook::base::timestamp::DAY_MS;
use playbook::{Playbook, Timestamp, Value};

/// A row counts until this long after a window that contains it could have closed. Older ones are history, of which a file has millions.
const LATE_MAX_MS: i64 = 35 * DAY_MS;

impl MeasurementMut<'_> {
    /// `row` is new, and has started.
    pub(crate) fn attribute_purchase(
        &mut self,
        row: &ImportedPurchase,
        turn: Turn<'_>,
        effects: &mut Effects,
    ) {
        let playbook = &*turn.active.playbook;
        let is_recent = |within_ms| turn.now.since_ms(row.at) <= within_ms + LATE_MAX_MS;

        for rule in playbook.results.of_purchases().filter(|rule| is_recent(rule.within_ms)) {
            let product = ("product", Value::Text(row.product.to_string()));
            let fields =
                [product].into_iter().chain(row.amount.map(|amount| ("amount", Value::Number(amount))));
            let data = Value::Map(fields.collect());

            let at = attributed_at(row, playbook).min(turn.now);
            let applied =
                AppliedEvent { playbook, data: &data, at, local_now: self.local_now(playbook, turn.now) };
            let occurrence = Occurrence::Purchase { product: &row.product, start: row.at };
            self.attribute_outcome(rule, occurrence, &applied, turn, effects);
        }
    }
}

/// A row without a time counts at the end of its day. At midnight, it would precede that day's messages.
fn attributed_at(row: &ImportedPurchase, playbook: &Playbook) -> Timestamp {
    let date = Report::new(ReportKind::Import, row.at, None, playbook).bare_date();
    let next_day = date.and_then(|date| date.tomorrow().ok()?.to_zoned(playbook.tenant.zone.clone()).ok());
    next_day.map_or(row.at, |start| Timestamp::from(start.timestamp()).plus_ms(-1))
}
