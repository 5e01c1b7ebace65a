//! How the exports are read: guessed at first, and then perhaps corrected.

use super::attributes::Attributes;
use super::customer_table::CustomerTable;
use super::plans::{self, ends, present};
use super::questions::SetupError;
use super::shop::KPI;
use super::{Inputs, consents, links};
use node_tables::column_plan::TableSchema;
use node_tables::export::{Export, Role};
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::products::new_mapping::new_mapping;
use node_tables::products::usual_currency;
use node_tables::proposal::ProposedMapping;

const CONSENTS_FILE: &str = "consents.mapping.yaml";

/// A mapping for each of the exports.
#[derive(Clone, Debug, Default)]
pub struct Mappings {
    pub customers: Option<ProposedMapping>,
    /// One for each column of the customers that records a consent or an opt-out.
    pub consents: Vec<ProposedMapping>,
    pub plans: Option<ProposedMapping>,
    pub products: Option<ProposedMapping>,
    pub purchases: Option<ProposedMapping>,
}

impl Mappings {
    pub fn guess(inputs: &Inputs) -> Result<Mappings, SetupError> {
        let mut mappings = Mappings::default();
        let mut keys = links::Keys { customer: inputs.customer_id.clone(), ..links::Keys::default() };

        inputs.customers.iter().try_for_each(CustomerTable::check_columns)?;
        if let Some(export) = &inputs.purchases {
            let mut mapping = ProposedMapping::new(export, &TableSchema::plain(RowKind::Purchases));
            keys = links::link(inputs, export, &mut mapping)?;
            ends::apply_answer(inputs, export, &mut mapping)?;
            mappings.purchases = Some(mapping);
        }
        let given = |id| Mapping { customer: id, decimal: inputs.decimal, ..Mapping::default() };
        if let Some(export) = &inputs.plans {
            mappings.plans = Some(plans::guess_mapping(inputs, export, &given(keys.plan))?);
        }
        if let Some(export) = &inputs.products {
            let mapping = new_mapping(export, &given(keys.product), KPI);
            mappings.products = Some(mapping.map_err(SetupError::of(Role::Products))?);
        }
        if let Some(export) = &inputs.customers {
            mappings.guess_customers(export, inputs, keys.customer)?;
        }

        let currency = mappings.currency(inputs);
        if let Some((export, mapping)) = inputs.purchases.as_ref().zip(mappings.purchases.as_mut()) {
            mapping.assign_amount(export, &currency);
        }
        Ok(mappings)
    }

    /// Reads the mappings of the given exports. `text_of` returns one of the [files](Self::files), if it exists.
    pub fn parse(inputs: &Inputs, text_of: &dyn Fn(&str) -> Option<String>) -> Result<Mappings, String> {
        let all = |export: Option<&Export>, kind, name: &str| match (export, text_of(name)) {
            (Some(export), Some(text)) => {
                ProposedMapping::parse_all(&text, export, kind).map_err(|error| format!("{name}: {error}"))
            }
            (Some(_), None) if kind != RowKind::Consents => Err(format!("{name} is missing")),
            (None, Some(_)) => Err(format!("{name} has no export; name the same files as at first")),
            _ => Ok(Vec::new()),
        };
        let of =
            |role: Role| all(inputs.export(role), role.kind(), &file_name(role)).map(|mut all| all.pop());

        Ok(Mappings {
            customers: of(Role::Customers)?,
            consents: all(inputs.customers.as_ref(), RowKind::Consents, CONSENTS_FILE)?,
            plans: of(Role::Plans)?,
            products: of(Role::Products)?,
            purchases: of(Role::Purchases)?,
        })
    }

    /// The name and the text of each file.
    pub fn files(&self) -> Vec<(String, String)> {
        let of_roles =
            Role::ALL.into_iter().filter_map(|role| Some((file_name(role), self.of(role)?.to_string())));
        let consents = Vec::from_iter(self.consents.iter().map(ToString::to_string));
        let consents = (!consents.is_empty()).then(|| (CONSENTS_FILE.to_owned(), consents.join("---\n")));
        of_roles.chain(consents).collect()
    }

    pub fn of(&self, role: Role) -> Option<&ProposedMapping> {
        match role {
            Role::Customers => self.customers.as_ref(),
            Role::Plans => self.plans.as_ref(),
            Role::Products => self.products.as_ref(),
            Role::Purchases => self.purchases.as_ref(),
        }
    }

    pub fn of_mut(&mut self, role: Role) -> Option<&mut ProposedMapping> {
        match role {
            Role::Customers => self.customers.as_mut(),
            Role::Plans => self.plans.as_mut(),
            Role::Products => self.products.as_mut(),
            Role::Purchases => self.purchases.as_mut(),
        }
    }

    /// Whether the customers have more than ids and consents. An import of no tags is refused.
    pub fn has_tags(&self) -> bool {
        self.customers.iter().flat_map(|mapping| &mapping.rules).any(|rule| rule["tag"].is_string())
    }

    pub(super) fn has_present_plans(&self) -> bool {
        self.customers.iter().any(|mapping| mapping.column_of(present::TAG).is_some())
    }

    pub(super) fn with_export<'a>(
        &'a self,
        inputs: &'a Inputs,
        role: Role,
    ) -> Option<(&'a Export, &'a ProposedMapping)> {
        inputs.export(role).zip(self.of(role))
    }

    /// The stated one, or else that of the prices, or else EUR.
    pub(super) fn currency(&self, inputs: &Inputs) -> String {
        let tables =
            [Role::Plans, Role::Products].into_iter().filter_map(|role| self.with_export(inputs, role));
        let mut of_prices = tables.filter_map(|(export, mapping)| usual_currency(export, mapping));
        inputs.currency.as_deref().or_else(|| of_prices.next()).unwrap_or("EUR").to_owned()
    }

    fn guess_customers(
        &mut self,
        export: &Export,
        inputs: &Inputs,
        id: Option<String>,
    ) -> Result<(), SetupError> {
        let mut table = CustomerTable::read(export.clone(), id)?;
        if inputs.needs_consents() {
            self.consents = consents::guess(export, table.id_column.index);
            table.skipped = consents::read_columns(&self.consents);
        }
        let plan_columns = present::choose(inputs, self, (export, table.id_column.index))?;
        table.skipped.extend(&plan_columns);

        let special = table.skip_special_categories();
        let is_reserved = |id: &str| inputs.has_plans() && present::is_plan_tag(id);
        let mut mapping = Attributes::guess(&table, &is_reserved).mapping(&table);
        mapping.warnings.extend(special);
        self.customers = Some(mapping);
        self.assign_plan_columns(&plan_columns);
        Ok(())
    }

    /// An empty cell says that the plan has ended.
    fn assign_plan_columns(&mut self, columns: &[usize]) {
        let Some(mapping) = &mut self.customers else { return };
        for (position, index) in columns.iter().enumerate() {
            mapping.assign(*index, &present::plan_tag(position));
            mapping.rules[*index]["empty"] = "unset".into();
        }
    }
}

pub fn file_name(role: Role) -> String {
    format!("{}.mapping.yaml", role.as_str())
}
