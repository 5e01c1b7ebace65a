//! Derives a first playbook and its scenario from an operator's exports, and from the [mappings](Mappings) by which they are read.
//!
//! `rapport init` writes the result into a directory, and the console publishes it. Every guess is reported in a note.

pub mod mappings;
mod attributes;
mod customer_table;
mod consents;
mod shop;
mod purchases;
mod history;
mod links;
#[cfg(test)]
mod tests;

use crate::PlaybookFiles;
use attributes::Attributes;
use customer_table::CustomerTable;
pub use links::FileNames;
pub use mappings::Mappings;
use node_tables::TableError;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::id_column::IdDoubt;
use node_tables::numbers::Decimal;
use node_tables::proposal::ProposedMapping;
use playbook::Timestamp;
use shop::Shop;

/// The id of the catalogue that the products become.
pub const CATALOGUE: &str = "products";
/// The lawful bases that can replace a consent to marketing and profiling.
pub const BASES: [&str; 3] = ["legitimate_interest", "contract", "public_task"];
const PLAYBOOK_FILE: &str = "playbook.yaml";

/// The kind of the export that can't be used, and why.
pub type SetupError = (RowKind, TableError);

/// The operator's files and choices.
#[derive(Clone)]
pub struct Inputs {
    pub customers: Option<Export>,
    /// The name of the column with the customers' ids.
    pub customer_id: Option<String>,
    pub products: Option<Export>,
    pub purchases: Option<Export>,
    pub file_names: FileNames,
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

impl Inputs {
    /// A table of customers alone is read as attributes.
    fn needs_consents(&self) -> bool {
        self.products.is_some() || self.purchases.is_some() || self.basis.is_some()
    }
}

/// A playbook, and how to import the exports.
#[derive(Debug, Default)]
pub struct Setup {
    pub files: PlaybookFiles,
    pub scenarios: String,
    pub currency: String,
    /// With the formats that the exports have settled.
    pub mappings: Mappings,
    /// The columns in which another lawful basis would override an objection. One of the warnings names them too.
    pub overridden_columns: Option<String>,
    /// One who may be given the most personal offers.
    pub example_customer: Option<String>,
    pub notes: Vec<String>,
    /// What the user has to settle.
    pub warnings: Vec<String>,
}

impl Setup {
    /// From guessed mappings.
    pub fn new(inputs: &Inputs) -> Result<Setup, SetupError> {
        Setup::from_mappings(inputs, Mappings::guess(inputs)?)
    }

    pub fn from_mappings(inputs: &Inputs, mut mappings: Mappings) -> Result<Setup, SetupError> {
        let mut setup = Setup { currency: mappings.currency(inputs), ..Setup::default() };
        setup.warnings.extend(links::check(inputs, &mappings)?);

        let attributes = match inputs.customers.as_ref().zip(mappings.customers.as_mut()) {
            Some((export, mapping)) => setup
                .add_customers(export, mapping, &mut mappings.consents, inputs)
                .map_err(|error| (RowKind::Tags, error))?,
            None => Attributes::without_table(),
        };
        let mut sections =
            inputs.basis.as_deref().map(|basis| setup.declare_basis(basis)).unwrap_or_default();
        if let Some((export, mapping)) = inputs.purchases.as_ref().zip(mappings.purchases.as_mut()) {
            sections += &setup.add_purchases(export, mapping, inputs);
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
        if let Some((export, mapping)) = inputs.products.as_ref().zip(mappings.products.as_mut()) {
            let purchases = inputs.purchases.as_ref().zip(mappings.purchases.as_ref());
            let shop = Shop { export, purchases, channels: attributes.channels() };
            setup
                .add_products(&shop, mapping, inputs, &playbook)
                .map_err(|error| (RowKind::Products, error))?;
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

        Ok(Setup { mappings, ..setup })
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
        mapping: &mut ProposedMapping,
        consents: &mut [ProposedMapping],
        inputs: &Inputs,
    ) -> Result<Attributes, TableError> {
        let id_name = mapping.id.map(|index| export.columns()[index].clone());
        let mut table = CustomerTable::read(export.clone(), id_name)?;
        if inputs.purchases.is_some() && table.id_doubt == Some(IdDoubt::CountsRows) {
            // The purchases refer to these numbers.
            table.id_doubt = None;
        }
        if inputs.needs_consents() {
            self.add_consents(export, table.id_column.index, consents, inputs.basis.is_some())?;
        }

        self.warnings.extend(mapping.warnings.iter().map(|warning| format!("customers: {warning}")));
        let (warnings, choices) = table.warn_of_shapes(&consents::read_columns(consents));
        self.warnings.extend(warnings);
        self.overridden_columns = choices.filter(|_| inputs.basis.is_some());
        self.warnings.extend(self.overridden_columns.iter().map(|list| {
            format!(
                "customers: an objection in these columns would be overridden: {list}. If one records a choice, map it as a consent, \
                or give it a name such as SMS marketing consent"
            )
        }));

        let attributes = Attributes::from_mapping(&table, mapping);
        self.notes.extend(mapping.notes.iter().cloned());
        self.notes.extend(attributes.choices());
        self.warnings.extend(attributes.check(&table, mapping));
        Ok(attributes)
    }
}
