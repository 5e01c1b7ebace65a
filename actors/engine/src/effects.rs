//! What a turn causes besides its reply and the new state. Areas add to [`Effects`], and the shard carries them out.

pub mod units;
pub mod outbound;
pub mod regulatory;
pub(crate) mod facts;
pub(crate) mod decision;
pub mod logged_decision;

/// How a turn changes the index from addresses to customers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RecipientChange {
    /// The customer is now the latest recipient at this address.
    SentTo(String),
    /// The address was dropped from the customer's state, so the index must no longer map it to the customer.
    Forgotten(String),
}
