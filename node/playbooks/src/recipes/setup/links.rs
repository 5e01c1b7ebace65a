//! Links the purchases to the customers and the products, or says what they lack.

use super::shop::KPI;
use super::{Inputs, Mappings, SetupError};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::Export;
use node_tables::fields::RowKind;
use node_tables::id_column::IdColumn;
use node_tables::mapping::Mapping;
use node_tables::products::propose;
use node_tables::proposal::links::{Link, LinkHints, find_link};
use node_tables::proposal::{ProposedMapping, is_order_id};

/// Some former customers and products are normal.
const UNMATCHED_PERCENT_MAX: usize = 10;

/// For the command that joins the heads and the lines of orders.
#[derive(Clone, Debug, Default)]
pub struct FileNames {
    pub purchases: String,
    /// The other tables in its directory, each with its first line.
    pub neighbours: Vec<(String, String)>,
}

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
) -> Result<Keys, SetupError> {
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
        product = link.map(|link| link.column);
        keys.product = link.map(|link| products.columns()[link.key].clone());
    }
    product.into_iter().for_each(|column| mapping.assign(column, "product"));

    require_fields(inputs, purchases, mapping)?;
    if questions.is_empty() {
        Ok(keys)
    } else {
        Err((RowKind::Purchases, TableError::Format(questions.join(" "))))
    }
}

/// Warns of links that leave many rows unmatched.
pub(super) fn check(inputs: &Inputs, mappings: &Mappings) -> Result<Vec<String>, SetupError> {
    let Some((purchases, mapping)) = inputs.purchases.as_ref().zip(mappings.purchases.as_ref()) else {
        return Ok(Vec::new());
    };
    require_fields(inputs, purchases, mapping)?;

    let links = [
        (&inputs.customers, &mappings.customers, mapping.id),
        (&inputs.products, &mappings.products, mapping.column_of("product")),
    ];
    let warnings = links.into_iter().filter_map(|(table, of_table, column)| {
        warn_of_unmatched((table.as_ref()?, of_table.as_ref()?.id?), (purchases, column?))
    });
    Ok(warnings.collect())
}

fn require_fields(inputs: &Inputs, purchases: &Export, mapping: &ProposedMapping) -> Result<(), SetupError> {
    let needed = [
        ("customer", mapping.id),
        ("product", mapping.column_of("product")),
        ("date", mapping.column_of("at")),
    ];
    let missing = Vec::from_iter(needed.iter().filter(|(_, column)| column.is_none()).map(|(part, _)| *part));
    if missing.is_empty() {
        return Ok(());
    }

    let problem = format!(
        "no column has the {}. Each row needs a customer, a product and a date, with the ids written as in the other files. \
        If your orders come as heads and lines, join them into one file first: `{}`",
        missing.join(" or the "),
        join_command(purchases, &inputs.file_names)
    );
    Err((RowKind::Purchases, TableError::Format(problem)))
}

/// DuckDB reads all columns as text, or it would strip the zeros from ids and rewrite the dates.
fn join_command(purchases: &Export, names: &FileNames) -> String {
    let columns = purchases.columns();
    let key =
        columns.iter().find(|name| is_order_id(name)).or(columns.first()).map_or("ORDER", String::as_str);
    let neighbour = names.neighbours.iter().find(|(_, first_line)| first_line.contains(key));

    // The shell's single quotes surround the statement, so it has dollar quotes, which a name must not end.
    let table = |name: Option<&String>| {
        let name = name.filter(|name| !name.contains('$')).map_or("OTHER.csv", String::as_str);
        format!("read_csv($${name}$$, all_varchar = true)")
    };
    let statement = format!(
        "COPY (SELECT * FROM {} JOIN {} USING (\"{}\")) TO $$orders-joined.csv$$",
        table(Some(&names.purchases)),
        table(neighbour.map(|(name, _)| name)),
        key.replace('"', "\"\"")
    );
    format!("duckdb -c '{}'", statement.replace('\'', r"'\''"))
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

fn warn_of_unmatched(
    (table, key): (&Export, usize),
    (purchases, column): (&Export, usize),
) -> Option<String> {
    let taken = (0..purchases.columns().len()).filter(|other| *other != column).collect();
    let hints = LinkHints { preferred: vec![key], allows_other_keys: false, expected: Some(column), taken };
    let percent = find_link(table, purchases, &hints).map_or(100, |link| link.unmatched_percent);

    (percent > UNMATCHED_PERCENT_MAX).then(|| {
        format!(
            "purchases: in {percent} % of the rows, {} is not in the other file's column {}. Check that the two mean the same, and that the file is complete",
            purchases.columns()[column],
            table.columns()[key]
        )
    })
}
