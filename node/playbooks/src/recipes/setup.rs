//! Derives a first playbook, its scenario and the mappings of its imports from an operator's exports.
//!
//! `rapport init` writes the result into a directory, and the console publishes it. Every guess is reported in a note.

mod attributes;
mod customer_table;
mod consents;
mod shop;
mod history;
#[cfg(test)]
mod tests;

use crate::PlaybookFiles;
use attributes::Attributes;
use customer_table::CustomerTable;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::proposal::{ProposedMapping, find_link};
use playbook::Timestamp;

/// The id of the catalogue that the products become.
pub const CATALOGUE: &str = "products";
const PLAYBOOK_FILE: &str = "playbook.yaml";

/// The operator's files and choices.
pub struct Inputs {
    pub customers: Option<Export>,
    /// The name of the column with the customers' ids.
    pub customer_id: Option<String>,
    pub products: Option<Export>,
    pub purchases: Option<Export>,
    /// The name for the catalogue's table.
    pub table_file: String,
    /// An IANA name.
    pub zone: String,
    /// `None`: that of the prices, or else EUR.
    pub currency: Option<String>,
    pub now: Timestamp,
}

/// A playbook, and how to import the exports. Mappings are the texts of their files.
#[derive(Debug, Default)]
pub struct Setup {
    pub files: PlaybookFiles,
    pub scenarios: String,
    pub currency: String,
    pub customers_mapping: Option<String>,
    /// One for each column of the customers that records a consent or an opt-out.
    pub consent_mappings: Vec<String>,
    pub products_mapping: Option<String>,
    pub purchases_mapping: Option<String>,
    /// One who has given the most consents.
    pub example_customer: Option<String>,
    pub notes: Vec<String>,
    /// What the user has to settle.
    pub warnings: Vec<String>,
}

impl Setup {
    /// Fails with the kind of the export that can't be used.
    pub fn new(inputs: &Inputs) -> Result<Setup, (RowKind, TableError)> {
        let mut setup = Setup {
            currency: inputs.currency.clone().unwrap_or_else(|| "EUR".to_owned()),
            ..Setup::default()
        };
        let schema = TableSchema::plain(RowKind::Purchases);
        let mut purchases =
            inputs.purchases.as_ref().map(|export| (export, ProposedMapping::new(export, &schema)));

        let attributes = match &inputs.customers {
            Some(export) => setup
                .add_customers(export, inputs, purchases.as_mut())
                .map_err(|error| (RowKind::Tags, error))?,
            None => Attributes::derive(None),
        };

        // The users' texts are inserted last, so that nothing in them is replaced.
        let playbook = |currency: &str, offers: &str| {
            let template = include_str!("setup/playbook.yaml")
                .replace("ZONE", &inputs.zone)
                .replace("CURRENCY", currency);
            let (head, tail) = template.split_once("ATTRIBUTES").expect("the template has a place for them");
            // The console's page of a customer asks for the offers of the help desk.
            let tail = if inputs.products.is_some() {
                tail.replace("  sms:", "  desk: {kind: inbound}\n  sms:")
            } else {
                tail.to_owned()
            };
            vec![(
                PLAYBOOK_FILE.to_owned(),
                [head, &attributes.declarations(), &tail.replace("OFFERS", offers)].concat(),
            )]
        };
        if let Some(export) = &inputs.products {
            setup
                .add_products(export, inputs, purchases.as_mut(), &playbook)
                .map_err(|error| (RowKind::Products, error))?;
        } else {
            setup.files = playbook(&setup.currency, include_str!("setup/example.yaml"));
            include_str!("setup/playbook.test.yaml").clone_into(&mut setup.scenarios);
        }

        if let Some((export, mut mapping)) = purchases {
            setup.notes.extend(
                [mapping.describe()].iter().chain(&mapping.notes).map(|note| format!("purchases: {note}")),
            );
            match history::check(export, &mapping) {
                Ok(table) => mapping.settings.extend(table.settled_formats),
                Err(error) => setup.warnings.push(format!("before you import the purchases: {error}")),
            }
            setup.purchases_mapping = Some(mapping.to_string());
        }
        Ok(setup)
    }

    fn add_customers(
        &mut self,
        export: &Export,
        inputs: &Inputs,
        purchases: Option<&mut (&Export, ProposedMapping)>,
    ) -> Result<Attributes, TableError> {
        let mut table = CustomerTable::read(export.clone(), inputs.customer_id.clone())?;
        if let Some(linked) = purchases {
            let (purchases, mapping) = linked;
            let mut keys = vec![table.id_column.index];
            if inputs.customer_id.is_none() {
                keys.extend(ProposedMapping::empty(export, RowKind::Tags).id_candidates());
            }

            match find_link(export, &keys, purchases, mapping.id) {
                Some((key, column)) => {
                    mapping.id = Some(column);
                    if key != table.id_column.index {
                        self.notes.push(format!(
                            "the purchases name customers by {}, so that is their id",
                            export.columns()[key]
                        ));
                        table = CustomerTable::read(export.clone(), Some(export.columns()[key].clone()))?;
                    }
                }
                None => self.warnings.push(format!(
                    "no column of the purchases has the ids of the customers' column {}",
                    table.id().0
                )),
            }
        }

        if inputs.products.is_some() || inputs.purchases.is_some() {
            table.skipped = self.add_consents(export, table.id_column.index);
        }

        let attributes = Attributes::derive(Some(&table));
        let (mapping, warnings) = attributes.mapping(&table);
        self.notes.extend(attributes.choices(&table));
        self.warnings.extend(warnings);
        self.customers_mapping = Some(mapping.to_string());
        Ok(attributes)
    }
}
