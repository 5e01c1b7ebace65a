//! `GET /v1/export/customers`: the tags and consents of all customers.

use actix_web::{HttpRequest, web};
use engine::decision::script::external_value;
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
    let is_wanted =
        |tag: &&Tag| query.tags.as_ref().is_none_or(|ids| ids.split(',').any(|id| *id.trim() == *tag.id));
    let (hidden, visible): (Vec<&Tag>, Vec<&Tag>) =
        playbook.tags.values().filter(is_wanted).partition(|tag| mask.hides(tag));
    let hidden_tags = hidden.iter().map(|tag| tag.id.clone()).collect();
    let tags = visible.iter().map(|tag| (tag.id.clone(), tag.kind.as_str().into())).collect();
    let mut visible = Vec::from_iter(visible.iter().map(|tag| (tag.id.clone(), tag.number)));
    visible.sort_unstable();

    let key = SubjectKey::load_or_create(&*core.store).await?;
    let now = (core.clock)();
    let scan = scan_page(&core, page, move |mut customer: Customer| {
        customer.refresh(&playbook, now);
        let own_id = customer.customer_id();
        let values = visible.iter().filter_map(|(id, number)| {
            let value = customer.fresh_tag(*number, &playbook, now)?;
            Some((id.clone(), to_json(&external_value(&playbook, *number, value))))
        });
        Some(ExportedCustomer {
            customer: own_id.as_str().to_owned(),
            subject_hash: key.hash(own_id.as_str()),
            exported_at: Time(now),
            aliases: customer.ids().filter(|id| id != own_id).map(|id| id.as_str().to_owned()).collect(),
            tags: values.collect(),
            consents: customer.consents.current().iter().map(ConsentAnswer::from_record).collect(),
        })
    });
    let (customers, _, next_cursor) = scan.await?;
    Ok(reply::json(&CustomerExportPage { tags, hidden_tags, customers, next_cursor }))
}
