//! The ids that gateways give to messages, for receipts that name nothing else. Any node finds them, and an erasure deletes them.

use engine::command::send_and_retry::OutboundMessage;
use node_api::limits::ID_BYTES_MAX;
use node_web::Core;
use node_web::personal_rows::RowWrites;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::DAY_MS;
use storage::{RowRange, StoreError};

/// Longer than gateways try to deliver a message.
const KEPT_MS: i64 = 7 * DAY_MS;
/// The key of a partition's only row. Its value is the contact's id, the customer's id and the address, with tabs between them.
const KEY: &str = "contact";

/// The message that has a gateway's id.
pub struct SentMessage {
    pub customer: CustomerId,
    pub contact_id: String,
    /// Where it went: the customer's id if the channel has no `to`.
    pub to: String,
}

/// Stores a message's ids, and skips those that are too long or hold control characters.
pub async fn remember(core: &Core, message: &OutboundMessage, ids: &[String]) -> Result<(), StoreError> {
    let mut writes = RowWrites::new(core, 0);
    writes.expires_at_ms = Some((core.clock)().ms() + KEPT_MS);
    let customer = message.customer.as_str();
    let value = [&message.contact_id, customer, message.to.as_deref().unwrap_or(customer)].join("\t");
    for partition in ids.iter().filter_map(|id| partition(&message.channel, id)) {
        writes.put_shared(std::slice::from_ref(&message.customer), &partition, KEY, value.clone().into());
    }
    writes.commit().await
}

/// Looks a gateway's id up.
pub async fn find(core: &Core, channel: &str, id: &str) -> Result<Option<SentMessage>, StoreError> {
    let Some(partition) = partition(channel, id) else { return Ok(None) };
    let rows = core.store.rows(RowRange::one(&partition, KEY), (core.clock)().ms()).await?;
    Ok(rows.first().and_then(|row| {
        let (contact_id, rest) = std::str::from_utf8(&row.value).ok()?.split_once('\t')?;
        let (customer, to) = rest.split_once('\t')?;
        Some(SentMessage {
            customer: CustomerId::new(customer)?,
            contact_id: contact_id.to_owned(),
            to: to.to_owned(),
        })
    }))
}

fn partition(channel: &str, id: &str) -> Option<String> {
    (id.len() <= ID_BYTES_MAX && !id.contains(char::is_control)).then(|| format!("message/{channel}/{id}"))
}
