//! The columns of a table of customers that record a consent or an opt-out. Each has a mapping of its own.

use super::Setup;
use node_tables::TableError;
use node_tables::cell_values::{bare_id, clean_cell};
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::consents::ConsentColumn;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// What a mapping records, and from which column.
struct Consent<'a> {
    index: usize,
    purpose: &'a str,
    channel: &'a str,
    /// Of the cells that the file has.
    states: BTreeMap<String, String>,
}

impl<'a> Consent<'a> {
    fn new(export: &Export, mapping: &'a ProposedMapping) -> Option<Self> {
        let index = mapping.column_of("state")?;
        let mut states = BTreeMap::from_iter(mapping.meanings(export, index));
        states.retain(|_, state| ["granted", "withdrawn", "denied"].contains(&state.as_str()));

        let constant = |field| mapping.constant(field).and_then(Json::as_str);
        let (purpose, channel) =
            (constant("purpose").unwrap_or("marketing"), constant("channel").unwrap_or("any"));
        Some(Consent { index, purpose, channel, states })
    }

    fn has_grants(&self) -> bool {
        self.states.values().any(|state| state == "granted")
    }
}

pub(super) fn guess(export: &Export, id: usize) -> Vec<ProposedMapping> {
    let columns = (0..export.columns().len()).filter_map(|index| ConsentColumn::read(export, index));
    let to_mapping = |column: ConsentColumn| {
        let mut mapping = ProposedMapping::empty(export, RowKind::Consents);
        mapping.id = Some(id);
        column.add_to(&mut mapping, export);
        mapping
    };
    columns.map(to_mapping).collect()
}

/// The indexes of the columns with states and their dates.
pub(super) fn read_columns(mappings: &[ProposedMapping]) -> Vec<usize> {
    let fields = mappings.iter().flat_map(|mapping| ["state", "at"].map(|field| mapping.column_of(field)));
    Vec::from_iter(BTreeSet::from_iter(fields.flatten()))
}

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

    /// With another lawful basis, no objection may be overlooked.
    pub(super) fn add_consents(
        &mut self,
        export: &Export,
        id: usize,
        mappings: &mut [ProposedMapping],
        has_basis: bool,
    ) -> Result<(), TableError> {
        // Opt-outs come first, so that an interrupted import errs on their side.
        mappings.sort_by_cached_key(|mapping| {
            Consent::new(export, mapping).is_some_and(|column| column.has_grants())
        });
        for mapping in mappings.iter_mut() {
            // The import reports what is wrong with the file.
            drop(mapping.settle_formats(export, &TableSchema::plain(RowKind::Consents)));
        }

        let columns = Vec::from_iter(mappings.iter().filter_map(|mapping| Consent::new(export, mapping)));
        for Consent { index, purpose, channel, states } in &columns {
            let meanings =
                Vec::from_iter(states.iter().map(|(cell, state)| format!("; {cell} is {state}"))).concat();
            let name = &export.columns()[*index];
            self.notes.push(format!("column {name}: consent to {purpose} in channel {channel}{meanings}"));
        }

        if has_basis {
            refuse_unclear(export, id, mappings)?;
        }
        for (purpose, effect) in
            [("marketing", "the app shows no offers"), ("profiling", "no recommendation is personal")]
        {
            let is_granted = |column: &Consent<'_>| {
                column.purpose == purpose && column.channel == "any" && column.has_grants()
            };
            if !has_basis && !columns.iter().any(is_granted) {
                self.warnings.push(format!(
                    "no column records consent to {purpose} in all channels, so {effect} until you import it, or declare another lawful basis"
                ));
            }
        }

        self.example_customer = find_consenting(export, id, &columns, has_basis);
        Ok(())
    }
}

/// A column is clear once its mapping has a meaning for every cell that the guess could not judge.
fn refuse_unclear(export: &Export, id: usize, mappings: &[ProposedMapping]) -> Result<(), TableError> {
    let is_explained = |index: usize| {
        let of_column = mappings.iter().filter_map(|mapping| Consent::new(export, mapping));
        let listed = of_column.filter(|column| column.index == index).map(|column| column.states.len()).max();
        listed > ConsentColumn::read(export, index).map(|guess| guess.states.len())
    };
    let is_date = |index: usize| mappings.iter().any(|mapping| mapping.column_of("at") == Some(index));

    let others = (0..export.columns().len()).filter(|index| *index != id && !is_date(*index));
    let unclear = others.filter(|index| ConsentColumn::is_unclear(export, *index) && !is_explained(*index));
    let unclear = Vec::from_iter(unclear.map(|index| export.columns()[index].as_str())).join(", ");
    if unclear.is_empty() {
        return Ok(());
    }
    Err(TableError::Format(format!(
        "another lawful basis would override the objections that these columns may hold: {unclear}. Give each a name such as \
        Marketing consent or Do not contact, with yes and no as its cells, or remove it"
    )))
}

/// The first customer with the most consents, if marketing is among them.
fn find_consenting(export: &Export, id: usize, columns: &[Consent<'_>], has_basis: bool) -> Option<String> {
    let mut fallback = None;
    for cells in export.cells() {
        let has_consent = |purpose: &str| {
            let general =
                columns.iter().filter(|column| column.purpose == purpose && column.channel == "any");
            let states = Vec::from_iter(
                general.filter_map(|column| column.states.get(clean_cell(cells.get(column.index)))),
            );
            states.iter().all(|state| *state == "granted") && (has_basis || !states.is_empty())
        };

        let customer = has_consent("marketing").then(|| bare_id(cells.get(id)).to_owned());
        if customer.is_some() && has_consent("profiling") {
            return customer;
        }
        fallback = fallback.or(customer);
    }
    fallback
}
