//! How the exports are read: guessed at first, and then perhaps corrected.

use super::attributes::Attributes;
use super::customer_table::CustomerTable;
use super::shop::KPI;
use super::{Inputs, SetupError, consents, links};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::products::new_mapping::new_mapping;
use node_tables::products::usual_currency;
use node_tables::proposal::ProposedMapping;

/// A mapping for each of the exports.
#[derive(Clone, Debug, Default)]
pub struct Mappings {
    pub customers: Option<ProposedMapping>,
    /// One for each column of the customers that records a consent or an opt-out.
    pub consents: Vec<ProposedMapping>,
    pub products: Option<ProposedMapping>,
    pub purchases: Option<ProposedMapping>,
}

impl Mappings {
    pub fn guess(inputs: &Inputs) -> Result<Mappings, SetupError> {
        let mut mappings = Mappings::default();
        let mut keys = links::Keys { customer: inputs.customer_id.clone(), product: None };

        if let Some(export) = &inputs.purchases {
            let mut mapping = ProposedMapping::new(export, &TableSchema::plain(RowKind::Purchases));
            keys = links::link(inputs, export, &mut mapping)?;
            mappings.purchases = Some(mapping);
        }
        if let Some(export) = &inputs.customers {
            mappings
                .guess_customers(export, inputs, keys.customer)
                .map_err(|error| (RowKind::Tags, error))?;
        }
        if let Some(export) = &inputs.products {
            let given = Mapping { customer: keys.product, decimal: inputs.decimal, ..Mapping::default() };
            mappings.products =
                Some(new_mapping(export, &given, KPI).map_err(|error| (RowKind::Products, error))?);
        }

        let currency = mappings.currency(inputs);
        if let Some((export, mapping)) = inputs.purchases.as_ref().zip(mappings.purchases.as_mut()) {
            mapping.assign_amount(export, &currency);
        }
        Ok(mappings)
    }

    /// Reads the mappings of the given exports. `text_of` returns one of the [files](Self::files), if it exists.
    pub fn parse(inputs: &Inputs, text_of: &dyn Fn(&str) -> Option<String>) -> Result<Mappings, String> {
        let all = |export: &Option<Export>, kind| {
            let name = file_name(kind);
            match (export, text_of(name)) {
                (Some(export), Some(text)) => ProposedMapping::parse_all(&text, export, kind)
                    .map_err(|error| format!("{name}: {error}")),
                (Some(_), None) if kind != RowKind::Consents => Err(format!("{name} is missing")),
                (None, Some(_)) => Err(format!("{name} has no export; name the same files as at first")),
                _ => Ok(Vec::new()),
            }
        };

        Ok(Mappings {
            customers: all(&inputs.customers, RowKind::Tags)?.pop(),
            consents: all(&inputs.customers, RowKind::Consents)?,
            products: all(&inputs.products, RowKind::Products)?.pop(),
            purchases: all(&inputs.purchases, RowKind::Purchases)?.pop(),
        })
    }

    /// The name and the text of each file.
    pub fn files(&self) -> Vec<(String, String)> {
        let kinds = [RowKind::Tags, RowKind::Consents, RowKind::Products, RowKind::Purchases];
        kinds.into_iter().filter_map(|kind| Some((file_name(kind).to_owned(), self.text(kind)?))).collect()
    }

    /// The mappings of one kind of rows, as one file.
    pub fn text(&self, kind: RowKind) -> Option<String> {
        let texts = Vec::from_iter(self.of_kind(kind).iter().map(ToString::to_string));
        (!texts.is_empty()).then(|| texts.join("---\n"))
    }

    pub fn of_kind(&self, kind: RowKind) -> &[ProposedMapping] {
        match kind {
            RowKind::Consents => &self.consents,
            RowKind::Products => self.products.as_slice(),
            RowKind::Purchases => self.purchases.as_slice(),
            _ => self.customers.as_slice(),
        }
    }

    /// The stated one, or else that of the prices, or else EUR.
    pub(super) fn currency(&self, inputs: &Inputs) -> String {
        let of_prices = || usual_currency(inputs.products.as_ref()?, self.products.as_ref()?);
        inputs.currency.as_deref().or_else(of_prices).unwrap_or("EUR").to_owned()
    }

    fn guess_customers(
        &mut self,
        export: &Export,
        inputs: &Inputs,
        id: Option<String>,
    ) -> Result<(), TableError> {
        let mut table = CustomerTable::read(export.clone(), id)?;
        if inputs.needs_consents() {
            self.consents = consents::guess(export, table.id_column.index);
            table.skipped = consents::read_columns(&self.consents);
        }

        let special = table.skip_special_categories();
        let mut mapping = Attributes::guess(&table).mapping(&table);
        mapping.warnings.extend(special);
        self.customers = Some(mapping);
        Ok(())
    }
}

pub fn file_name(kind: RowKind) -> &'static str {
    match kind {
        RowKind::Consents => "consents.mapping.yaml",
        RowKind::Products => "products.mapping.yaml",
        RowKind::Purchases => "purchases.mapping.yaml",
        _ => "customers.mapping.yaml",
    }
}
