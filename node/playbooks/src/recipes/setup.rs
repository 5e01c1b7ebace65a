//! Derives a first playbook, its scenario and the mappings of its imports from an operator's exports.
//!
//! `rapport init` writes the result into a directory, and the console publishes it. Every guess is reported in a note.

mod attributes;
mod customer_table;
mod consents;
mod shop;
mod history;
mod links;
#[cfg(test)]
mod tests;

use crate::PlaybookFiles;
use attributes::Attributes;
use customer_table::CustomerTable;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::id_column::IdDoubt;
use node_tables::mapping::Mapping;
use node_tables::numbers::Decimal;
use node_tables::proposal::ProposedMapping;
use playbook::Timestamp;
use shop::Shop;

/// The id of the catalogue that the products become.
pub const CATALOGUE: &str = "products";
/// The lawful bases that can replace a consent to marketing and profiling.
pub const BASES: [&str; 3] = ["legitimate_interest", "contract", "public_task"];
const OUTCOME: &str = "
# Campaigns are measured by the purchases that you import, among their recipients and their control groups.
outcomes:
  - {id: purchase, from: purchases, amount: data.amount}
";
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
    /// The decimal separator of the prices, if the user states it.
    pub decimal: Option<Decimal>,
    /// One of [`BASES`].
    pub basis: Option<String>,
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
    /// One who may be given the most personal offers.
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

        let keys = match &mut purchases {
            Some((export, mapping)) => links::link(inputs, export, mapping)?,
            None => links::Keys { customer: inputs.customer_id.clone(), product: None },
        };

        let attributes = match &inputs.customers {
            Some(export) => {
                setup.add_customers(export, inputs, keys.customer).map_err(|error| (RowKind::Tags, error))?
            }
            None => Attributes::derive(None),
        };
        let mut sections =
            inputs.basis.as_deref().map(|basis| setup.declare_basis(basis)).unwrap_or_default();
        if inputs.purchases.is_some() {
            sections += OUTCOME;
        }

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
                [head, &attributes.declarations(), &tail.replace("OFFERS", offers), &sections].concat(),
            )]
        };
        if let Some(export) = &inputs.products {
            let given = Mapping { customer: keys.product, decimal: inputs.decimal, ..Mapping::default() };
            let shop = Shop { export, given, purchases: purchases.as_ref(), channels: attributes.channels() };
            setup.add_products(&shop, inputs, &playbook).map_err(|error| (RowKind::Products, error))?;
        } else {
            setup.files = playbook(&setup.currency, include_str!("setup/example.yaml"));
            include_str!("setup/playbook.test.yaml").clone_into(&mut setup.scenarios);
        }

        if inputs.basis.is_some() {
            // Without an objection, the customer who has no consents gets offers too.
            setup.scenarios =
                setup.scenarios.split_inclusive('\n').filter(|line| !line.contains(" ben")).collect();
            setup.scenarios = setup.scenarios.replace(" only with consent", "");
        }

        if let Some((export, mut mapping)) = purchases {
            mapping.assign_amount(export, &setup.currency);
            mapping.warn_of_passed_ends(export, inputs.now);
            setup.report("purchases", export, &mapping);
            let stated = Mapping { currency: Some(setup.currency.clone()), ..Mapping::default() };
            match history::check(export, &mapping, stated) {
                Ok(table) => mapping.settings.extend(table.settled_formats),
                Err(error) => setup.warnings.push(format!("before you import the purchases: {error}")),
            }
            setup.purchases_mapping = Some(mapping.to_string());
        }
        Ok(setup)
    }

    /// Says what a mapping reads, and what it may have missed.
    fn report(&mut self, label: &str, export: &Export, mapping: &ProposedMapping) {
        let labelled = |line: &String| format!("{label}: {line}");
        self.notes.extend([mapping.describe()].iter().chain(&mapping.notes).map(labelled));
        self.warnings.extend(mapping.warnings.iter().map(labelled));

        if let Some(doubtful) = mapping.doubtful_columns(export) {
            self.warnings
                .push(format!("{label}: skipped, but may be a status, stock, price or date: {doubtful}"));
        }
    }

    fn add_customers(
        &mut self,
        export: &Export,
        inputs: &Inputs,
        id: Option<String>,
    ) -> Result<Attributes, TableError> {
        let mut table = CustomerTable::read(export.clone(), id)?;
        if inputs.purchases.is_some() && table.id_doubt == Some(IdDoubt::CountsRows) {
            // The purchases refer to these numbers.
            table.id_doubt = None;
        }
        if inputs.products.is_some() || inputs.purchases.is_some() || inputs.basis.is_some() {
            table.skipped = self.add_consents(export, table.id_column.index, inputs.basis.is_some())?;
        }
        self.warnings.extend(table.skip_special_categories());
        self.warnings.extend(table.warn_of_shapes(inputs.basis.is_some()));

        let attributes = Attributes::derive(Some(&table));
        let (mapping, warnings) = attributes.mapping(&table);
        self.notes.extend(attributes.choices(&table));
        self.warnings.extend(warnings);
        self.customers_mapping = Some(mapping.to_string());
        Ok(attributes)
    }
}
