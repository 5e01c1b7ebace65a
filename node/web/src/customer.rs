//! Calls to one customer that several features make.

use crate::Core;
use crate::customer_rows::storage_key;
use crate::error::Problem;
use crate::reply::{self, ReplyOrigin};
use crate::scan::decode_customer;
use engine::state::Customer;
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use node_runtime::routing::Priority;
use playbook::base::consent::ConsentRecord;
use playbook::base::customer_id::CustomerId;

/// Loads a customer's full view. Calling this before reading history ensures that the history includes the customer's last turn.
pub async fn load_view(
    core: &Core,
    customer: &CustomerId,
) -> Result<(ReplyOrigin, Box<CustomerView>), Problem> {
    let response = core.router.call(customer, Command::View, Priority::Care).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::View(view) => Ok((origin, view)),
        other => Err(reply::into_problem(other)),
    }
}

/// Loads the customer from the store. The state is at least as recent as any view returned before.
pub async fn load_customer(core: &Core, id: &CustomerId) -> Result<Customer, Problem> {
    let stored = core.store.load(&storage_key(id)).await?;
    Ok(stored.and_then(|stored| decode_customer(id.as_str(), &stored)).unwrap_or_else(|| Customer::new(id)))
}

/// The result of recording consents.
pub struct RecordedConsents {
    /// The shard, epoch and revision that produced the reply.
    pub origin: ReplyOrigin,
    /// The number of records that were new.
    pub recorded: usize,
    /// Opt-outs that still apply because the grant had no timestamp.
    pub prevailing_opt_outs: Vec<ConsentRecord>,
    /// False for an opt-out of a customer who was not known before.
    pub matched: bool,
    /// Whether an opposite record with a later time overrides one of the records.
    pub is_superseded: bool,
}

/// Records consents. The calling adapter converts its input to records, and the customer's turn applies them.
///
/// # Errors
/// The call failed, or the grants were rejected. Opt-outs in the same call are recorded even if grants are rejected.
pub async fn record_consents(
    core: &Core,
    customer: &CustomerId,
    records: Vec<ConsentRecord>,
    priority: Priority,
) -> Result<RecordedConsents, Problem> {
    let response = core.router.call(customer, Command::PutConsents(records), priority).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::Consents { recorded, prevailing_opt_outs, matched, is_superseded, .. } => {
            Ok(RecordedConsents { origin, recorded, prevailing_opt_outs, matched, is_superseded })
        }
        other => Err(reply::into_problem(other)),
    }
}
