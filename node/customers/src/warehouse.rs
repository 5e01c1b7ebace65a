//! `GET /v1/export/customers`: the tags and consents of all customers.

use actix_web::{HttpRequest, web};
use engine::state::Customer;
use node_api::consent::ConsentAnswer;
use node_api::customer_export::{CustomerExportPage, CustomerExportQuery, ExportedCustomer};
use node_api::scan::parse_part_page;
use node_api::time::Time;
use node_api::value::to_json;
use node_web::Core;
use node_web::journal::SubjectKey;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::scan::scan_page;
use playbook::Tag;
use std::collections::BTreeMap;
use std::sync::Arc;

/// One page, without the private tags that the caller may not see.
pub async fn export_customers(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<CustomerExportQuery>,
) -> ApiResult<CustomerExportPage> {
    let page = parse_part_page(query.limit, query.cursor.as_ref(), query.part, query.parts)?;
    let playbook = Arc::clone(&core.node.require_playbook()?.playbook);
    let mask = TagMask::from_request(&request, &core);
    let (hidden, visible): (Vec<&Tag>, _) = playbook.tags.values().partition(|tag| mask.hides(tag));
    let hidden_tags = hidden.iter().map(|tag| tag.id.clone()).collect();
    let tags: BTreeMap<_, _> = visible.iter().map(|tag| (tag.id.clone(), tag.kind.as_str().into())).collect();
    let key = SubjectKey::load_or_create(&*core.store).await?;
    let now = (core.clock)();
    let visible = tags.clone();
    let scan = scan_page(&core, page, move |mut customer: Customer| {
        customer.refresh(&playbook, now);
        let view = customer.view(&playbook, now);
        let values = view.tags.iter().filter(|tag| !tag.stale && visible.contains_key(&tag.id));
        Some(ExportedCustomer {
            customer: view.customer.as_str().to_owned(),
            subject_hash: key.hash(view.customer.as_str()),
            exported_at: Time(now),
            aliases: customer
                .ids()
                .filter(|id| *id != view.customer)
                .map(|id| id.as_str().to_owned())
                .collect(),
            tags: values.map(|tag| (tag.id.clone(), to_json(&tag.value))).collect(),
            consents: view.consents.iter().map(ConsentAnswer::from_record).collect(),
        })
    });
    let (customers, _, next_cursor) = scan.await?;
    Ok(reply::json(&CustomerExportPage { tags, hidden_tags, customers, next_cursor }))
}
