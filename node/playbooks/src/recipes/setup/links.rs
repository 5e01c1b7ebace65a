//! Links the purchases to the customers and the products, or says what they lack.

use super::Inputs;
use super::shop::KPI;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::id_column::IdColumn;
use node_tables::mapping::Mapping;
use node_tables::products::propose;
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::links::{Link, LinkHints, find_link};

/// Some former customers and products are normal.
const UNMATCHED_PERCENT_MAX: usize = 10;

/// The names of the columns by which the purchases refer to the other files.
pub(super) struct Keys {
    pub customer: Option<String>,
    pub product: Option<String>,
}

/// Maps the purchases' columns with the customer and the product. Fails unless a row has both, and a date.
pub(super) fn link(
    inputs: &Inputs,
    purchases: &Export,
    mapping: &mut ProposedMapping,
) -> Result<Keys, (RowKind, TableError)> {
    let mut keys = Keys { customer: inputs.customer_id.clone(), product: None };
    let times = Vec::from_iter(["at", "ended_at"].iter().filter_map(|field| mapping.column_of(field)));
    let mut questions = Vec::new();

    if let Some(customers) = &inputs.customers {
        let named = Mapping { customer: inputs.customer_id.clone(), ..Mapping::default() };
        let allows_other_keys = named.customer.is_none();
        let preferred = if allows_other_keys {
            ProposedMapping::empty(customers, RowKind::Tags).id_candidates()
        } else {
            let id = IdColumn::find(customers.columns(), &named, &TableSchema::plain(RowKind::Tags));
            vec![id.map_err(|error| (RowKind::Tags, TableError::Format(error)))?.index]
        };
        let taken = times.iter().copied().chain(mapping.column_of("product")).collect();
        let hints = LinkHints { preferred, allows_other_keys, expected: mapping.id, taken };

        let link = find_link(customers, purchases, &hints);
        questions.extend(link.and_then(|link| question(link, customers, purchases, "Customer ID")));
        mapping.warnings.extend(link.and_then(|link| warn_of_unmatched(link, customers, purchases)));
        mapping.id = link.map(|link| link.column);
        keys.customer = link.map(|link| customers.columns()[link.key].clone());
    }

    let mut product = mapping.column_of("product");
    if let Some(products) = &inputs.products {
        let proposal =
            propose(products, &Mapping::default(), KPI).map_err(|error| (RowKind::Products, error))?;
        let taken = times.iter().copied().chain(mapping.id).collect();
        let hints = LinkHints {
            preferred: proposal.id_candidates(),
            allows_other_keys: true,
            expected: product,
            taken,
        };

        let link = find_link(products, purchases, &hints);
        questions.extend(link.and_then(|link| question(link, products, purchases, "SKU")));
        mapping.warnings.extend(link.and_then(|link| warn_of_unmatched(link, products, purchases)));
        product = link.map(|link| link.column);
        keys.product = link.map(|link| products.columns()[link.key].clone());
    }
    product.into_iter().for_each(|column| mapping.assign(column, "product"));

    let needed = [("customer", mapping.id), ("product", product), ("date", mapping.column_of("at"))];
    let missing = Vec::from_iter(needed.iter().filter(|(_, column)| column.is_none()).map(|(part, _)| *part));
    let problem = if missing.is_empty() {
        questions.join(" ")
    } else {
        format!(
            "no column has the {}. Each row needs a customer, a product and a date, with the ids written as in the other files. \
            If your orders come as heads and lines, join them into one file first",
            missing.join(" or the ")
        )
    };
    if problem.is_empty() { Ok(keys) } else { Err((RowKind::Purchases, TableError::Format(problem))) }
}

fn question(link: Link, table: &Export, purchases: &Export, name: &str) -> Option<String> {
    link.is_doubtful.then(|| {
        format!(
            "column {} has numbers of the other file's column {}, which may be chance. If they mean the same, call both {name}; \
            if not, join that column to the orders first.",
            purchases.columns()[link.column],
            table.columns()[link.key]
        )
    })
}

fn warn_of_unmatched(link: Link, table: &Export, purchases: &Export) -> Option<String> {
    (link.unmatched_percent > UNMATCHED_PERCENT_MAX).then(|| {
        format!(
            "in {} % of the rows, {} is not in the other file's column {}. Check that the two mean the same, and that the file is complete",
            link.unmatched_percent,
            purchases.columns()[link.column],
            table.columns()[link.key]
        )
    })
}
