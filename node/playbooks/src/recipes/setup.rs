//! Derives a first playbook and its scenario from an operator's exports, and from the [mappings](Mappings) by which they are read.
//!
//! `rapport init` writes the result into a directory, and the console publishes it. Every guess is reported in a note.

pub mod mappings;
pub mod questions;
mod attributes;
mod customer_table;
mod consents;
mod plans;
mod shop;
mod purchases;
mod history;
mod links;
mod rejects;
mod trial;
#[cfg(test)]
mod tests;

use crate::PlaybookFiles;
use attributes::Attributes;
use customer_table::CustomerTable;
use engine::profile::tags::TagPatch;
use history::History;
pub use links::FileNames;
pub use mappings::Mappings;
use node_tables::export::{Export, Role};
use node_tables::id_column::IdDoubt;
use node_tables::numbers::Decimal;
use node_tables::proposal::ProposedMapping;
use playbook::Timestamp;
use playbook::base::customer_id::CustomerId;
pub use questions::SetupError;
use questions::{Answer, Answers, Topic, list_some};
use shop::Shop;
use std::collections::HashMap;
pub use trial::Example;
use trial::Trial;

/// The lawful bases that can replace a consent to marketing and profiling.
pub const BASES: [&str; 3] = ["legitimate_interest", "contract", "public_task"];
const PLAYBOOK_FILE: &str = "playbook.yaml";

/// The operator's files and choices.
#[derive(Clone)]
pub struct Inputs {
    pub customers: Option<Export>,
    /// The name of the column with the customers' ids.
    pub customer_id: Option<String>,
    pub plans: Option<Export>,
    pub products: Option<Export>,
    pub purchases: Option<Export>,
    pub file_names: FileNames,
    pub answers: Answers,
    /// The names for the tables of the catalogues `plans` and `products`.
    pub table_files: [String; 2],
    /// An IANA name.
    pub zone: String,
    /// The ISO 3166 code of the country of national phone numbers.
    pub country: Option<String>,
    /// `None`: that of the prices, or else EUR.
    pub currency: Option<String>,
    /// The decimal separator of the prices, if the user states it.
    pub decimal: Option<Decimal>,
    /// One of [`BASES`].
    pub basis: Option<String>,
    pub now: Timestamp,
}

impl Inputs {
    pub fn export(&self, role: Role) -> Option<&Export> {
        match role {
            Role::Customers => self.customers.as_ref(),
            Role::Plans => self.plans.as_ref(),
            Role::Products => self.products.as_ref(),
            Role::Purchases => self.purchases.as_ref(),
        }
    }

    /// Whether there are offers to make.
    pub fn has_offers(&self) -> bool {
        self.plans.is_some() || self.products.is_some()
    }

    /// After the answer that the products are plans, they are.
    pub fn add_answer(&mut self, answer: Answer) {
        if answer.0 == Topic::Id {
            self.customer_id = Some(answer.1);
            return;
        }
        if answer.0 == Topic::Plans {
            self.plans = self.plans.take().or_else(|| self.products.take());
            self.answers.0.retain(|(topic, _)| ![Topic::NoPlans, Topic::PlanCategory].contains(topic));
        }
        self.answers.0.push(answer);
    }

    fn has_plans(&self) -> bool {
        self.plans.is_some() || self.answers.has(Topic::PlanCategory)
    }

    fn table_file(&self, role: Role) -> &str {
        &self.table_files[usize::from(role == Role::Products)]
    }

    /// A table of customers alone is read as attributes.
    fn needs_consents(&self) -> bool {
        self.has_offers() || self.purchases.is_some() || self.basis.is_some()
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
    /// What the playbook does for some of the customers, if they consent.
    pub examples: Vec<Example>,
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
            Some((export, mapping)) => {
                setup.add_customers(export, mapping, &mut mappings.consents, inputs)?
            }
            None => Attributes::without_table(),
        };
        let mut sections =
            inputs.basis.as_deref().map(|basis| setup.declare_basis(basis)).unwrap_or_default();
        if let Some((export, mapping)) = inputs.purchases.as_ref().zip(mappings.purchases.as_mut()) {
            sections += &setup.add_purchases(export, mapping, inputs);
        }
        let (history, tags) = setup.read_rows(inputs, &mappings, &attributes)?;

        let currency = setup.currency.clone();
        let channels = further_channels(inputs, &mappings);
        let playbook =
            |offers: &str| playbook_files(inputs, &currency, &attributes, &[&channels, offers, &sections]);
        if inputs.has_offers() {
            plans::check_products(inputs, &mappings, &history)?;
            setup.warnings.extend(plans::present::check(inputs, &mappings)?);

            let shop =
                Shop { inputs, history: &history, channels: attributes.channels(), playbook: &playbook };
            let trial = Trial::run(setup.add_offers(&shop, &mut mappings)?, tags, &history, inputs.now);
            trial.check(inputs, &mappings)?;
            setup.examples = trial.examples();
        } else {
            setup.files = playbook(include_str!("setup/example.yaml"));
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

    /// Reads the purchases and the customers as their imports will, and keeps a sample. If one can't be read yet, a warning has said why.
    fn read_rows(
        &mut self,
        inputs: &Inputs,
        mappings: &Mappings,
        attributes: &Attributes,
    ) -> Result<(History, HashMap<CustomerId, TagPatch>), SetupError> {
        let mut history =
            History::new(&trial::first_customers(inputs, mappings, self.example_customer.as_deref()));
        if let Some((export, mapping)) = mappings.with_export(inputs, Role::Purchases) {
            drop(history.read(export, mapping, &self.currency));
        }

        let customers = mappings.with_export(inputs, Role::Customers);
        let (tags, rejects) = customers
            .map(|table| trial::read_tags(table, &attributes.schema(), &history.sample))
            .unwrap_or_default();
        self.warnings.extend(rejects.check(Role::Customers)?);
        self.warnings.extend(history.rejects.check(Role::Purchases)?);
        Ok((history, tags))
    }

    /// Says what a mapping reads, and what it may have missed.
    fn report(&mut self, label: &str, export: &Export, mapping: &ProposedMapping) {
        let labelled = |line: &String| format!("{label}: {line}");
        self.notes.extend(describe_sheet(export).as_ref().map(labelled));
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
    ) -> Result<Attributes, SetupError> {
        self.notes.extend(describe_sheet(export).map(|sheet| format!("customers: {sheet}")));
        let id_name = mapping.id.map(|index| export.columns()[index].clone());
        let mut table = CustomerTable::read(export.clone(), id_name)?;
        if inputs.purchases.is_some() && table.id_doubt == Some(IdDoubt::CountsRows) {
            // The purchases refer to these numbers.
            table.id_doubt = None;
        }
        if inputs.needs_consents() {
            self.add_consents(export, table.id_column.index, consents, inputs.basis.is_some())
                .map_err(SetupError::of(Role::Customers))?;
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

        let attributes = Attributes::from_mapping(&table, mapping, inputs);
        self.notes.extend(mapping.notes.iter().cloned());
        self.notes.extend(attributes.choices());
        self.warnings.extend(attributes.check(&table, mapping));
        Ok(attributes)
    }
}

/// `None` unless there was a choice.
fn describe_sheet(export: &Export) -> Option<String> {
    let sheet = export.text.sheet.as_ref().filter(|_| export.sheets.len() > 1)?;
    Some(format!("read from the sheet {sheet}, of {}", list_some(export.sheets.iter().cloned())))
}

/// The console's page of a customer asks for the offers of the help desk. An opt-out of an undeclared channel would count for all.
fn further_channels(inputs: &Inputs, mappings: &Mappings) -> String {
    let has_push = mappings
        .consents
        .iter()
        .any(|mapping| mapping.constant("channel").is_some_and(|name| name == "push"));
    let lines = [
        (inputs.has_offers(), "  desk: {kind: inbound}\n"),
        (has_push, "  push: {kind: file, path: push.ndjson}\n"),
    ];
    lines.into_iter().filter_map(|(is_needed, line)| is_needed.then_some(line)).collect()
}

/// The users' texts are inserted last, so that nothing in them is replaced.
fn playbook_files(
    inputs: &Inputs,
    currency: &str,
    attributes: &Attributes,
    [channels, offers, sections]: &[&str; 3],
) -> PlaybookFiles {
    let country = inputs.country.as_ref().map(|code| format!(", country: {code}")).unwrap_or_default();
    let template = include_str!("setup/playbook.yaml")
        .replace("ZONE", &inputs.zone)
        .replace("CURRENCY", &format!("{currency}{country}"));
    let (head, tail) = template.split_once("ATTRIBUTES").expect("the template has a place for them");

    let tail = tail.replace("  sms:", &format!("{channels}  sms:")).replace("OFFERS", offers);
    vec![(PLAYBOOK_FILE.to_owned(), [head, &attributes.declarations(), &tail, sections].concat())]
}
