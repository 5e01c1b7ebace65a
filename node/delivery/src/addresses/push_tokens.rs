//! A push token belongs to a device, and passes to whoever signs in on it.
//!
//! Only a request shows who that is now. An import or a source may repeat last week's state, and would send Ann's messages to Bob's screen.

use super::{Addresses, HOLDER, SuppressionCause};
use engine::inputs::addresses::holder_hash;
use engine::profile::tags::TagPatch;
use node_web::Core;
use node_web::error::Problem;
use playbook::addresses::AddressSource;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::{Playbook, Timestamp};

/// Gives the customer the push tokens that a request has set, and lifts their earlier bounces. Idempotent.
pub async fn claim_push_tokens(
    core: &Core,
    customer: &CustomerId,
    tokens: &[String],
    at: Timestamp,
) -> Result<(), Problem> {
    let addresses = Addresses::from_core(core);
    for token in tokens {
        addresses.lift_cause(&core.router, token, SuppressionCause::Bounced, at).await?;

        let key = addresses.partition_key(token).await?;
        let holder = holder_hash(token, customer.as_str()).to_string();
        let current = addresses.entries(&key).await?.into_iter().find(|entry| entry.name == HOLDER);
        if ClusterVersion::V7.is_active() && current.as_ref().is_none_or(|entry| entry.value != holder) {
            addresses.write(key, HOLDER.into(), &holder, current.map_or(0, |entry| entry.version)).await?;
        }
    }
    Ok(())
}

/// The push tokens that a patch sets. Other addresses, such as a postal one, may be shared by a household.
pub fn push_tokens(patch: &TagPatch, playbook: &Playbook) -> Vec<String> {
    let is_token = |id: &str| {
        let Some(tag) = playbook.tag(id) else { return false };
        playbook.channels.iter().any(|(name, channel)| {
            matches!(playbook.address_source(name), Some(AddressSource::Tag(number)) if number == tag.number)
                && !channel.orders_only
                && (name.contains("push") || tag.id.contains("token"))
        })
    };
    let values = patch.set.iter().filter(|(id, _)| is_token(id)).filter_map(|(_, value)| value.as_text());
    values.map(|token| token.trim().to_owned()).filter(|token| !token.is_empty()).collect()
}
