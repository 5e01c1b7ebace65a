//! Ensures that a channel-restricted token reports only on messages and decisions of its channels.
//!
//! Only such tokens incur the extra read of the customer.

use crate::Core;
use crate::access::caller::Caller;
use crate::admission::require_channel;
use crate::customer::load_view;
use crate::customer_rows::CustomerRows;
use crate::error::Problem;
use playbook::base::customer_id::CustomerId;

/// Rejects a report about another channel's contact or decision. Unknown ids are left for the customer's turn to reject.
pub async fn check_report(
    core: &Core,
    caller: &Caller,
    customer: &CustomerId,
    contact_id: Option<&str>,
    decision_id: Option<&str>,
) -> Result<(), Problem> {
    if caller.channels().is_none() {
        return Ok(());
    }
    let (_, view) = load_view(core, customer).await?;
    if let Some(contact) = view.contacts.iter().find(|contact| Some(&*contact.contact_id) == contact_id) {
        require_channel(caller, &contact.channel)?;
    }
    let Some(decision_id) = decision_id else { return Ok(()) };
    match CustomerRows::from_view(&view).decision(&*core.store, decision_id).await? {
        Some((_, logged)) => require_channel(caller, &logged.request.channel),
        None => Ok(()),
    }
}
