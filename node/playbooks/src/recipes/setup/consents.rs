//! Writes a mapping for each column of a table of customers that records a consent or an opt-out.

use super::Setup;
use node_tables::cell_values::{bare_id, clean_cell};
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::consents::ConsentColumn;
use std::collections::BTreeSet;

impl Setup {
    /// Returns the indexes of the columns that the mappings read.
    pub(super) fn add_consents(&mut self, export: &Export, id: usize) -> Vec<usize> {
        let mut columns = Vec::from_iter(
            (0..export.columns().len()).filter_map(|index| ConsentColumn::read(export, index)),
        );
        // Opt-outs come first, so that an interrupted import errs on their side.
        columns.sort_by_key(ConsentColumn::has_grants);

        let mut used = Vec::new();
        for column in &columns {
            let mut mapping = ProposedMapping::empty(export, RowKind::Consents);
            mapping.id = Some(id);
            column.add_to(&mut mapping, export);
            // The import reports what is wrong with the file.
            drop(mapping.settle_formats(export, &TableSchema::plain(RowKind::Consents)));
            used.extend([column.index].into_iter().chain(mapping.column_of("at")));
            self.consent_mappings.push(mapping.to_string());

            let meanings =
                Vec::from_iter(column.states.iter().map(|(cell, state)| format!("{cell} is {state}")))
                    .join(", ");
            let name = &export.columns()[column.index];
            self.notes.push(format!(
                "column {name}: consent to {} in channel {}; {meanings}",
                column.purpose, column.channel
            ));
        }

        for (purpose, effect) in
            [("marketing", "the app shows no offers"), ("profiling", "no recommendation is personal")]
        {
            if !columns
                .iter()
                .any(|column| column.purpose == purpose && column.channel == "any" && column.has_grants())
            {
                self.warnings.push(format!(
                    "no column records consent to {purpose} in all channels, so {effect} until you import it"
                ));
            }
        }

        self.example_customer = find_consenting(export, id, &columns);
        Vec::from_iter(BTreeSet::from_iter(used))
    }
}

/// The first customer with the most consents, if marketing is among them.
fn find_consenting(export: &Export, id: usize, columns: &[ConsentColumn]) -> Option<String> {
    let mut fallback = None;
    for cells in export.cells() {
        let has_consent = |purpose: &str| {
            let general =
                columns.iter().filter(|column| column.purpose == purpose && column.channel == "any");
            BTreeSet::from_iter(
                general.filter_map(|column| column.states.get(clean_cell(cells.get(column.index)))),
            ) == BTreeSet::from([&"granted"])
        };

        let customer = Some(bare_id(cells.get(id)).to_owned()).filter(|_| has_consent("marketing"));
        if customer.is_some() && has_consent("profiling") {
            return customer;
        }
        fallback = fallback.or(customer);
    }
    fallback
}
