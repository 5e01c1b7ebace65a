//! An opt-out that a provider reports as the reason why a message failed. It counts as a STOP, so a START undoes it.

use crate::addresses::{Addresses, SuppressionCause};
use engine::state::profile::consent::REPLY_SOURCE;
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::customer::record_consents;
use node_web::error::Problem;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp};

/// The opt-out is dated like its message, so that a late report undoes no later START. Safe to repeat.
pub async fn record(
    core: &Core,
    customer: &CustomerId,
    channel: &str,
    address: Option<&str>,
    sent_at: Timestamp,
) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let source = format!("{REPLY_SOURCE}to the provider");
    let withdrawal = |purpose: &Name| ConsentRecord::withdrawal(purpose, channel, &source, sent_at);
    let records = playbook.vocabulary.messaging_purposes.iter().map(withdrawal).collect();
    let recorded = record_consents(core, customer, records, Priority::Event).await?;

    if let Some(address) = address.filter(|_| !recorded.is_superseded) {
        let (address, _) = playbook.normalize_address(address);
        Addresses::from_core(core).suppress(&core.router, &address, SuppressionCause::Stopped).await?;
    }
    Ok(())
}
