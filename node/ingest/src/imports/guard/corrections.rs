//! Judges a replacement or a removal of purchases by its dry run.

use engine::profile::products::{ImportedPurchase, RowMeaning};
use node_api::purchase::CorrectionAnswer;
use playbook::base::customer_id::CustomerId;
use std::collections::{BTreeMap, HashSet};

/// A replacement probably has an incomplete file if it loses more rows than this, and more than one in [`LOSS_ONE_IN`].
const LOSS_MAX: u64 = 20;
const LOSS_ONE_IN: u64 = 5;

/// Why the correction must be stopped.
pub(crate) fn objection(
    by_customer: &BTreeMap<CustomerId, Vec<ImportedPurchase>>,
    is_replacement: bool,
    preview: &CorrectionAnswer,
) -> Option<String> {
    let rows = || by_customer.iter().flat_map(|(customer, rows)| rows.iter().map(move |row| (customer, row)));
    let done =
        rows().filter(|(_, row)| row.is_sale()).map(|(customer, row)| (customer, &row.product, row.at.ms()));
    let done_count = done.collect::<HashSet<_>>().len() as u64;

    if is_replacement {
        let loss = preview.removed.saturating_sub(preview.added);
        let stored = done_count + loss;
        return (loss > LOSS_MAX && loss * LOSS_ONE_IN > stored).then(|| {
            format!("these customers would lose {loss} of their {stored} rows, which is over a fifth, as with a truncated export")
        });
    }

    // An export with a new refund is no list of wrong rows: removing it would delete the paid ones.
    (done_count > 0 && rows().any(|(_, row)| matches!(row.meaning, RowMeaning::Undone | RowMeaning::Failed))).then(|| {
        "the file has undone rows, and its done ones would be removed too (to take refunds back, import it without --remove, with its \
         status as `{field: state}`)"
            .to_owned()
    })
}
