//! The ids that gateways assign to messages, for matching receipts and replies. Any node can look them up, and an erasure
//! deletes them.

use engine::effects::outbound::OutboundMessage;
use node_api::limits::ID_BYTES_MAX;
use node_web::Core;
use node_web::personal_rows::{self, RowWrites, digest};
use playbook::Destination;
use playbook::base::customer_id::CustomerId;
use playbook::base::limits::RESPONSE_WINDOW_MS_MAX;
use playbook::base::timestamp::DAY_MS;
use storage::{RowRange, StoreError, customer_partition};

/// Longer than gateways try to deliver a message.
const RETENTION_MS: i64 = 7 * DAY_MS;
/// The key of a partition's only row. Its value is the contact's id, the customer's id and the address, with tabs between them.
/// The attempt and the number of receipts follow if delivery takes several receipts.
const KEY: &str = "contact";

/// The message that a gateway's id refers to.
pub struct SentMessage {
    pub customer: CustomerId,
    pub contact_id: String,
    /// The recipient's address, or the customer's id if the channel has no `to`.
    pub to: String,
    /// If it was sent in parts: the attempt, and the number of receipts that prove its delivery.
    parts: Option<(u32, usize)>,
}

impl SentMessage {
    /// Records that the part with this id was delivered, and returns whether all parts are. Safe to repeat. Each caller writes
    /// before it reads, so of concurrent callers at least one sees all parts.
    pub async fn record_delivered_part(&self, core: &Core, id: &str) -> Result<bool, StoreError> {
        let Some((attempt, count)) = self.parts else { return Ok(true) };
        let prefix = format!("delivered/{}/{attempt}/", self.contact_id);
        let mut writes = RowWrites::new(core, 0);
        writes.expires_at_ms = Some((core.clock)().ms() + RETENTION_MS);
        writes.put(&self.customer, format!("{prefix}{}", digest(id)), vec![1]);
        writes.commit().await?;
        let partition = customer_partition(self.customer.as_str());
        Ok(personal_rows::read_prefix(core, &partition, &prefix, count).await?.len() == count)
    }
}

/// Stores a message's ids, and skips those that are too long or hold control characters.
pub async fn record(core: &Core, message: &OutboundMessage, ids: &[String]) -> Result<(), StoreError> {
    record_parts(core, message, ids, 1).await
}

/// Like [`record`], for a message that is delivered only when `receipt_count` of its ids are.
pub async fn record_parts(
    core: &Core,
    message: &OutboundMessage,
    ids: &[String],
    receipt_count: usize,
) -> Result<(), StoreError> {
    let mut writes = RowWrites::new(core, 0);
    writes.expires_at_ms = Some((core.clock)().ms() + retention_ms(core, &message.channel));
    let customer = message.customer.as_str();
    let mut value = [&message.contact_id, customer, message.to.as_deref().unwrap_or(customer)].join("\t");
    if receipt_count > 1 {
        value = format!("{value}\t{}\t{receipt_count}", message.attempt);
    }
    for partition in ids.iter().filter_map(|id| partition(&message.channel, id)) {
        writes.put_shared(std::slice::from_ref(&message.customer), &partition, KEY, value.clone().into());
    }
    writes.commit().await
}

/// Looks a gateway's id up.
pub async fn find(core: &Core, channel: &str, id: &str) -> Result<Option<SentMessage>, StoreError> {
    let Some(partition) = partition(channel, id) else { return Ok(None) };
    let rows = core.store.rows(RowRange::single(&partition, KEY), (core.clock)().ms()).await?;
    Ok(rows.first().and_then(|row| {
        let mut fields = std::str::from_utf8(&row.value).ok()?.split('\t');
        let contact_id = fields.next()?;
        let customer = fields.next()?;
        let to = fields.next()?;
        let parts = fields.next().and_then(|attempt| attempt.parse().ok().zip(fields.next()?.parse().ok()));
        Some(SentMessage {
            customer: CustomerId::new(customer)?,
            contact_id: contact_id.to_owned(),
            to: to.to_owned(),
            parts,
        })
    }))
}

/// Where replies name their message, its id has to outlast every response window.
fn retention_ms(core: &Core, channel: &str) -> i64 {
    let active = core.node.playbook();
    match active.as_ref().and_then(|active| active.playbook.adapter(channel)?.destination.as_ref()) {
        Some(Destination::Http(http))
            if http.replies.as_ref().is_some_and(|replies| replies.message_id.is_some()) =>
        {
            RESPONSE_WINDOW_MS_MAX
        }
        _ => RETENTION_MS,
    }
}

fn partition(channel: &str, id: &str) -> Option<String> {
    (id.len() <= ID_BYTES_MAX && !id.contains(char::is_control)).then(|| format!("message/{channel}/{id}"))
}
