//! Writes a mapping for each column of a table of customers that records a consent or an opt-out.

use super::Setup;
use node_tables::TableError;
use node_tables::cell_values::{bare_id, clean_cell};
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::consents::ConsentColumn;
use std::collections::BTreeSet;

impl Setup {
    /// Returns the playbook's section.
    pub(super) fn declare_basis(&mut self, basis: &str) -> String {
        self.warnings.push(format!(
            "marketing and profiling rest on {basis}, so every customer who has not objected gets personal offers; \
            check that your law allows this, also for e-mail and SMS"
        ));
        format!(
            "\n# The lawful basis for customers who have neither consented nor objected.\npurposes:\n  \
            marketing: {{default_basis: {basis}}}\n  profiling: {{default_basis: {basis}}}\n"
        )
    }

    /// Returns the indexes of the columns that the mappings read. With another lawful basis, no objection may be overlooked.
    pub(super) fn add_consents(
        &mut self,
        export: &Export,
        id: usize,
        has_basis: bool,
    ) -> Result<Vec<usize>, TableError> {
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

        let others = (0..export.columns().len()).filter(|index| {
            *index != id && (!used.contains(index) || columns.iter().any(|column| column.index == *index))
        });
        let unclear = others.filter(|index| has_basis && ConsentColumn::is_unclear(export, *index));
        let unclear = Vec::from_iter(unclear.map(|index| export.columns()[index].as_str())).join(", ");
        if !unclear.is_empty() {
            return Err(TableError::Format(format!(
                "another lawful basis would override the objections that these columns may hold: {unclear}. Give each a name such as \
                Marketing consent or Do not contact, with yes and no as its cells, or remove it"
            )));
        }

        for (purpose, effect) in
            [("marketing", "the app shows no offers"), ("profiling", "no recommendation is personal")]
        {
            let is_granted = |column: &ConsentColumn| {
                column.purpose == purpose && column.channel == "any" && column.has_grants()
            };
            if !has_basis && !columns.iter().any(is_granted) {
                self.warnings.push(format!(
                    "no column records consent to {purpose} in all channels, so {effect} until you import it, or declare another lawful basis"
                ));
            }
        }

        self.example_customer = find_consenting(export, id, &columns, has_basis);
        Ok(Vec::from_iter(BTreeSet::from_iter(used)))
    }
}

/// The first customer with the most consents, if marketing is among them.
fn find_consenting(export: &Export, id: usize, columns: &[ConsentColumn], has_basis: bool) -> Option<String> {
    let mut fallback = None;
    for cells in export.cells() {
        let has_consent = |purpose: &str| {
            let general =
                columns.iter().filter(|column| column.purpose == purpose && column.channel == "any");
            let states = BTreeSet::from_iter(
                general.filter_map(|column| column.states.get(clean_cell(cells.get(column.index)))),
            );
            !states.contains(&"withdrawn") && (has_basis || !states.is_empty())
        };

        let customer = Some(bare_id(cells.get(id)).to_owned()).filter(|_| has_consent("marketing"));
        if customer.is_some() && has_consent("profiling") {
            return customer;
        }
        fallback = fallback.or(customer);
    }
    fallback
}
