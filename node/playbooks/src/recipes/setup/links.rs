//! Links the purchases to the customers and the products, or says what they lack.

use super::questions::{Choice, Question, SetupError, Topic};
use super::shop::KPI;
use super::{Inputs, Mappings};
use node_tables::cell_values::{bare_id, is_non_text_null};
use node_tables::column_plan::TableSchema;
use node_tables::export::{Export, Role};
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
#[derive(Default)]
pub(super) struct Keys {
    pub customer: Option<String>,
    pub plan: Option<String>,
    pub product: Option<String>,
}

/// Maps the purchases' columns with the customer and the product. Fails unless a row has both, and a date.
pub(super) fn link(
    inputs: &Inputs,
    purchases: &Export,
    mapping: &mut ProposedMapping,
) -> Result<Keys, SetupError> {
    let mut keys = Keys { customer: inputs.customer_id.clone(), ..Keys::default() };
    let times = Vec::from_iter(["at", "ended_at"].iter().filter_map(|field| mapping.column_of(field)));
    let mut questions = Vec::new();

    if let Some(customers) = &inputs.customers {
        let named = Mapping { customer: inputs.customer_id.clone(), ..Mapping::default() };
        let allows_other_keys = named.customer.is_none();
        let preferred = if allows_other_keys {
            ProposedMapping::empty(customers, RowKind::Tags).id_candidates()
        } else {
            let id = IdColumn::find(customers.columns(), &named, &TableSchema::plain(RowKind::Tags));
            vec![id.map_err(|error| SetupError::new(Role::Customers, error))?.index]
        };
        let taken = times.iter().copied().chain(mapping.column_of("product")).collect();
        let hints = LinkHints { preferred, allows_other_keys, expected: mapping.id, taken };

        let link = find_link(customers, purchases, &hints);
        questions
            .extend(link.and_then(|link| question(inputs, link, (Role::Customers, customers), purchases)));
        mapping.id = link.map(|link| link.column);
        keys.customer = link.map(|link| customers.columns()[link.key].clone());
    }

    let named = mapping.column_of("product");
    let mut linked = None;
    for (role, key) in [(Role::Products, &mut keys.product), (Role::Plans, &mut keys.plan)] {
        let Some(table) = inputs.export(role) else { continue };
        let proposal = propose(table, &Mapping::default(), KPI).map_err(SetupError::of(role))?;
        let is_taken = |column: &usize| {
            times.contains(column)
                || mapping.id == Some(*column)
                || linked.is_some_and(|linked| linked != *column)
        };
        let hints = LinkHints {
            preferred: proposal.id_candidates(),
            allows_other_keys: true,
            expected: linked.or(named),
            taken: (0..purchases.columns().len()).filter(is_taken).collect(),
        };

        // Beside plans, the purchases need not have any of the products.
        let link = find_link(table, purchases, &hints);
        let link = link.filter(|link| !link.is_doubtful || role == Role::Plans || inputs.plans.is_none());
        questions.extend(link.and_then(|link| question(inputs, link, (role, table), purchases)));
        linked = linked.or(link.map(|link| link.column));
        *key = link.map(|link| table.columns()[link.key].clone());
    }
    linked.into_iter().for_each(|column| mapping.assign(column, "product"));

    require_fields(inputs, purchases, mapping)?;
    if let Some(question) = questions.into_iter().next() {
        return Err(SetupError::Open(question));
    }
    if let Some(id) =
        mapping.id.filter(|id| purchases.cells().any(|cells| is_non_text_null(bare_id(cells.get(*id)))))
    {
        mapping.leave_out_empty(id);
        mapping
            .notes
            .push(format!("rows without {} are skipped, as those of guests", purchases.columns()[id]));
    }
    Ok(keys)
}

/// Warns of links that leave many rows unmatched. Fails if most products are unknown, since nobody would then hold or be offered the right ones.
pub(super) fn check(inputs: &Inputs, mappings: &Mappings) -> Result<Vec<String>, SetupError> {
    let Some((purchases, mapping)) = mappings.with_export(inputs, Role::Purchases) else {
        return Ok(Vec::new());
    };
    require_fields(inputs, purchases, mapping)?;

    let mut warnings = Vec::new();
    for (roles, column) in
        [(&[Role::Customers][..], mapping.id), (&[Role::Plans, Role::Products], mapping.column_of("product"))]
    {
        let tables = roles.iter().filter_map(|role| mappings.with_export(inputs, *role));
        let keys = Vec::from_iter(tables.filter_map(|(table, mapping)| Some((table, mapping.id?))));
        let Some(column) = column.filter(|_| !keys.is_empty()) else { continue };

        let matched: usize = keys.iter().map(|key| matched_percent(*key, (purchases, column))).sum();
        let percent = 100_usize.saturating_sub(matched);
        let problem = format!(
            "in {percent} % of the rows, {} is not in the other file's column {}. Check that the two mean the same, and that the file is complete",
            purchases.columns()[column],
            Vec::from_iter(keys.iter().map(|(table, key)| table.columns()[*key].as_str())).join(" or ")
        );
        if percent > 50 && roles != [Role::Customers] {
            return Err(SetupError::new(Role::Purchases, problem));
        }
        warnings.extend((percent > UNMATCHED_PERCENT_MAX).then(|| format!("purchases: {problem}")));
    }
    Ok(warnings)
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

    let command = join_command(purchases, &inputs.file_names).map(|command| format!(": `{command}`"));
    let problem = format!(
        "no column has the {}. Each row needs a customer, a product and a date, with the ids written as in the other files. \
        Leave this file out, or if your orders come as heads and lines, join them into one file first{}",
        missing.join(" or the "),
        command.unwrap_or_default()
    );
    Err(SetupError::new(Role::Purchases, problem))
}

/// `None` unless another file has the order's column. DuckDB reads all columns as text, or it would strip the zeros from ids and rewrite the dates.
fn join_command(purchases: &Export, names: &FileNames) -> Option<String> {
    let columns = purchases.columns();
    let key = columns.iter().find(|name| is_order_id(name)).or(columns.first())?;
    let has_key =
        |line: &str| line.split([',', ';', '\t', '|']).any(|name| bare_id(name).eq_ignore_ascii_case(key));
    let (neighbour, _) = names.neighbours.iter().find(|(_, first_line)| has_key(first_line))?;

    // The shell's single quotes surround the statement, so it has dollar quotes, which a name must not end.
    let table =
        |name: &String| (!name.contains('$')).then(|| format!("read_csv($${name}$$, all_varchar = true)"));
    let statement = format!(
        "COPY (SELECT * FROM {} AS given JOIN {} AS other USING (\"{}\")) TO $$orders-joined.csv$$",
        table(&names.purchases)?,
        table(neighbour)?,
        key.replace('"', "\"\"")
    );
    Some(format!("duckdb -c '{}'", statement.replace('\'', r"'\''")))
}

fn question(
    inputs: &Inputs,
    link: Link,
    (role, table): (Role, &Export),
    purchases: &Export,
) -> Option<Question> {
    let name = &purchases.columns()[link.column];
    if !link.is_doubtful || inputs.answers.about(Topic::Link).any(|confirmed| confirmed == name) {
        return None;
    }

    let text = format!(
        "column {name} has numbers of the column {} of the {}, which may be chance. Do they mean the same? If not, join that column to the orders first.",
        table.columns()[link.key],
        role.as_str()
    );
    Some(Question {
        role: Role::Purchases,
        text,
        choices: vec![Choice::new("yes", Topic::Link, name)],
        allows_several: false,
    })
}

/// Of the first rows.
fn matched_percent((table, key): (&Export, usize), (purchases, column): (&Export, usize)) -> usize {
    let taken = (0..purchases.columns().len()).filter(|other| *other != column).collect();
    let hints = LinkHints { preferred: vec![key], allows_other_keys: false, expected: Some(column), taken };
    find_link(table, purchases, &hints).map_or(0, |link| 100 - link.unmatched_percent)
}
