//! Response kinds and their originators.

crate::string_enum! {
    /// A delivery status or a customer's response.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
    pub enum ResponseKind {
        /// Handed to the channel.
        Sent = "sent",
        /// Received by the device.
        Delivered = "delivered",
        /// Displayed on screen.
        Seen = "seen",
        Clicked = "clicked",
        Accepted = "accepted",
        Rejected = "rejected",
        /// The customer did not respond.
        Ignored = "ignored",
        /// Delivery failed.
        Failed = "failed",
        /// Expired before it was sent.
        Expired = "expired",
        /// Cancelled before it was sent.
        Cancelled = "cancelled",
    }
}

impl ResponseKind {
    /// The kinds that suppression rules can count: customer responses, not delivery receipts.
    pub const MAY_SUPPRESS: [ResponseKind; 4] =
        [ResponseKind::Rejected, ResponseKind::Ignored, ResponseKind::Clicked, ResponseKind::Accepted];

    /// Whether suppression rules can count this kind.
    pub fn may_suppress(self) -> bool {
        ResponseKind::MAY_SUPPRESS.contains(&self)
    }
}

crate::string_enum! {
    /// The originator of a response.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum ResponseBy {
        /// The customer, or the channel on the customer's behalf.
        #[default]
        Customer = "customer",
        /// An agent's judgement.
        Agent = "agent",
    }
}
