//! The state of a contact, which follows from its receipts and is not stored.

playbook::string_enum! {
    /// The furthest state that a contact has reached.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum ContactState {
        Reserved = "reserved",
        Sent = "sent",
        Delivered = "delivered",
        Seen = "seen",
        Clicked = "clicked",
        Failed = "failed",
        /// By a receipt, or because it was not sent in time.
        Expired = "expired",
        Cancelled = "cancelled",
    }
}

impl ContactState {
    /// Whether it ended without reaching the customer, and without a fault of their address.
    pub fn is_withdrawn(self) -> bool {
        matches!(self, ContactState::Expired | ContactState::Cancelled)
    }
}
