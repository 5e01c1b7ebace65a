//! Finds the customers of returns that name only their order. There is no index of orders, so it reads all customers.

use crate::lines::Line;
use engine::state::Customer;
use node_api::scan::ScanPage;
use node_web::Core;
use node_web::error::Problem;
use node_web::scan::{parallel_rows, scan_page};
use serde_json::{Value as Json, json};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use storage::ScanCursor;

/// The lines that a request holds in memory for one search.
pub(crate) const SEARCHED_LINES_MAX: usize = 100_000;

/// What a line of purchases returns, if it names no customer.
pub(crate) fn order_without_customer(line: &Line) -> Option<String> {
    let text = line.text.as_ref().ok().filter(|text| !text.starts_with(br#"{"customer":""#))?;
    let fields: Json = serde_json::from_slice(text).ok()?;
    fields["returns"].as_str().filter(|_| fields["customer"].is_null()).map(str::to_owned)
}

/// Adds the customer to each such line whose order exactly one customer has. The others are rejected when they are parsed.
pub(crate) async fn add_customers(core: &Core, lines: &mut [Line]) -> Result<(), Problem> {
    let orders = Vec::from_iter(lines.iter().map(order_without_customer));
    let wanted: HashSet<String> = orders.iter().flatten().cloned().collect();
    if wanted.is_empty() {
        return Ok(());
    }

    let owners = find_owners(core, Arc::new(wanted)).await?;
    for (line, order) in lines.iter_mut().zip(orders) {
        if let (Some(Some(customer)), Ok(text)) = (order.and_then(|order| owners.get(&order)), &mut line.text)
            && let Ok(mut fields @ Json::Object(_)) = serde_json::from_slice(text)
        {
            fields["customer"] = json!(customer);
            *text = fields.to_string().into();
        }
    }
    Ok(())
}

/// `None` for an id that several customers have. An order goes before a line with the same id within another order.
async fn find_owners(
    core: &Core,
    wanted: Arc<HashSet<String>>,
) -> Result<HashMap<String, Option<String>>, Problem> {
    let mut owners = [HashMap::new(), HashMap::new()];
    let mut cursor = None;
    loop {
        let wanted = Arc::clone(&wanted);
        let find = move |customer: Customer| {
            let mut found = HashSet::new();
            for line in &customer.order_lines.lines {
                let ids = line.subject.order.iter().chain(&line.subject.id).enumerate();
                found.extend(
                    ids.filter(|(_, id)| wanted.contains(&***id)).map(|(rank, id)| (rank, id.to_string())),
                );
            }
            (!found.is_empty()).then(|| (customer.id().to_owned(), found))
        };

        let (customers, _, next) =
            scan_page(core, ScanPage::full_range(cursor, parallel_rows(core)), find).await?;
        for (customer, found) in customers {
            for (rank, id) in found {
                owners[rank]
                    .entry(id)
                    .and_modify(|owner| *owner = None)
                    .or_insert_with(|| Some(customer.clone()));
            }
        }

        cursor = next.map(ScanCursor::from);
        if cursor.is_none() {
            let [of_orders, of_lines] = owners;
            return Ok(of_lines.into_iter().chain(of_orders).collect());
        }
    }
}
